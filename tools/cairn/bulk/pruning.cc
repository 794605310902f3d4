#include "tools/cairn/bulk/pruning.h"

#include <filesystem>
#include <mutex>
#include <optional>
#include <unordered_map>

#include "common/base/reserved_names.h"
#include "common/base/text.h"
#include "common/mirror/ledger_names.h"
#include "tools/cairn/bulk/exclusion.h"

namespace cairn::tools::bulk {

namespace {

// Walks the target. A Pruner serves one walk.
class Pruner : public TreeVisitor {
 public:
  enum class Mode { kCount, kList, kRemove };

  Pruner(const CopyOptions& options, const CopyEnds& ends, const Node& target,
         const ChangeSink& onChange, Mode mode)
      : options_(options),
        ends_(ends),
        onChange_(onChange),
        mode_(mode),
        topName_(realName(target)) {}

  Pruned run() {
    walkTrees({top_}, *this, {.filesTogether = true, .keepsParentsOpen = true});
    return {deleted_, errors_, std::move(replaced_)};
  }

 private:
  // The bits of TreeEntry::note.
  static constexpr size_t kSurplus = 1, kInTheWay = 2, kKeepsAnEntry = 4;

  // A directory of the source.
  struct Original {
    Original(int directory, const std::string& name) : node(openMounting(directory, name)) {}
    Node node;
    std::unordered_map<std::string, unsigned char> types;  // its listing, which saves most lookups
    std::set<InodeKey>
        doomed;  // in a dry run: the entries that its copy loses; guarded by `mutex_`
  };

  bool begin(TreeEntry& top) override {
    top.type = DT_DIR;
    return true;
  }

  bool listed(TreeEntry& entry) override {
    const bool directory = entry.type == DT_DIR;
    if (excluded(entry, directory)) return keep(entry);
    const bool inVolumes = (entry.parent->parent ? entry.parent->name : topName_) == kVolumesName;
    std::optional<Node> parent;
    if (inVolumes || entry.name == kLedgers) {
      if (const int error = parent.emplace(entry.at(), ".").error)
        return keep(entry, errnoError(error, "cannot open its directory").message);
      if (isLedgers(*parent, entry.name)) return keep(entry);
    }
    if ((entry.parent->note & kSurplus) == 0) {
      const Original& in = originalOf(*entry.parent);
      const auto known = in.types.find(entry.name);
      const bool isListed = known != in.types.end();
      if (isListed && known->second == entry.type) return directory;
      const Node source(in.node.fd(), entry.name);
      if (source.error == 0) {
        if (!isListed)
          return keep(entry, "the source finds this name, but does not list it; check its case");
        if ((source.type() == S_IFDIR) == directory) return directory;
        if (excluded(entry, !directory)) return false;
        if (source.type() == S_IFLNK &&
            leadsInto(in.node.fd(), entry.name, Node(entry.at(), entry.name)))
          return false;  // the copy reports it
        entry.note |= kInTheWay;
      } else if (source.error != ENOENT || isListed) {
        return keep(entry, errnoError(source.error, "cannot look for its source").message);
      }
    }
    if (inVolumes && isOnCairn(*parent))
      return keep(entry, "is a volume; use cairn volume rm, or --exclude");
    entry.note |= kSurplus;
    return true;
  }

  void visit(TreeEntry& file) override { remove(file); }

  bool enter(TreeEntry& entry) override {
    const Node copy(entry.at(), entry.name);
    if (copy.error != 0) return keep(entry, errnoError(copy.error, "cannot open").message);
    if (isSameInode(copy, *ends_.top)) return keep(entry, "is the source itself; use --exclude");
    auto view = isView(copy);
    if (!view) return keep(entry, view.error().message);
    if (*view || isInSnapshots(copy)) return keep(entry, "is a view or a snapshot; use --exclude");
    if ((entry.note & kSurplus) != 0) {
      const std::string& name = entry.name;
      if (isOnCairn(copy) && (name == kBucketWorkName || name == kEventQueues))
        return keep(entry, "holds the state of S3; use --exclude " + name);
      return true;
    }
    auto original =
        entry.parent ? std::make_unique<Original>(originalOf(*entry.parent).node.fd(), entry.name)
                     : std::make_unique<Original>(ends_.top->fd(), ".");
    if (const int error = list(*original))
      return keep(entry, errnoError(error, "cannot list its source").message);
    view = isView(original->node);
    if (!view) return keep(entry, "its source: " + view.error().message);
    if (*view) return false;  // the copy reports it
    const std::lock_guard lock(mutex_);
    originals_.emplace(&entry, std::move(original));
    return true;
  }

  void leave(TreeEntry& entry, int listingError) override {
    if (listingError == EXDEV)
      keep(entry, "is a mount point; use --exclude, and copy into it separately");
    else if (listingError != 0)
      keep(entry, errnoError(listingError, "cannot list").message);
    else if ((entry.note & kKeepsAnEntry) != 0)
      keep(entry);
    else if ((entry.note & kSurplus) != 0)
      remove(entry);
    if ((entry.note & kSurplus) == 0) noteOtherSpellings(entry);
    const std::lock_guard lock(mutex_);
    originals_.erase(&entry);
  }

  [[nodiscard]] std::string progress() const override {
    return std::to_string(deleted_) + (mode_ == Mode::kRemove ? " deleted" : " to delete");
  }

  // The user may have given the top another name, such as ".". Reading the link in /proc asks no
  // filesystem, and fails only for a path above PATH_MAX.
  [[nodiscard]] std::string realName(const Node& top) const {
    std::error_code tooLong;
    const auto path = std::filesystem::read_symlink(top.path(), tooLong);
    return tooLong ? ends_.name : path.filename().string();
  }

  // Returns 0 or an errno, as does removeName().
  static int list(Original& original) {
    if (original.node.error != 0) return original.node.error;
    const OwnedFd opened(original.node.reopen(O_DIRECTORY));
    if (opened.fd < 0) return errno;
    return listNames(opened.fd, [&](const dirent64& found) {
      original.types.emplace(found.d_name, found.d_type);
      return 0;
    });
  }

  static int removeName(const TreeEntry& entry) {
    const auto attempt = [&] {
      const int flags = entry.type == DT_DIR ? AT_REMOVEDIR : 0;
      return ::unlinkat(entry.at(), entry.name.c_str(), flags) == 0 || errno == ENOENT ? 0 : errno;
    };
    if (const int error = attempt(); error != EACCES) return error;
    // The copy of a read-only directory. If it stays, the Copier restores its mode.
    struct stat in{};
    if (::fstat(entry.at(), &in) != 0 || ::fchmod(entry.at(), in.st_mode | S_IRWXU) != 0)
      return EACCES;
    return attempt();
  }

  void remove(const TreeEntry& entry) {
    if (mode_ == Mode::kRemove) {
      // The source can lose entries after the count.
      if (++attempts_ > options_.maxDelete.value_or(UINT64_MAX))
        return (void)keep(entry, "exceeds --max-delete; run the command again");
      if (const int error = removeName(entry))
        return (void)keep(entry, errnoError(error, "cannot remove").message);
    }
    ++deleted_;
    const std::lock_guard lock(mutex_);
    if ((entry.note & kInTheWay) != 0) replaced_.insert(below(entry));
    if (mode_ != Mode::kList) return;
    onChange_("delete", targetPath(entry));
    if (const auto in = originals_.find(entry.parent.get()); in != originals_.end())
      in->second->doomed.insert(Node(entry.at(), entry.name).id());
  }

  // If the target ignores case, a dry run still finds a deleted README under the name ReadMe.
  void noteOtherSpellings(const TreeEntry& directory) {
    const Original& source = originalOf(directory);
    if (source.doomed.empty()) return;
    Original copy(directory.at(), directory.name);
    if (list(copy) != 0) return;
    for (const auto& [name, type] : source.types) {
      if (copy.types.contains(name)) continue;
      if (!source.doomed.contains(Node(copy.node.fd(), name).id())) continue;
      const std::lock_guard lock(mutex_);
      replaced_.insert(std::filesystem::path(below(directory)) / name);
    }
  }

  // Also keeps the directories above the entry. Returns false.
  bool keep(const TreeEntry& entry, const std::string& error = {}) {
    if (entry.parent) entry.parent->note |= kKeepsAnEntry;
    if (error.empty() || mode_ == Mode::kCount) return false;
    ++errors_;
    warn("--delete keeps " + quotedName(targetPath(entry)) + ": " + error);
    return false;
  }

  [[nodiscard]] bool excluded(const TreeEntry& entry, bool directory) const {
    return !options_.excluded.empty() && isExcluded(options_.excluded, below(entry), directory);
  }

  [[nodiscard]] std::string below(const TreeEntry& entry) const {
    return entry.parent ? entry.path().substr(top_.size() + 1) : "";
  }

  [[nodiscard]] std::string targetPath(const TreeEntry& entry) const {
    return std::filesystem::path(ends_.target) / below(entry);
  }

  const Original& originalOf(const TreeEntry& entry) {
    const std::lock_guard lock(mutex_);
    return *originals_.at(&entry);
  }

  const CopyOptions& options_;
  const CopyEnds& ends_;
  const ChangeSink& onChange_;
  const Mode mode_;
  const std::string top_ = ends_.parent->path() + "/" + ends_.name;
  const std::string topName_;
  std::atomic<uint64_t> attempts_ = 0, deleted_ = 0, errors_ = 0;

  std::mutex mutex_;                                                 // guards the members below
  std::map<const TreeEntry*, std::unique_ptr<Original>> originals_;  // from enter() to leave()
  std::set<std::string> replaced_;
};

bool isEmptyDirectory(const Node& directory) {
  const OwnedFd opened(directory.reopen());
  return listNames(opened.fd, [](const dirent64&) { return ENOTEMPTY; }) == 0;
}

}  // namespace

Result<Pruned> pruneTarget(const CopyOptions& options, const CopyEnds& ends,
                           const ChangeSink& onChange) {
  using enum Pruner::Mode;
  const Node target(openMounting(ends.parent->fd(), ends.name));
  if (!options.deletes || target.type() != S_IFDIR) return Pruned{};
  TRY(checkSourceIsOutside(ends, target, options));
  const auto walk = [&](Pruner::Mode mode) {
    return Pruner(options, ends, target, onChange, mode).run();
  };
  // An empty source is most often a mount point without its filesystem.
  const bool limited = options.maxDelete || isEmptyDirectory(*ends.top);
  if (!limited) return walk(options.dryRun ? kList : kRemove);
  Pruned planned = walk(options.dryRun ? kList : kCount);
  if (planned.deleted <= options.maxDelete.value_or(0))
    return options.dryRun ? planned : walk(kRemove);
  const std::string n = std::to_string(planned.deleted);
  const std::string refusal =
      quotedName(ends.source) + (options.maxDelete ? " lacks " : " is empty, and lacks ") + n +
      " of the entries in " + quotedName(ends.target) +
      ", so nothing is changed; check that it is mounted, or use --max-delete " + n;
  if (!options.dryRun) return fail(Errc::kInvalid, refusal);
  warn(refusal);
  ++planned.errors;
  return planned;
}

}  // namespace cairn::tools::bulk
