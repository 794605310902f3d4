#include "common/kv/host_env.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <string>
#include <utility>

#include "leveldb/env.h"

namespace cairn {
namespace {

// Never NotFound: a lookup would pass that on as "no such key".
leveldb::Status readFailure(const std::string& path, int err) {
  char buf[128];
  return leveldb::Status::IOError(path, strerror_r(err, buf, sizeof buf));
}

// Tables may keep a fifth of the process's descriptors. Connections need the others.
uint64_t descriptorsForTables() {
  rlimit limit{};
  return ::getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur / 5 : 0;
}

class PreadFile final : public leveldb::RandomAccessFile {
 public:
  // Takes `fd`. `files` counts the objects of this class.
  PreadFile(std::string path, int fd, std::atomic<uint64_t>& files)
      : path_(std::move(path)), fd_(fd), files_(files) {
    if (++files_ > descriptorsForTables()) ::close(std::exchange(fd_, -1));
  }
  ~PreadFile() override {
    if (fd_ >= 0) ::close(fd_);
    --files_;
  }

  leveldb::Status Read(uint64_t offset, size_t n, leveldb::Slice* result,
                       char* scratch) const override {
    *result = {};
    const int fd = fd_ >= 0 ? fd_ : ::open(path_.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd < 0) return readFailure(path_, errno);
    leveldb::Status status = readAll(fd, offset, n, scratch);
    if (fd != fd_) ::close(fd);
    if (status.ok()) *result = {scratch, n};
    return status;
  }

 private:
  leveldb::Status readAll(int fd, uint64_t offset, size_t n, char* into) const {
    for (size_t done = 0; done < n;) {
      const ssize_t got = ::pread(fd, into + done, n - done, static_cast<off_t>(offset + done));
      if (got < 0 && errno == EINTR) continue;
      if (got < 0) return readFailure(path_, errno);
      if (got == 0) return leveldb::Status::Corruption(path_, "the file is truncated");
      done += static_cast<size_t>(got);
    }
    return leveldb::Status::OK();
  }

  const std::string path_;
  int fd_;  // -1: each read opens the file
  std::atomic<uint64_t>& files_;
};

class HostEnv final : public leveldb::EnvWrapper {
 public:
  HostEnv() : EnvWrapper(leveldb::Env::Default()) {}

  leveldb::Status NewRandomAccessFile(const std::string& path,
                                      leveldb::RandomAccessFile** file) override {
    *file = nullptr;
    const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT) return leveldb::Status::NotFound(path, std::strerror(ENOENT));
    if (fd < 0) return readFailure(path, errno);
    *file = new PreadFile(path, fd, files_);
    return leveldb::Status::OK();
  }

 private:
  std::atomic<uint64_t> files_{0};
};

}  // namespace

leveldb::Env& hostEnv() {
  static HostEnv* const env = new HostEnv;  // LevelDB's background thread outlives main()
  return *env;
}

}  // namespace cairn
