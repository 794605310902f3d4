#include "tools/cairn/bulk/layer_files.h"

#include <mutex>
#include <set>

#include "common/base/text.h"
#include "tools/cairn/bulk/exclusion.h"
#include "tools/cairn/bulk/mount_visitor.h"

namespace cairn::tools::bulk {

namespace {

// The hash of a file's name, and the seconds and nanoseconds of its birth.
using BirthMark = std::tuple<size_t, int64_t, uint32_t>;

// Skips the entries that it cannot read. The removal and the copy report them.
class BirthMarkReader : public TreeVisitor {
 public:
  // Called by one thread at a time.
  using Sink = std::function<void(const std::string& relativePath, BirthMark)>;

  BirthMarkReader(const std::string& top, std::vector<std::string> excluded, Sink sink)
      : top_(top + "/."), excluded_(std::move(excluded)), sink_(std::move(sink)) {}

  void run() { walkTrees({top_}, *this, {.filesTogether = true}); }

 private:
  bool begin(TreeEntry& top) override {
    top.type = DT_DIR;
    return true;
  }

  bool listed(TreeEntry& entry) override {
    return excluded_.empty() || !isExcluded(excluded_, below(entry), entry.type == DT_DIR);
  }

  void visit(TreeEntry& file) override {
    Status status{};
    if (::statx(file.at(), file.name.c_str(), AT_SYMLINK_NOFOLLOW, STATX_BTIME | STATX_CTIME,
                &status) != 0)
      return;
    const auto time = (status.stx_mask & STATX_BTIME) != 0 ? status.stx_btime : status.stx_ctime;
    const std::lock_guard lock(mutex_);
    sink_(below(file), {std::hash<std::string>()(file.name), time.tv_sec, time.tv_nsec});
  }

  void leave(TreeEntry&, int) override {}

  [[nodiscard]] std::string progress() const override { return "looking for layers"; }

  [[nodiscard]] std::string below(const TreeEntry& entry) const {
    return entry.path().substr(top_.size() + 1);
  }

  const std::string top_;
  const std::vector<std::string> excluded_;
  const Sink sink_;
  std::mutex mutex_;
};

}  // namespace

Result<void> checkHoldsNoLayerFile(const CopyOptions& options,
                                   const std::vector<std::string>& overlays) {
  std::set<BirthMark> shown;
  for (const std::string& top : overlays)
    BirthMarkReader(top, {}, [&](const std::string&, BirthMark mark) { shown.insert(mark); }).run();
  if (shown.empty()) return {};
  std::string found;
  BirthMarkReader(options.target, options.excluded, [&](const std::string& path, BirthMark mark) {
    if (shown.contains(mark)) found = path;
  }).run();
  if (found.empty()) return {};
  return fail(Errc::kInvalid, quotedName(options.source) + " shows files of " +
                                  quotedName(options.target) + " through an overlay, such as " +
                                  quotedName(found) +
                                  ", which --delete could remove; choose another target");
}

}  // namespace cairn::tools::bulk
