#include "tools/cairn/transfer/tree_changes.h"

#include <algorithm>
#include <set>

#include "client/views/documents/document_file.h"
#include "client/views/views.h"
#include "common/base/snapshot_inodes.h"
#include "common/config/config.h"
#include "common/mirror/ledger_names.h"

namespace cairn::tools::transfer {

namespace {

// Emits the steps in the order that FORMAT.md explains.
class TreeEmitter {
 public:
  TreeEmitter(Site& site, InodeId top, Reach reach, StepSink sink, Coverage& coverage)
      : site_(site),
        top_(liveOf(top)),
        reach_(reach),
        sink_(std::move(sink)),
        coverage_(coverage) {}

  Task<Result<void>> run(const std::vector<EntryPair>& pairs,
                         const std::optional<ResumePoint>& resume) {
    if (reach_ == Reach::kSameCluster) spareProtected(pairs);
    plan(pairs);
    const std::vector<const DiffEntry*> found = entriesToFind();
    declareFlags(found);
    for (const DiffEntry* entry : found) opening_.push_back(named(Step::kFind, *entry));
    takeNames();
    placeNames();
    for (const EntryPair* file : files_) coverage_.totalBytes += file->after->size;
    if (resume) CO_TRY(skipTo(*resume));
    if (reach_ == Reach::kSameCluster && topPair_->before) {
      for (const EntryPair* file : files_) CO_TRY(co_await announce(*file->after));
      for (const DiffEntry* dir : directories_) CO_TRY(co_await announce(*dir));
    }
    for (const Step& step : std::exchange(opening_, {})) {
      CO_TRY(co_await emit(step));
      if (step.kind == Step::kMake && returningViews_.contains(step.node))
        CO_TRY(co_await emitMark(step.node));
    }
    CO_TRY(co_await client::views::documents::forEach(
        site_.env.reactor, files_.size(), [this](size_t i) { return emitFile(*files_[i]); }));
    for (const DiffEntry* name : links_) CO_TRY(co_await emit(named(Step::kLink, *name)));
    for (const DiffEntry* dir : directories_) CO_TRY(co_await finish(*dir, sink_));
    co_return {};
  }

 private:
  // A file whose steps are being emitted.
  struct FileTurn {
    std::shared_ptr<Event> previousBegun, begun;
    uint64_t doneBytes = 0;
  };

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

  Task<Result<void>> announce(const DiffEntry& entry) {
    return emit({.kind = Step::kExpect, .node = nodeOf(entry.ino), .stat = statOf(entry)});
  }

  // The applier then makes the directory a closed view at once, before it fills it.
  Task<Result<void>> emitMark(uint64_t node) {
    const std::string name(client::kViewMark);
    auto mark = co_await site_.fs.getxattr(returningViews_.at(node), name);
    CO_TRY(mark);
    co_return co_await emit({.kind = Step::kXattr, .node = node, .name = name, .data = *mark});
  }

  // A rollback cannot write a protected inode, and need not if only its ctime or its block count
  // differs. A stream includes such an inode, because the copy may lack the flags.
  void spareProtected(const std::vector<EntryPair>& pairs) {
    for (const EntryPair& pair : pairs)
      if (pair.before && (pair.before->protection.any() || pair.before->writeOnce))
        spared_.insert(liveOf(pair.before->ino));
    for (const EntryPair& pair : pairs) {
      if (!pair.differs && !pair.flagsDiffer()) continue;
      const auto &before = pair.before, &after = pair.after;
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

  void declareFlags(std::vector<const DiffEntry*> found) {
    if (topPair_->before) found.push_back(&*topPair_->before);
    for (const DiffEntry* entry : found)
      declare(changed_.contains(nodeOf(entry->ino)) ? Step::kLift : Step::kKeep, *entry);
    for (const EntryPair* file : files_) declare(Step::kProtect, *file->after);
    for (const DiffEntry* dir : directories_) declare(Step::kProtect, *dir);
  }

  void declare(Step::Kind kind, const DiffEntry& entry) {
    if (entry.protection.any())
      opening_.push_back(
          {.kind = kind, .node = nodeOf(entry.ino), .flags = entry.protection.flags});
  }

  void takeNames() {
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
      opening_.push_back(std::move(step));
    }
  }

  void placeNames() {
    for (const EntryPair* pair : new_) {
      if (!pair->before && S_ISDIR(pair->after->mode)) opening_.push_back(makeStep(*pair->after));
      if (!pair->before && pair->after->isView && reach_ == Reach::kSameCluster && topPair_->before)
        returningViews_[nodeOf(pair->after->ino)] = pair->after->ino;
      if (!slots_.contains(pair)) continue;
      Step step = named(Step::kAttach, *pair->after);
      step.node = slots_[pair];
      opening_.push_back(std::move(step));
    }
  }

  [[nodiscard]] Step makeStep(const DiffEntry& entry) const {
    Step step = named(Step::kMake, entry);
    step.stat.mode = entry.mode & S_IFMT;
    step.rdev = entry.rdev;
    if (S_ISREG(entry.mode) || S_ISDIR(entry.mode)) step.pool = entry.pool;
    return step;
  }

  [[nodiscard]] Step finishStep(const DiffEntry& entry) const {
    return {.kind = Step::kFinish,
            .node = nodeOf(entry.ino),
            .stat = statOf(entry),
            .atimeNs = entry.atimeNs};
  }

  // Takes the items before `point` out of the plan. The receiver of a full stream has forgotten
  // its nodes, so the plan gets a kFind step for each existing node that later steps can refer to.
  Result<void> skipTo(const ResumePoint& point) {
    const bool full = point.base.empty();
    ResumePoint passed{.base = point.base};
    const auto skips = [&](const Step& item) {
      if (passed.items == point.items) return false;
      passed.pass(item);
      return true;
    };
    for (Step& step : std::exchange(opening_, {})) {
      const bool skipped = skips(step);
      if (skipped && step.kind == Step::kMake) step.kind = Step::kFind;
      if (full || !skipped) opening_.push_back(std::move(step));
    }
    for (const EntryPair* file : std::exchange(files_, {})) {
      const DiffEntry& entry = *file->after;
      const bool begun = skips(finishStep(entry));
      const auto open = point.open.find(nodeOf(entry.ino));
      const bool finished = begun && open == point.open.end();
      if (!finished) files_.push_back(file);
      if (!begun) continue;
      if (!finished) resumedAt_.insert(*open);
      coverage_.doneBytes += finished ? entry.size : open->second;
      if (full && (!finished || entry.nlink > 1 || entry.protection.any()))
        opening_.push_back(named(Step::kFind, entry));
    }
    for (const DiffEntry* name : std::exchange(links_, {}))
      if (!skips(named(Step::kLink, *name))) links_.push_back(name);
    for (const DiffEntry* dir : std::exchange(directories_, {}))
      if (!skips(finishStep(*dir))) directories_.push_back(dir);
    if (passed.items == point.items && passed.digest == point.digest && resumedAt_ == point.open)
      return {};
    return fail(Errc::kStale,
                "the interrupted stream came from another copy of the snapshot, or from another "
                "release; send the whole stream again");
  }

  Task<Result<void>> emitFile(const EntryPair& file) {
    FileTurn turn{lastBegun_, std::make_shared<Event>(site_.env.reactor)};
    lastBegun_ = turn.begun;
    auto done = co_await emitFileSteps(file, turn);
    if (!done && !fileError_) fileError_ = done.error();
    if (done) cover(turn, file.after->size);
    turn.begun->set();
    co_return done;
  }

  Task<Result<void>> emitFileSteps(const EntryPair& file, FileTurn& turn) {
    const DiffEntry& entry = *file.after;
    const uint64_t node = nodeOf(entry.ino);
    const StepSink sink = std::bind_front(&TreeEmitter::emitInTurn, this, std::ref(turn));
    std::optional<Step> make;
    if (resumedAt_.contains(node)) {
      turn.doneBytes = resumedAt_.at(node);
    } else if (!file.before && S_ISREG(entry.mode) && reach_ == Reach::kSameCluster) {
      make = makeStep(entry);
    } else if (!file.before) {
      Step step = makeStep(entry);
      if (S_ISLNK(entry.mode)) {
        auto target = co_await site_.fs.readlink(entry.ino);
        CO_TRY(target);
        step.data = std::move(*target);
      }
      CO_TRY(co_await sink(std::move(step)));
    }
    if (S_ISREG(entry.mode)) {
      auto done = co_await emitFileChanges(site_, file, node, reach_, sink, turn.doneBytes,
                                           std::move(make));
      if (!done) co_return fail(sinkFailed_ ? done.error() : errorAt(entry.path, done.error()));
    }
    co_return co_await finish(entry, sink);
  }

  // In a stream, the files begin in the order of the plan, because a resume point only counts them.
  Task<Result<void>> emitInTurn(FileTurn& turn, Step step) {
    if (turn.previousBegun && reach_ == Reach::kAnyCluster) co_await turn.previousBegun->wait();
    if (fileError_) co_return fail(*fileError_);
    const Step::Kind kind = step.kind;
    const uint64_t end = step.offset + step.data.size();
    CO_TRY(co_await emit(std::move(step)));
    if (kind == Step::kWrite) cover(turn, end);
    if (kind != Step::kXattr) turn.begun->set();
    co_return {};
  }

  void cover(FileTurn& turn, uint64_t end) {
    coverage_.doneBytes += end - std::exchange(turn.doneBytes, end);
  }

  Task<Result<void>> finish(const DiffEntry& entry, const StepSink& sink) {
    const uint64_t node = nodeOf(entry.ino);
    Result<std::vector<std::string>> names;
    if (entry.hasXattrs) names = co_await site_.fs.listxattr(entry.ino);
    CO_TRY(names);
    for (const std::string& name : *names) {
      if (name.starts_with(client::kViewRecord)) continue;
      auto value = co_await site_.fs.getxattr(entry.ino, name);
      CO_TRY(value);
      CO_TRY(co_await sink({.kind = Step::kXattr, .node = node, .name = name, .data = *value}));
    }
    co_return co_await sink(finishStep(entry));
  }

  Site& site_;
  const InodeId top_;
  const Reach reach_;
  const StepSink sink_;
  Coverage& coverage_;
  bool sinkFailed_ = false;
  const EntryPair* topPair_ = nullptr;
  std::set<InodeId> spared_;
  std::set<uint64_t> changed_;           // the existing nodes that steps change or remove
  std::vector<const EntryPair*> old_;    // names of the first state, entries before their directory
  std::vector<const EntryPair*> new_;    // touched names of the second, directories before entries
  std::vector<const EntryPair*> files_;  // one name of each touched inode that is no directory
  std::vector<const DiffEntry*> links_, directories_;
  std::map<const EntryPair*, uint64_t> slots_;
  std::map<uint64_t, InodeId> returningViews_;  // the removed views that a rollback makes anew
  std::vector<Step> opening_;                   // the steps before those of `files_`
  std::map<uint64_t, uint64_t> resumedAt_;      // as ResumePoint::open
  std::shared_ptr<Event> lastBegun_;
  std::optional<Error> fileError_;  // the first one
};

// Mounts cache the state of a view, and rely on its log never going back. So a rollback does not
// change that state in place: it removes the state directory, and makes it anew.
Task<Result<std::vector<EntryPair>>> rollbackEntries(MdsConnection& mds, InodeId before,
                                                     InodeId after) {
  auto pairs = co_await pairEntries(mds, before, after);
  CO_TRY(pairs);
  std::set<InodeId> views;
  for (const EntryPair& pair : *pairs)
    if (pair.differs && pair.before && pair.before->view) views.insert(pair.before->view);
  if (views.empty()) co_return pairs;
  pairs->clear();
  co_return co_await pairEntries(mds, before, after, std::move(views));
}

Task<Result<void>> emitTreeChanges(Site& site, InodeId before, InodeId after, Reach reach,
                                   std::optional<ResumePoint> resume, Coverage* coverage,
                                   StepSink sink) {
  Coverage unused;
  const bool rollsBack = before && reach == Reach::kSameCluster;
  auto pairs = co_await (rollsBack ? rollbackEntries : copiedEntries)(site.mds, before, after);
  Result<void> done;
  if (pairs)
    done = co_await TreeEmitter(site, after, reach, std::move(sink), coverage ? *coverage : unused)
               .run(*pairs, resume);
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

Task<Result<std::vector<EntryPair>>> copiedEntries(MdsConnection& mds, InodeId before,
                                                   InodeId after) {
  auto pairs = co_await pairEntries(mds, before, after);
  if (!pairs || liveOf(after) != kRootInode) co_return pairs;
  const std::string inside = std::string(kLedgers) + "/";
  // The directory itself stays, because the copies of earlier releases have it, and the receiver
  // checks the number of entries in the top.
  const auto isLedgers = [](const std::optional<DiffEntry>& entry) {
    return entry && entry->path == kLedgers && S_ISDIR(entry->mode);
  };
  for (EntryPair& pair : *pairs) {
    if (isLedgers(pair.before) && isLedgers(pair.after)) pair = {};
    for (std::optional<DiffEntry>* entry : {&pair.before, &pair.after}) {
      if (isLedgers(*entry)) (*entry)->size = 0;
      if (*entry && (*entry)->path.starts_with(inside)) {
        entry->reset();
        pair.differs = true;
      }
    }
  }
  std::erase_if(*pairs, [](const EntryPair& pair) { return !pair.before && !pair.after; });
  co_return pairs;
}

std::string Coverage::text() const {
  const double share = totalBytes == 0 ? 1 : double(doneBytes) / double(totalBytes);
  return std::to_string(static_cast<int>(100 * share)) + "% of " + formatBytes(totalBytes);
}

StepSource treeChanges(Site& site, InodeId before, InodeId after, Reach reach,
                       std::optional<ResumePoint> resume, Coverage* coverage) {
  return std::bind_front(emitTreeChanges, std::ref(site), before, after, reach, std::move(resume),
                         coverage);
}

Stat statOf(const DiffEntry& entry) {
  return {entry.mode, entry.owner.first, entry.owner.second, entry.size, entry.mtimeNs};
}

}  // namespace cairn::tools::transfer
