#include "tools/cairn/transfer/tree_changes.h"

#include <algorithm>
#include <set>

#include "client/views/documents/document_file.h"
#include "client/views/views.h"
#include "common/base/snapshot_inodes.h"

namespace cairn::tools::transfer {

namespace {

// Emits the steps in the order that FORMAT.md explains.
class TreeEmitter {
 public:
  TreeEmitter(Site& site, InodeId top, Reach reach, StepSink sink)
      : site_(site), top_(liveOf(top)), reach_(reach), sink_(std::move(sink)) {}

  Task<Result<void>> run(const std::vector<EntryPair>& pairs) {
    if (reach_ == Reach::kSameCluster) spareProtected(pairs);
    plan(pairs);
    const std::vector<const DiffEntry*> found = entriesToFind();
    CO_TRY(co_await declareFlags(found));
    for (const DiffEntry* entry : found) CO_TRY(co_await emit(named(Step::kFind, *entry)));
    CO_TRY(co_await takeNames());
    CO_TRY(co_await placeNames());
    CO_TRY(co_await client::views::documents::forEach(
        site_.env.reactor, files_.size(), [this](size_t i) { return emitFile(*files_[i]); }));
    for (const DiffEntry* name : links_) CO_TRY(co_await emit(named(Step::kLink, *name)));
    for (const DiffEntry* dir : directories_) CO_TRY(co_await finish(*dir));
    co_return {};
  }

 private:
  [[nodiscard]] uint64_t nodeOf(InodeId ino) const {
    return liveOf(ino) == top_ ? kTopNode : liveOf(ino).value;
  }

  [[nodiscard]] Step named(Step::Kind kind, const DiffEntry& entry) const {
    return {kind, nodeOf(entry.ino), nodeOf(entry.place.first), entry.place.second};
  }

  Task<Result<void>> emit(Step step) {
    auto taken = co_await sink_(std::move(step));
    sinkFailed_ |= !taken;
    co_return taken;
  }

  // A rollback cannot write a protected inode, and need not if only its ctime or its block count
  // differs. A stream includes such an inode, because the copy may lack the flags.
  void spareProtected(const std::vector<EntryPair>& pairs) {
    for (const EntryPair& pair : pairs)
      if (pair.before && pair.before->protection.any()) spared_.insert(liveOf(pair.before->ino));
    for (const auto& [before, after, differs] : pairs) {
      if (!differs && before->protection.flags == after->protection.flags) continue;
      const bool sameName = before && after && before->place == after->place;
      for (const auto* entry : {&before, &after}) {
        if (*entry) spared_.erase(liveOf((*entry)->ino));
        if (*entry && !sameName) spared_.erase((*entry)->place.first);
      }
    }
  }

  [[nodiscard]] bool isTouched(const EntryPair& pair) const {
    return pair.touched() && !(pair.before && spared_.contains(liveOf(pair.before->ino)));
  }

  void plan(const std::vector<EntryPair>& pairs) {
    std::map<InodeId, const EntryPair*> kept;
    for (const EntryPair& pair : pairs) {
      if (pair.before && pair.after) kept.emplace(pair.after->ino, &pair);
      if (pair.before && isTouched(pair)) changed_.insert(nodeOf(pair.before->ino));
      // The applier keeps detached entries in the top.
      if (pair.before && pair.after && pair.before->place != pair.after->place)
        changed_.insert(kTopNode);
      if (pair.after && nodeOf(pair.after->ino) == kTopNode) {
        topPair_ = &pair;
        continue;
      }
      if (pair.before) old_.push_back(&pair);
      if (pair.after && isTouched(pair)) new_.push_back(&pair);
    }
    if (!topPair_->before || !topPair_->before->protection.any() || changed_.contains(kTopNode))
      directories_.push_back(&*topPair_->after);
    std::ranges::sort(old_, std::greater(), [](auto* p) -> auto& { return p->before->path; });
    std::ranges::sort(new_, {}, [](auto* p) -> auto& { return p->after->path; });
    std::set<InodeId> seen;
    for (const EntryPair* pair : new_) {
      const DiffEntry& entry = *pair->after;
      if (S_ISDIR(entry.mode)) {
        directories_.push_back(&entry);
        continue;
      }
      const bool first = seen.insert(entry.ino).second, exists = kept.contains(entry.ino);
      if (first) files_.push_back(exists ? kept[entry.ino] : pair);
      if (!pair->before && (exists || !first)) links_.push_back(&entry);
      // A directory that moves into the tree can bring a further name of an untouched file.
      if (exists) changed_.insert(nodeOf(entry.ino));
    }
  }

  // Returns them from the top down.
  [[nodiscard]] std::vector<const DiffEntry*> entriesToFind() const {
    std::set<uint64_t> needed;
    for (const EntryPair* pair : new_)
      needed.insert({nodeOf(pair->after->ino), nodeOf(pair->after->place.first)});
    for (const EntryPair* pair : old_)
      if (!pair->after && pair->before->protection.any()) needed.insert(nodeOf(pair->before->ino));
    std::vector<const DiffEntry*> found;
    for (const EntryPair* pair : old_) {
      const bool used = needed.erase(nodeOf(pair->before->ino)) != 0;
      if (used || isTouched(*pair)) needed.insert(nodeOf(pair->before->place.first));
      if (used) found.push_back(&*pair->before);
    }
    std::ranges::reverse(found);
    return found;
  }

  Task<Result<void>> declareFlags(std::vector<const DiffEntry*> found) {
    if (topPair_->before) found.push_back(&*topPair_->before);
    for (const DiffEntry* entry : found)
      CO_TRY(co_await declare(changed_.contains(nodeOf(entry->ino)) ? Step::kLift : Step::kKeep,
                              *entry));
    for (const EntryPair* file : files_) CO_TRY(co_await declare(Step::kProtect, *file->after));
    for (const DiffEntry* dir : directories_) CO_TRY(co_await declare(Step::kProtect, *dir));
    co_return {};
  }

  Task<Result<void>> declare(Step::Kind kind, const DiffEntry& entry) {
    if (!entry.protection.any()) co_return {};
    co_return co_await emit(
        {.kind = kind, .node = nodeOf(entry.ino), .flags = entry.protection.flags});
  }

  Task<Result<void>> takeNames() {
    // Files are removed first, because kDetach needs room for one inode in the quota.
    std::vector<const EntryPair*> removedFiles, others;
    for (const EntryPair* p : old_)
      (!p->after && !S_ISDIR(p->before->mode) ? removedFiles : others).push_back(p);
    old_ = std::move(removedFiles);
    old_.insert(old_.end(), others.begin(), others.end());
    for (const EntryPair* pair : old_) {
      if (pair->after && pair->after->place == pair->before->place) continue;
      Step step = named(pair->after ? Step::kDetach : Step::kRemove, *pair->before);
      if (pair->after) step.node = slots_.emplace(pair, slots_.size()).first->second;
      CO_TRY(co_await emit(std::move(step)));
    }
    co_return {};
  }

  Task<Result<void>> placeNames() {
    for (const EntryPair* pair : new_) {
      if (!pair->before && S_ISDIR(pair->after->mode)) CO_TRY(co_await make(*pair->after));
      if (!slots_.contains(pair)) continue;
      Step step = named(Step::kAttach, *pair->after);
      step.node = slots_[pair];
      CO_TRY(co_await emit(std::move(step)));
    }
    co_return {};
  }

  Task<Result<void>> make(const DiffEntry& entry) {
    Step step = named(Step::kMake, entry);
    step.stat.mode = entry.mode & S_IFMT;
    step.rdev = entry.rdev;
    if (S_ISREG(entry.mode) || S_ISDIR(entry.mode)) step.pool = entry.pool;
    if (S_ISLNK(entry.mode)) {
      auto target = co_await site_.fs.readlink(entry.ino);
      CO_TRY(target);
      step.data = std::move(*target);
    }
    co_return co_await emit(std::move(step));
  }

  Task<Result<void>> emitFile(const EntryPair& file) {
    const DiffEntry& entry = *file.after;
    if (!file.before) CO_TRY(co_await make(entry));
    if (S_ISREG(entry.mode)) {
      auto done = co_await emitFileChanges(site_, file, nodeOf(entry.ino), reach_,
                                           std::bind_front(&TreeEmitter::emit, this));
      if (!done) co_return fail(sinkFailed_ ? done.error() : errorAt(entry.path, done.error()));
    }
    co_return co_await finish(entry);
  }

  Task<Result<void>> finish(const DiffEntry& entry) {
    const uint64_t node = nodeOf(entry.ino);
    Result<std::vector<std::string>> names;
    if (entry.hasXattrs) names = co_await site_.fs.listxattr(entry.ino);
    CO_TRY(names);
    for (const std::string& name : *names) {
      if (name.starts_with(client::kViewRecord)) continue;
      auto value = co_await site_.fs.getxattr(entry.ino, name);
      CO_TRY(value);
      CO_TRY(co_await emit({.kind = Step::kXattr, .node = node, .name = name, .data = *value}));
    }
    co_return co_await emit(
        {.kind = Step::kFinish, .node = node, .stat = statOf(entry), .atimeNs = entry.atimeNs});
  }

  Site& site_;
  const InodeId top_;
  const Reach reach_;
  const StepSink sink_;
  bool sinkFailed_ = false;
  const EntryPair* topPair_ = nullptr;
  std::set<InodeId> spared_;
  std::set<uint64_t> changed_;           // the existing nodes that steps change or remove
  std::vector<const EntryPair*> old_;    // names of the first state, entries before their directory
  std::vector<const EntryPair*> new_;    // touched names of the second, directories before entries
  std::vector<const EntryPair*> files_;  // one name of each touched inode that is no directory
  std::vector<const DiffEntry*> links_, directories_;
  std::map<const EntryPair*, uint64_t> slots_;
};

Task<Result<void>> emitTreeChanges(Site& site, InodeId before, InodeId after, Reach reach,
                                   StepSink sink) {
  auto pairs = co_await pairEntries(site.mds, before, after);
  Result<void> done;
  if (pairs) done = co_await TreeEmitter(site, after, reach, std::move(sink)).run(*pairs);
  // This runs after a success too, because a freed chunk can look like a hole.
  for (InodeId top : {before, after}) {
    if (!top) continue;
    auto exists = co_await lookUp(site.mds, top, ".");
    if (failedWith(exists, Errc::kStale))
      co_return fail(Errc::kStale,
                     "a snapshot was removed while it was read; see: cairn snapshot ls");
    CO_TRY(exists);
  }
  CO_TRY(pairs);
  co_return done;
}

}  // namespace

StepSource treeChanges(Site& site, InodeId before, InodeId after, Reach reach) {
  return std::bind_front(emitTreeChanges, std::ref(site), before, after, reach);
}

Stat statOf(const DiffEntry& entry) {
  return {entry.mode, entry.owner.first, entry.owner.second, entry.size, entry.mtimeNs};
}

}  // namespace cairn::tools::transfer
