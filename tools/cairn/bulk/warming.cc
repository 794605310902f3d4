// `cairn cache warm`. Ordinary reads fill the disk cache. The mount's counters then tell where the
// data came from.
#include <condition_variable>
#include <cstdio>
#include <fstream>
#include <iostream>
#include <mutex>
#include <unordered_set>

#include "client/fuse/control.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/bulk/commands.h"
#include "tools/cairn/bulk/mount_visitor.h"
#include "tools/cairn/cache.h"
#include "tools/cairn/command.h"
#include "tools/cairn/output.h"

namespace cairn::tools::bulk {

namespace {

using client::DiskCacheStats;

// Slows the readers to the speed of the cache's disk. The mount does not: it skips new data while
// 64 MiB wait for that disk.
class Pacer {
 public:
  explicit Pacer(int fd) : fd_(fd) {}

  void beforeRead(uint64_t bytes) {
    const std::lock_guard lock(mutex_);
    sinceWait_ += bytes;
    if (sinceWait_ < kMiB) return;
    sinceWait_ = 0;
    // An older mount does not know this command. The result then shows the skipped data.
    (void)::ioctl(fd_, client::kAwaitDiskCache);
  }

 private:
  const int fd_;
  std::mutex mutex_;  // a reader that waits holds up the others
  uint64_t sinceWait_ = 0;
};

class Warmer : public MountVisitor {
 public:
  // `fd` is the open directory `mount`.
  Warmer(int fd, std::string mount, const DiskCacheStats& start)
      : mount_(std::move(mount)), roomBytes_(start.sizeBytes / 16 * 15), pacer_(fd) {
    ::statx(fd, "", AT_EMPTY_PATH, 0, &root_);
  }

  bool begin(TreeEntry& top) override {
    Status status{};
    int error = statusOf(top, status);
    if (error == 0 && S_ISLNK(status.stx_mode)) {
      top.name = resolved(top.name);
      error = statusOf(top, status);
      if (error == 0 && S_ISLNK(status.stx_mode)) error = ENOENT;  // it leads nowhere
    }
    if (error != 0) report(top, error);
    if (error != 0 || !accept(top, status)) return false;
    if (status.stx_dev_major == root_.stx_dev_major && status.stx_dev_minor == root_.stx_dev_minor)
      return listed(top);
    report(quotedName(top.name) + " is not on the mount " + quotedName(mount_) +
           "; use one command for each mount");
    return false;
  }

  bool listed(TreeEntry& entry) override { return entry.type == DT_REG || entry.type == DT_DIR; }

  void visit(TreeEntry& entry) override {
    const OwnedFd file(entry.open(O_NONBLOCK, false));  // a FIFO may have taken the file's place
    struct stat st{};
    if (file.fd < 0 || ::fstat(file.fd, &st) != 0) return leave(entry, errno);
    if (!S_ISREG(st.st_mode) || !isNew(st.st_ino)) return;
    const bool large = static_cast<uint64_t>(st.st_size) > kLargeFileBytes;
    if (large) beginLargeFile();
    const int error = readData(file.fd, st);
    if (large) endLargeFile();
    if (error != 0) return report(entry, error);
    ++files;
  }

  void leave(TreeEntry& entry, int error) override {
    if (error != 0 && error != EXDEV && error != ENOENT) report(entry, error);
  }

  [[nodiscard]] std::string progress() const override {
    return "read " + std::to_string(files) + " files, " + formatBytes(bytes);
  }

  [[nodiscard]] bool fits() const { return bytes <= roomBytes_; }

  // As in the cache, `bytes` counts whole blocks.
  std::atomic<uint64_t> files = 0, bytes = 0;

 private:
  // With more large files at once, their read-ahead would not fit into the mount's memory.
  static constexpr int kLargeFilesAtOnce = 4;
  static constexpr uint64_t kLargeFileBytes = 8 * kMiB;

  bool isNew(uint64_t ino) {
    const std::lock_guard lock(mutex_);
    return seen_.insert(ino).second;
  }

  void beginLargeFile() {
    std::unique_lock lock(mutex_);
    largeFileEnded_.wait(lock, [this] { return largeFiles_ < kLargeFilesAtOnce; });
    ++largeFiles_;
  }

  void endLargeFile() {
    const std::lock_guard lock(mutex_);
    --largeFiles_;
    largeFileEnded_.notify_one();
  }

  // Returns 0 or an errno.
  int readData(int fd, const struct stat& st) {
    thread_local std::vector<char> buffer(kMiB);
    // A read of a page that the kernel has would not reach the mount.
    ::posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    const bool sparse = st.st_blocks * 512 < st.st_size;
    for (off_t at = 0; at < st.st_size; at += kMiB) {
      if (sparse) {
        const off_t data = ::lseek(fd, at, SEEK_DATA);
        if (data < 0) return errno == ENXIO ? 0 : errno;
        at = static_cast<off_t>(roundDown(static_cast<uint64_t>(data), kMiB));
      }
      pacer_.beforeRead(std::min(kMiB, static_cast<uint64_t>(st.st_size - at)));
      const ssize_t n = ::pread(fd, buffer.data(), kMiB, at);
      if (n <= 0) return n == 0 ? 0 : errno;
      bytes += roundUp(static_cast<uint64_t>(n), kBlockSize);
      if (!fits() && !warned_.exchange(true))
        warn("warning: the data does not fit: the disk cache of " + quotedName(mount_) + " holds " +
             formatBytes(roomBytes_) + "; name less data, or mount with a larger disk_cache_bytes");
    }
    return 0;
  }

  const std::string mount_;
  const uint64_t roomBytes_;
  Status root_{};
  Pacer pacer_;
  std::atomic<bool> warned_ = false;

  std::mutex mutex_;  // guards the members below
  std::condition_variable largeFileEnded_;
  int largeFiles_ = 0;
  std::unordered_set<uint64_t> seen_;
};

Result<std::vector<std::string>> pathsToWarm(const WarmingOptions& options) {
  std::vector<std::string> paths = options.paths;
  if (options.from.empty()) return paths;
  std::ifstream file;
  if (options.from != "-") file.open(options.from);
  std::istream& in = options.from == "-" ? std::cin : file;
  for (std::string line; std::getline(in, line);) {
    if (line.contains('\0'))
      return fail(Errc::kInvalid, quotedName(options.from) +
                                      " has a NUL; give one path a line, and do not use UTF-16");
    // Editors on Windows add these.
    if (line.starts_with("\xEF\xBB\xBF")) line.erase(0, 3);
    if (line.ends_with('\r')) line.pop_back();
    if (!line.empty()) paths.push_back(line);
  }
  if (!in.eof()) return fail(errnoError(errno, quotedName(options.from)));
  if (paths.empty()) return fail(Errc::kInvalid, quotedName(options.from) + " lists no path");
  return paths;
}

// The mount of the first path that has one. The walk reports the other paths.
Result<MountedPath> firstMount(const std::vector<std::string>& paths) {
  for (const std::string& path : paths) {
    const OwnedFd automount(::open(path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));  // triggers it
    if (auto found = mountedPath(path)) return found;
  }
  return mountedPath(paths.front());
}

void printWarming(const Warmer& warmer, const DiskCacheStats& before, const DiskCacheStats& after,
                  bool asJson) {
  const uint64_t read = warmer.bytes, fetched = after.missBytes - before.missBytes;
  // Read-ahead can ask the cache for the same data twice.
  const uint64_t rest = read - std::min(read, fetched);
  const uint64_t cached = std::min(rest, after.hitBytes - before.hitBytes);
  const uint64_t skipped = after.skippedBytes - before.skippedBytes;
  const std::pair<std::string, uint64_t> rows[] = {
      {"read", read},       {"fetched", fetched},
      {"cached", cached},   {"bypassed", rest - cached},
      {"skipped", skipped}, {"evicted", after.evictedBytes - before.evictedBytes}};
  if (asJson) {
    nlohmann::json j = {{"files", warmer.files.load()}, {"fits", warmer.fits()}};
    for (const auto& [label, bytes] : rows) j[label + "_bytes"] = bytes;
    printJson(j);
  } else {
    std::printf("%-8s %s\n", "files", std::to_string(warmer.files).c_str());
    for (const auto& [label, bytes] : rows)
      std::printf("%-8s %s\n", label.c_str(), formatBytes(bytes).c_str());
  }
  std::fflush(stdout);
  if (rest > cached)
    warn(
        "note: " + formatBytes(rest - cached) +
        " came from the mount's memory, or bypassed its disk cache; if this mount wrote that data, "
        "mount again and repeat the command");
  if (skipped != 0 && warmer.fits())
    warn("warning: the cache's disk was too busy for " + formatBytes(skipped) +
         "; run the command again later");
  if (after.errors != before.errors)
    warn("warning: the disk cache had errors; the mount's log names them");
}

}  // namespace

int warmCache(const WarmingOptions& options) {
  const auto paths = pathsToWarm(options);
  if (!paths) return exitCodeOf(fail(paths.error()));
  const auto found = firstMount(*paths);
  if (!found) return exitCodeOf(fail(found.error()));
  const OwnedFd mount(::open(found->mount.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  if (mount.fd < 0) return exitCodeOf(fail(errnoError(errno, quotedName(found->mount))));
  const auto before = cacheStatsOf(mount.fd, found->mount);
  if (!before) return exitCodeOf(fail(before.error()));
  Warmer warmer(mount.fd, found->mount, *before);
  walkTrees(*paths, warmer, {});
  const auto after = cacheStatsOf(mount.fd, found->mount);
  if (!after) return exitCodeOf(fail(after.error()));
  printWarming(warmer, *before, *after, options.json);
  return warmer.exitCode();
}

}  // namespace cairn::tools::bulk
