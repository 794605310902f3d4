#include "tools/cairn/proof/scan.h"

#include <fcntl.h>
#include <openssl/evp.h>
#include <sys/stat.h>

#include <algorithm>
#include <atomic>
#include <climits>
#include <memory>
#include <mutex>

#include "common/base/assert.h"
#include "common/base/owned_fd.h"
#include "common/base/text.h"
#include "common/base/units.h"
#include "common/config/config.h"
#include "tools/cairn/tree_walk.h"

namespace cairn::tools::proof {

namespace {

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

class Scanner : public TreeVisitor {
 public:
  Scanner(const std::string& top, const Subtrees& wanted, const DirectoryPicker& picker)
      : top_(top), wanted_(wanted), picker_(picker) {}

  Result<Scanned> run() {
    const OwnedFd top(::open(top_.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
    if (top.fd < 0) return fail(errnoError(errno, quotedName(top_)));
    walkTrees({top_ + '/'}, *this, {.crossMounts = true});  // the slash follows a symbolic link
    if (error_) return fail(*error_);
    return Scanned{std::move(listing_), progress_.files, progress_.bytes, std::move(picked_)};
  }

 private:
  bool begin(TreeEntry& top) override {
    top.type = DT_DIR;
    return true;
  }

  bool listed(TreeEntry& entry) override {
    const std::string path = relative(entry);
    return wanted_.contains(path) || wanted_.beginBelow(path);
  }

  bool enter(TreeEntry& directory) override {
    if (picker_ && picker_(shortPathTo(directory))) {
      const std::lock_guard lock(mutex_);
      picked_.insert(relative(directory));
    }
    return !progress_.failed;
  }

  void visit(TreeEntry& file) override {
    if (progress_.failed) return;
    const std::string shown = quotedName(file.path());
    if (file.type == DT_REG)
      record(file, readFile(file, shown));
    else
      record(file, file.type == DT_LNK ? readLink(file, shown) : Entry{Kind::kSpecial});
  }

  void leave(TreeEntry& directory, int error) override {
    if (error == 0)
      record(directory, Entry{Kind::kDirectory});
    else
      record(directory, fail(errnoError(error, quotedName(directory.path()))));
  }

  [[nodiscard]] std::string progress() const override {
    return "read " + std::to_string(progress_.files) + " files, " + formatBytes(progress_.bytes);
  }

  [[nodiscard]] std::string relative(const TreeEntry& entry) const {
    return entry.parent ? entry.path().substr(top_.size() + 1) : kTop;
  }

  // The whole path would cost a lookup for each level, and can be longer than PATH_MAX.
  [[nodiscard]] std::string shortPathTo(const TreeEntry& entry) const {
    if (!entry.parent || !hasProc_) return entry.path();
    return "/proc/self/fd/" + std::to_string(entry.at()) + '/' + entry.name;
  }

  void record(const TreeEntry& place, const Result<Entry>& entry) {
    const std::lock_guard lock(mutex_);
    if (entry)
      listing_.emplace(relative(place), *entry);
    else if (!progress_.failed.exchange(true))
      error_ = entry.error();
  }

  Result<Entry> readFile(const TreeEntry& entry, const std::string& shown) {
    const auto changed = [&] {
      return fail(Errc::kBusy,
                  shown + " changed while it was read; use a snapshot, or stop its writer");
    };
    const OwnedFd file(entry.open(O_NONBLOCK, true));  // a FIFO may have taken the file's place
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

  static Result<Entry> readLink(const TreeEntry& entry, const std::string& shown) {
    char target[PATH_MAX];
    const ssize_t n = ::readlinkat(entry.at(), entry.name.c_str(), target, sizeof target);
    if (n < 0) return fail(errnoError(errno, shown));
    return Entry{Kind::kSymlink, audit::sha256({target, static_cast<size_t>(n)})};
  }

  const std::string& top_;
  const Subtrees& wanted_;
  const DirectoryPicker& picker_;
  const bool hasProc_ = ::access("/proc/self/fd", X_OK) == 0;
  Progress progress_;

  std::mutex mutex_;  // guards the members below
  Listing listing_;
  std::set<std::string> picked_;
  std::optional<Error> error_;
};

}  // namespace

// A lookup for each ancestor would take a time that grows with the square of the path's depth.
bool Subtrees::contains(std::string_view path) const {
  while (!tops.contains(path)) {
    const auto next = tops.upper_bound(path);
    if (next == tops.begin()) return tops.contains(kTop);
    // If an ancestor of `path` is in `tops`, the top that sorts just before `path` begins with it.
    const size_t shared = std::ranges::mismatch(path, *std::prev(next)).in1 - path.begin();
    const size_t slash = path.rfind('/', shared);
    if (slash == path.npos) return tops.contains(kTop);
    path = path.substr(0, slash);
  }
  return true;
}

bool Subtrees::beginBelow(const std::string& path) const {
  const std::string prefix = path == kTop ? "" : path + '/';
  const auto next = tops.lower_bound(prefix);
  return next != tops.end() && next->starts_with(prefix);
}

Result<Scanned> scan(const std::string& directory, const Subtrees& wanted,
                     const DirectoryPicker& picker) {
  return Scanner(directory, wanted, picker).run();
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
