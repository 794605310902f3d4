// `cairn du`.
#include <sys/xattr.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <deque>
#include <map>
#include <mutex>
#include <unordered_set>

#include "client/core/totals.h"
#include "common/base/text.h"
#include "common/base/units.h"
#include "common/config/config.h"
#include "tools/cairn/bulk/commands.h"
#include "tools/cairn/bulk/mount_visitor.h"
#include "tools/cairn/output.h"

namespace cairn::tools::bulk {

namespace {

// The sums of a top, or of a directory within --depth.
struct Usage {
  std::string path;
  Usage* parent = nullptr;
  size_t depth = 0;
  uint64_t files = 0, directories = 0, apparentBytes = 0, storedBytes = 0;
  int64_t changedNs = 0;                     // the newest ctime
  std::unordered_set<uint64_t> linked = {};  // the counted inodes that have several names
  std::vector<Usage*> below = {};
  size_t omitted = 0;  // subdirectories that --top has removed from `below`

  void add(const Status& status) {
    const bool isDirectory = S_ISDIR(status.stx_mode);
    if (!isDirectory && status.stx_nlink > 1 && !linked.insert(status.stx_ino).second) return;
    ++(isDirectory ? directories : files);
    if (!isDirectory) apparentBytes = saturatedSum(apparentBytes, status.stx_size);
    storedBytes = saturatedSum(storedBytes, status.stx_blocks * 512);
    changedNs = std::max<int64_t>(
        changedNs, status.stx_ctime.tv_sec * 1'000'000'000 + status.stx_ctime.tv_nsec);
  }

  // Takes the sums from the MDS. Returns 0 or an errno.
  int fetch() {
    std::array<char, client::kMaxTotalsBytes> text{};
    const ssize_t size = ::lgetxattr(path.c_str(), client::kTotalsXattr, text.data(), text.size());
    if (size < 0) return errno;
    const auto totals = nlohmann::json::parse(text.data(), text.data() + size, nullptr, false);
    if (!totals.is_object()) return EBADMSG;
    files = totals.value("files", files);
    directories = totals.value("directories", directories);
    apparentBytes = totals.value("apparent_bytes", apparentBytes);
    storedBytes = totals.value("stored_bytes", storedBytes);
    changedNs = totals.value("changed_ns", changedNs);
    return 0;
  }

  void keepLargest(size_t top) {
    std::ranges::sort(below, [](const Usage* a, const Usage* b) {
      return std::tie(b->storedBytes, a->path) < std::tie(a->storedBytes, b->path);
    });
    if (top != 0 && below.size() > top) omitted = below.size() - top;
    below.resize(below.size() - omitted);
    for (Usage* usage : below) usage->keepLargest(top);
  }
};

// An entry's note is the index in `usages_` of the nearest Usage at or above the entry.
class UsageCounter : public MountVisitor {
 public:
  UsageCounter(size_t depth, bool fast) : depth_(depth), fast_(fast) {}

  bool begin(TreeEntry& top) override {
    Status status{};
    if (const int error = statusOf(top, status)) {
      report(top, error);
      return false;
    }
    if (!accept(top, status)) return false;
    Usage usage{.path = top.name};
    usage.add(status);
    if (fast_ && top.type == DT_DIR && !fetch(top, usage)) return false;
    const std::lock_guard lock(mutex_);
    if (tops_.contains(top.name)) return false;
    top.note = usages_.size();
    tops_[top.name] = &usages_.emplace_back(usage);
    return !fast_ || showsBelow(usage);
  }

  // If stat(2) alternates with the listing, Linux keeps using READDIRPLUS. The attributes then
  // arrive with the names, and stat(2) needs no request of its own.
  bool listed(TreeEntry& entry) override {
    if (fast_ && entry.type != DT_DIR && entry.type != DT_UNKNOWN) return false;
    Status status{};
    if (const int error = statusOf(entry, status)) {
      if (error != ENOENT) report(entry, error);
      return false;
    }
    if (isMountPoint(status)) return false;
    ++seen_;
    entry.type = IFTODT(status.stx_mode);
    if (fast_) return entry.type == DT_DIR;
    entry.note = entry.parent->note.load();
    const std::lock_guard lock(mutex_);
    if (Usage& above = usages_[entry.note]; entry.type == DT_DIR && above.depth < depth_) {
      entry.note = usages_.size();
      usages_.push_back({.path = entry.path(), .parent = &above, .depth = above.depth + 1});
      above.below.push_back(&usages_.back());
    }
    for (Usage* usage = &usages_[entry.note]; usage != nullptr; usage = usage->parent)
      usage->add(status);
    return entry.type == DT_DIR;
  }

  bool enter(TreeEntry& directory) override {
    if (!fast_ || !directory.parent) return true;
    Usage usage{.path = directory.path()};
    if (!fetch(directory, usage)) return false;
    const std::lock_guard lock(mutex_);
    Usage& above = usages_[directory.parent->note];
    usage.depth = above.depth + 1;
    directory.note = usages_.size();
    above.below.push_back(&usages_.emplace_back(usage));
    return showsBelow(usage);
  }

  void leave(TreeEntry& directory, int error) override {
    if (error != 0 && error != ENOENT) report(directory, error);
  }

  [[nodiscard]] std::string progress() const override {
    return "counted " + std::to_string(seen_) + " names";
  }

  // Null if the top has failed. Requires: the walk is over.
  [[nodiscard]] Usage* take(const std::string& top) { return std::exchange(tops_[top], nullptr); }

 private:
  [[nodiscard]] bool showsBelow(const Usage& usage) const {
    return usage.depth < depth_ && usage.directories > 1;
  }

  // Reports its errors.
  bool fetch(const TreeEntry& directory, Usage& usage) {
    const int error = usage.fetch();
    if (error == 0) return true;
    // The subdirectory was removed meanwhile, or a view has made it up.
    if (directory.parent && (error == ENOENT || error == ESTALE || error == ENODATA)) return false;
    const char* reason = nullptr;
    if (error == EPERM) reason = "only root and its owner may read its totals";
    if (error == EOPNOTSUPP) reason = "the mount or the metadata server is too old to give totals";
    if (error == ENODATA || error == EINVAL) reason = "it is not a stored directory";
    if (reason != nullptr)
      report(quotedName(usage.path) + ": " + reason + "; leave out --fast");
    else
      report(directory, error);
    return false;
  }

  const size_t depth_;
  const bool fast_;
  std::atomic<uint64_t> seen_ = 0;

  std::mutex mutex_;  // guards the members below
  std::deque<Usage> usages_;
  std::map<std::string, Usage*> tops_;
};

nlohmann::json usageJson(const Usage& usage) {
  nlohmann::json j = {{"files", usage.files},
                      {"directories", usage.directories},
                      {"apparent_bytes", usage.apparentBytes},
                      {"stored_bytes", usage.storedBytes},
                      {"changed_ns", usage.changedNs},
                      {"subdirectories", nlohmann::json::array()},
                      {"omitted", usage.omitted}};
  setName(j, "path", usage.path);
  for (const Usage* below : usage.below) j["subdirectories"].push_back(usageJson(*below));
  return j;
}

void printUsageLine(const std::array<std::string, 4>& numbers, size_t depth,
                    const std::string& text) {
  for (const std::string& number : numbers) std::printf("%10s  ", number.c_str());
  std::printf("%s%s\n", std::string(2 * depth, ' ').c_str(), text.c_str());
}

void printUsage(const Usage& usage) {
  printUsageLine({formatBytes(usage.storedBytes), formatBytes(usage.apparentBytes),
                  std::to_string(usage.files), std::to_string(usage.directories)},
                 usage.depth, shownName(usage.path));
  for (const Usage* below : usage.below) printUsage(*below);
  if (usage.omitted != 0)
    printUsageLine({}, usage.depth + 1,
                   "(" + std::to_string(usage.omitted) + " more; --top 0 shows all)");
}

}  // namespace

int showUsage(const UsageOptions& options) {
  UsageCounter counter(options.depth, options.fast);
  walkTrees(options.paths, counter, {});
  std::vector<const Usage*> tops;
  for (const std::string& path : options.paths) {
    Usage* usage = counter.take(path);
    if (usage == nullptr) continue;
    usage->keepLargest(options.top);
    tops.push_back(usage);
  }
  if (options.json) {
    auto all = nlohmann::json::array();
    for (const Usage* usage : tops) all.push_back(usageJson(*usage));
    printJson(all);
  } else if (!tops.empty()) {
    printUsageLine({"STORED", "APPARENT", "FILES", "DIRS"}, 0, "PATH");
    for (const Usage* usage : tops) printUsage(*usage);
  }
  return counter.exitCode();
}

}  // namespace cairn::tools::bulk
