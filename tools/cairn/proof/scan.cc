#include "tools/cairn/proof/scan.h"

#include <dirent.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <sys/stat.h>

#include <algorithm>
#include <atomic>
#include <climits>
#include <condition_variable>
#include <iostream>
#include <memory>
#include <mutex>
#include <thread>

#include "common/base/assert.h"
#include "common/base/owned_fd.h"
#include "common/base/text.h"
#include "common/base/units.h"
#include "common/config/config.h"

namespace cairn::tools::proof {

namespace {

// On a network filesystem, a reader of small files waits most of the time.
constexpr int kReaders = 16;

struct Progress {
  std::atomic<uint64_t> files = 0, bytes = 0;
  std::atomic<bool> failed = false;  // tells all readers to give up
};

Result<Digest> hashToEnd(int fd, const std::string& shown, Progress& progress) {
  thread_local std::vector<char> buffer(256 * kKiB);
  const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> hash(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  bool ok = hash && EVP_DigestInit(hash.get(), EVP_sha256()) == 1;
  while (const ssize_t n = ::read(fd, buffer.data(), buffer.size())) {
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return fail(errnoError(errno, shown));
    ok = ok && EVP_DigestUpdate(hash.get(), buffer.data(), static_cast<size_t>(n)) == 1;
    progress.bytes += static_cast<uint64_t>(n);
    if (progress.failed) return fail(Errc::kCanceled);
  }
  Digest digest;
  ok = ok && EVP_DigestFinal(hash.get(), digest.data(), nullptr) == 1;
  CAIRN_ASSERT(ok, "OpenSSL has SHA-256");
  return digest;
}

class Scanner {
 public:
  Scanner(const std::string& top, const Subtrees& wanted) : top_(top), wanted_(wanted) {}

  Result<Scanned> run() {
    auto top = std::make_shared<OwnedFd>(::open(top_.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
    if (top->fd < 0) return fail(errnoError(errno, quotedName(top_)));
    stack_.push_back({top, kTop, DT_DIR});
    {
      std::vector<std::jthread> readers;
      for (int i = 0; i < kReaders; ++i) readers.emplace_back([this] { work(); });
      if (::isatty(STDERR_FILENO) == 1) showProgress();
    }
    if (error_) return fail(*error_);
    return Scanned{std::move(listing_), progress_.files, progress_.bytes};
  }

 private:
  struct Job {
    std::shared_ptr<OwnedFd> parent;
    std::string path;
    unsigned char type;  // as in a dirent

    [[nodiscard]] const char* name() const { return path.c_str() + (path.rfind('/') + 1); }

    // A new access time would make tiering treat old files as used. Only the owner can avoid it.
    [[nodiscard]] int open(int flags) const {
      flags |= O_RDONLY | O_NOFOLLOW | O_CLOEXEC;
      const int fd = ::openat(parent->fd, name(), flags | O_NOATIME);
      return fd < 0 && errno == EPERM ? ::openat(parent->fd, name(), flags) : fd;
    }
  };

  // Requires: the mutex is held.
  [[nodiscard]] bool over() const { return error_ || (stack_.empty() && busy_ == 0); }

  void showProgress() {
    std::unique_lock lock(mutex_);
    while (!changed_.wait_for(lock, 250ms, [this] { return over(); }))
      std::cerr << "\rread " << progress_.files << " files, " << formatBytes(progress_.bytes)
                << "\x1b[K";
    std::cerr << "\r\x1b[K";
  }

  void work() {
    std::unique_lock lock(mutex_);
    while (true) {
      changed_.wait(lock, [this] { return over() || !stack_.empty(); });
      if (over()) return;
      Job job = std::move(stack_.back());
      stack_.pop_back();
      ++busy_;
      lock.unlock();
      auto entry = visit(job, quotedName(top_ + '/' + job.path));
      job.parent.reset();
      lock.lock();
      --busy_;
      if (entry)
        listing_.emplace(std::move(job.path), *entry);
      else if (!progress_.failed.exchange(true))
        error_ = entry.error();
      if (over()) changed_.notify_all();
    }
  }

  Result<Entry> visit(Job& job, const std::string& shown) {
    if (struct stat st{}; job.type == DT_UNKNOWN) {
      if (::fstatat(job.parent->fd, job.name(), &st, AT_SYMLINK_NOFOLLOW) != 0)
        return fail(errnoError(errno, shown));
      job.type = IFTODT(st.st_mode);
    }
    switch (job.type) {
      case DT_REG:
        return readFile(job, shown);
      case DT_DIR:
        return readDirectory(job, shown);
      case DT_LNK:
        return readLink(job, shown);
      default:
        return Entry{Kind::kSpecial};
    }
  }

  Result<Entry> readFile(const Job& job, const std::string& shown) {
    const auto changed = [&] {
      return fail(Errc::kBusy,
                  shown + " changed while it was read; use a snapshot, or stop its writer");
    };
    const OwnedFd file(job.open(O_NONBLOCK));  // a FIFO may have taken the file's place
    struct stat before{}, after{};
    if (file.fd < 0 || ::fstat(file.fd, &before) != 0) return fail(errnoError(errno, shown));
    if (!S_ISREG(before.st_mode)) return changed();
    auto digest = hashToEnd(file.fd, shown, progress_);
    TRY(digest);
    if (::fstat(file.fd, &after) != 0) return fail(errnoError(errno, shown));
    if (before.st_mtim.tv_sec != after.st_mtim.tv_sec ||
        before.st_mtim.tv_nsec != after.st_mtim.tv_nsec)
      return changed();
    ++progress_.files;
    return Entry{Kind::kFile, *digest};
  }

  static Result<Entry> readLink(const Job& job, const std::string& shown) {
    char target[PATH_MAX];
    const ssize_t n = ::readlinkat(job.parent->fd, job.name(), target, sizeof target);
    if (n < 0) return fail(errnoError(errno, shown));
    return Entry{Kind::kSymlink, audit::sha256({target, static_cast<size_t>(n)})};
  }

  Result<Entry> readDirectory(const Job& job, const std::string& shown) {
    const auto directory = std::make_shared<OwnedFd>(job.open(O_DIRECTORY));
    if (directory->fd < 0) return fail(errnoError(errno, shown));
    const std::string prefix = job.path == kTop ? "" : job.path + '/';
    const bool all = wanted_.contains(job.path);
    std::vector<Job> found;
    alignas(dirent64) char buffer[32 * kKiB];
    while (const ssize_t n = ::getdents64(directory->fd, buffer, sizeof buffer)) {
      if (n < 0) return fail(errnoError(errno, shown));
      for (ssize_t at = 0; at < n;) {
        const auto* entry = reinterpret_cast<const dirent64*>(buffer + at);
        at += entry->d_reclen;
        const std::string name = entry->d_name, path = prefix + name;
        if (name == "." || name == "..") continue;
        if (all || wanted_.tops.contains(path) || wanted_.beginBelow(path))
          found.push_back({directory, path, entry->d_type});
      }
    }
    // All at once: a later part would cover the jobs of subdirectories, which would then stay open.
    const std::lock_guard lock(mutex_);
    std::ranges::move(found, std::back_inserter(stack_));
    changed_.notify_all();
    return Entry{Kind::kDirectory};
  }

  const std::string& top_;
  const Subtrees& wanted_;
  Progress progress_;

  std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  std::vector<Job> stack_;  // depth first, so that few directories are open at a time
  int busy_ = 0;
  Listing listing_;
  std::optional<Error> error_;
};

}  // namespace

bool Subtrees::contains(std::string path) const {
  for (; !tops.contains(path); path.resize(path.rfind('/')))
    if (!path.contains('/')) return tops.contains(kTop);
  return true;
}

bool Subtrees::beginBelow(const std::string& path) const {
  const std::string prefix = path == kTop ? "" : path + '/';
  const auto next = tops.lower_bound(prefix);
  return next != tops.end() && next->starts_with(prefix);
}

Result<Scanned> scan(const std::string& directory, const Subtrees& wanted) {
  return Scanner(directory, wanted).run();
}

Result<Digest> digestOfFile(const std::string& path) {
  const std::string shown = quotedName(path);
  const OwnedFd file(path == "-" ? ::dup(STDIN_FILENO)
                                 : ::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.fd < 0) return fail(errnoError(errno, shown));
  Progress progress;
  return hashToEnd(file.fd, shown, progress);
}

}  // namespace cairn::tools::proof
