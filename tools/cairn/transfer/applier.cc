#include "tools/cairn/transfer/applier.h"

#include <fcntl.h>

#include <algorithm>
#include <set>

#include "client/core/foreign_writes.h"
#include "client/views/views.h"
#include "common/base/rename_flags.h"
#include "common/base/reserved_names.h"
#include "common/base/snapshot_inodes.h"
#include "tools/cairn/snapshot_list.h"
#include "tools/cairn/transfer/dir_settings.h"
#include "tools/cairn/transfer/flag_changes.h"
#include "tools/cairn/transfer/live_attributes.h"
#include "tools/cairn/transfer/quota_plan.h"
#include "tools/cairn/transfer/view_states.h"
#include "tools/nbd/owner.h"

namespace cairn::tools::transfer {

namespace {

constexpr uint64_t kStepsAtOnce = 96;
constexpr const char* kSlotDirPrefix = ".cairn-moving.";

std::unexpected<Error> writtenMeanwhile() {
  return fail(Errc::kBusy, "another program has written the file meanwhile; stop it");
}

class Applier {
 public:
  Applier(Site& site, Directory top, Applied& applied, FlagRules rules, InodeId before,
          SettingsRestorer* settings)
      : site_(site),
        top_(std::move(top)),
        before_(before),
        applied_(applied),
        settings_(settings),
        flags_(site, std::move(rules), applied) {}

  Task<Result<void>> run(StepSource source) {
    auto top = co_await fs_.getattr(top_.ino);
    CO_TRY(top);
    nodes_[kTopNode] = {.name = top_.path,
                        .type = S_IFDIR,
                        .attr = *top,
                        .original = before_,
                        .unfinished = !applied_.resumed};
    auto done = co_await source(std::bind_front(&Applier::put, this));
    co_await running_.join();
    bool unfinished = !slots_.empty() || !postponed_.empty();
    for (auto& [number, node] : nodes_) {
      unfinished |= node.unfinished;
      if (node.unfinished && checkSoleWriter(node)) applied_.begun.insert(node.attr.ino);
      if (!node.file) continue;
      (void)co_await fs_.flush(node.file);  // the call fails anyway; this settles the ctime
      co_await fs_.release(node.file);
    }
    if (error_) co_return fail(*error_);
    CO_TRY(done);
    if (unfinished) co_return illFormed("it leaves a file unfinished");
    co_return co_await protectNodes();
  }

 private:
  struct Node {
    const Node* parent = nullptr;  // with `name`: for messages
    std::string name;
    uint32_t type = 0;
    client::Attr attr = {};  // when it was found or made
    InodeId original = {};   // the same entry in `before_`; unset if a step made the inode
    bool unfinished = false;
    OpenFile file = {};
    uint64_t foreignWrites = 0;                      // when `file` was opened
    std::map<std::string, std::string> xattrs = {};  // for kFinish
  };

  static bool hasPlace(const Step& step) {
    return step.kind >= Step::kFind && step.kind <= Step::kLink;
  }

  [[nodiscard]] uint32_t typeOf(uint64_t node) const {
    return nodes_.contains(node) ? nodes_.at(node).type : 0;
  }

  // This comes last, because a protected inode can get no further name.
  Task<Result<void>> protectNodes() {
    for (const auto& [node, flags] : flags_.protects()) {
      if ((!S_ISREG(typeOf(node)) && !S_ISDIR(typeOf(node))) ||
          (!applied_.resumed && !applied_.finished.contains(nodes_.at(node).attr.ino)))
        co_return illFormed("it protects a node that is no finished file or directory");
      flags_.want(nodes_.at(node).attr.ino, flags, pathOf(&nodes_.at(node)));
    }
    co_return co_await flags_.set(top_.path);
  }

  // Checks all removals before it starts the first, so that a refusal leaves the tree unchanged.
  Task<Result<void>> put(Step step) {
    auto turn = co_await admitting_.lock();
    if (step.kind == Step::kExpect) {
      if (!plan_) plan_.emplace().noteFound(kTopNode, nodes_.at(kTopNode).attr);
      plan_->expect(step);
      co_return {};
    }
    if (step.declaresFlags()) {
      flags_.declare(step);
      if (before_ && flags_.keeps(kTopNode)) nodes_.at(kTopNode).unfinished = false;
      co_return {};
    }
    if (!std::exchange(topAdmitted_, true)) {
      auto allowed = co_await flags_.admit(kTopNode, nodes_.at(kTopNode).attr, before_, top_.path);
      if (!allowed) co_return fail(errorAt(top_.path, allowed.error()));
    }
    if (step.kind != Step::kDetach && step.kind != Step::kRemove) {
      if (plan_ && step.kind != Step::kFind) CO_TRY(co_await makeRoom());
      CO_TRY(co_await startPostponed());
      CO_TRY(admit(step));
      co_return co_await start(std::move(step));
    }
    CO_TRY(admit(step));
    if (step.kind == Step::kRemove) {
      co_await running_.join();
      const client::Attr& dir = nodes_.at(step.parent).attr;
      auto allowed = co_await checkRemovable(dir.ino, step.name);
      if (!allowed) co_return fail(errorAt(pathOf(step), allowed.error()));
      if (plan_) plan_->noteRemoval(*allowed);
      if (dir.view && step.name == kViewStateName && S_ISDIR(allowed->mode))
        views_.noteRemoval(dir.ino, allowed->ino);
    } else if (plan_) {
      plan_->noteMove();
    }
    postponed_.push_back(std::move(step));
    co_return {};
  }

  Task<Result<void>> startPostponed() {
    if (error_) co_return fail(*error_);  // the source may go on with other files after a refusal
    for (Step& step : std::exchange(postponed_, {})) CO_TRY(co_await start(std::move(step)));
    co_return {};
  }

  // Checks the quotas. Then removes and shortens files, so that the later steps have room.
  Task<Result<void>> makeRoom() {
    const QuotaPlan plan = *std::exchange(plan_, std::nullopt);
    if (auto fits = co_await plan.checkFits(site_, top_); !fits) error_ = fits.error();
    CO_TRY(co_await startPostponed());
    for (Step& step : plan.shrinks()) CO_TRY(co_await start(std::move(step)));
    co_await running_.join();
    co_return {};
  }

  // Steps for different files run at once, so that they share the servers' disk flushes.
  Task<Result<void>> start(Step step) {
    if (step.kind != Step::kFind) {
      applied_.began = true;
      CO_TRY(co_await flags_.lift());
      CO_TRY(co_await views_.close());
    }
    const bool alone = (hasPlace(step) && step.kind != Step::kMake) || S_ISDIR(typeOf(step.node));
    if (alone) co_await running_.join();
    co_await room_.acquire();
    running_.spawn(runInOrder(std::move(step)));
    if (alone) co_await running_.join();
    if (error_) co_return fail(*error_);
    co_return {};
  }

  Result<void> admit(const Step& step) {
    if (hasPlace(step) && !S_ISDIR(typeOf(step.parent)))
      return illFormed("the parent of a name is not a directory");
    bool valid = true;
    switch (step.kind) {
      case Step::kFind:
      case Step::kMake:
        valid = nodes_
                    .emplace(step.node,
                             Node{&nodes_.at(step.parent), step.name, step.stat.mode & S_IFMT})
                    .second;
        break;
      case Step::kDetach:
        valid = slots_.insert(step.node).second;
        break;
      case Step::kAttach:
        valid = slots_.erase(step.node) != 0;
        break;
      case Step::kRemove:
        break;
      case Step::kLink:
      case Step::kSync:
      case Step::kXattr:
        valid = nodes_.contains(step.node);
        break;
      case Step::kFinish:
        valid = nodes_.contains(step.node) && typeOf(step.node) == (step.stat.mode & S_IFMT);
        break;
      default:
        valid = S_ISREG(typeOf(step.node));
    }
    if (!valid) return illFormed("a step does not fit the file that it refers to");
    return {};
  }

  Task<void> runInOrder(Step step) {
    auto turn = co_await order_.lock(step.node, step.node + 1, true);
    Result<void> done;
    if (site_.expired)
      done = checkSession(site_);
    else if (!error_ && hasPlace(step))
      done = co_await changeName(step, nodes_.at(step.parent).attr);
    else if (!error_)
      done = co_await changeInode(step, nodes_.at(step.node));
    if (!done && !error_) error_ = errorAt(pathOf(step), done.error());
    room_.release();
  }

  [[nodiscard]] std::string pathOf(const Step& step) const {
    if (hasPlace(step)) return pathOf(&nodes_.at(step.parent)) + "/" + step.name;
    return pathOf(&nodes_.at(step.node));
  }

  static std::string pathOf(const Node* node) {
    std::string path;
    for (; node; node = node->parent) path.insert(0, "/" + node->name);
    return path.substr(1);
  }

  Task<Result<void>> changeName(const Step& step, const client::Attr& dir) {
    switch (step.kind) {
      case Step::kFind:
        return find(step.node, dir.ino);
      case Step::kDetach:
        return detach(step, dir.ino);
      case Step::kRemove:
        return remove(step, dir.ino);
      case Step::kAttach:
        return attach(step, dir.ino);
      case Step::kMake:
        return make(step, nodes_.at(step.node), dir);
      default:
        return link(step, dir.ino);
    }
  }

  Result<void> noteAltered() {
    applied_.altered = true;
    return fail(Errc::kBusy,
                "another program has removed or added files in the partial copy; stop it");
  }

  Task<Result<void>> find(uint64_t number, InodeId dir) {
    Node& node = nodes_.at(number);
    auto attr = co_await fs_.lookup(dir, node.name);
    if (!before_ && failedWith(attr, Errc::kNotFound)) co_return noteAltered();
    CO_TRY(attr);
    node.attr = *attr;
    node.type = attr->mode & S_IFMT;
    if (plan_) plan_->noteFound(number, *attr);
    if (node.parent->original) {
      auto original = co_await fs_.lookup(node.parent->original, node.name);
      CO_TRY(original);
      node.original = original->ino;
      // The steps were planned for that inode, or for the one by which a rollback has replaced it.
      if (liveOf(original->ino) != attr->ino && !applied_.finished.contains(attr->ino))
        co_return fail(Errc::kBusy, "another program has replaced it meanwhile; stop it");
    }
    // All finds come first, so a refusal leaves the tree unchanged.
    CO_TRY(co_await flags_.admit(number, *attr, node.original, pathOf(&node)));
    co_return co_await checkUnused(*attr);
  }

  Task<Result<client::Attr>> checkRemovable(InodeId dir, std::string name) {
    auto attr = co_await fs_.lookup(dir, name);
    CO_TRY(attr);
    CO_TRY(flags_.admitRemoval(*attr));
    CO_TRY(co_await checkUnused(*attr));
    if (!S_ISDIR(attr->mode)) co_return attr;
    auto snapshots = co_await fetchSnapshots(site_.mds, attr->ino);
    CO_TRY(snapshots);
    for (auto s : snapshots->entries)
      if (!s.getRemoved())
        co_return fail(Errc::kBusy,
                       "the directory must be removed, but has snapshots; remove them, or move it "
                       "out of the tree");
    co_return attr;
  }

  // No snapshot holds a write that came after `before_`, and kFinish or kRemove would hide it.
  Task<Result<void>> checkUnwritten(client::Attr file) {
    if (!before_) co_return {};
    if (!applied_.unwritten.contains(file.ino)) {
      auto then = co_await fs_.getattr(inView(viewOf(before_), file.ino));
      if (failedWith(then, Errc::kStale)) co_return writtenMeanwhile();
      CO_TRY(then);
      applied_.unwritten[file.ino] = WriteMarks::of(*then);
    }
    WriteMarks& known = applied_.unwritten.at(file.ino);
    if (WriteMarks::of(file).writtenSince(known)) co_return writtenMeanwhile();
    known = WriteMarks::of(file);
    co_return {};
  }

  static Result<void> checkSoleWriter(const Node& node) {
    if (!node.file || client::foreignWrites(*node.file) == node.foreignWrites) return {};
    return writtenMeanwhile();
  }

  Task<Result<void>> checkUnused(client::Attr attr) {
    if (!S_ISREG(attr.mode)) co_return {};
    CO_TRY(co_await checkUnlocked(site_, attr.ino));
    co_return co_await checkUnwritten(attr);
  }

  Task<Result<void>> remove(const Step& step, InodeId dir) {
    auto attr = co_await checkRemovable(dir, step.name);  // the check in put() may be minutes old
    CO_TRY(attr);
    if (S_ISDIR(attr->mode) || attr->nlink == 1) applied_.flags.erase(attr->ino);
    if (settings_ && S_ISDIR(attr->mode)) settings_->noteRemoved({pathOf(step), attr->ino});
    if (step.name == kViewStateName && views_.hasOld(dir)) co_return {};
    CO_TRY(co_await views_.dissolve(attr->ino));
    if (dir == top_.ino && S_ISDIR(attr->mode) && step.name.starts_with(kSlotDirPrefix))
      co_await exemptFromTrash(site_, attr->ino);  // an interrupted command has left it
    co_return co_await removeEntry(site_, dir, step.name);
  }

  Task<Result<void>> detach(const Step& step, InodeId dir) {
    if (!slotDir_) {
      auto made = co_await fs_.mkdir(top_.ino, slotDirName_, 0700, ownMaker());
      CO_TRY(made);
      slotDir_ = made->ino;
    }
    const std::string slot = std::to_string(step.node);
    auto moved = co_await fs_.rename(dir, step.name, slotDir_, slot, RENAME_NOREPLACE, caller_);
    if (!failedWith(moved, Errc::kCrossDevice)) co_return moved;
    // The entry lies in a realm below the top. An older MDS has no realms, and refuses this flag.
    co_return co_await fs_.rename(dir, step.name, slotDir_, slot, RENAME_NOREPLACE | kRenameParks,
                                  caller_);
  }

  void notePlace(InodeId dir, const std::string& name, InodeId ino) {
    if (before_) applied_.placed[{dir, name}] = ino;
  }

  Task<Result<void>> attach(const Step& step, InodeId dir) {
    if (step.name == kViewStateName) CO_TRY(co_await views_.dropOld(dir));
    const std::string slot = std::to_string(step.node);
    auto parked = co_await fs_.lookup(slotDir_, slot);
    CO_TRY(parked);
    CO_TRY(co_await fs_.rename(slotDir_, slot, dir, step.name, RENAME_NOREPLACE, caller_));
    notePlace(dir, step.name, parked->ino);
    if (!slots_.empty()) co_return {};
    co_await exemptFromTrash(site_, std::exchange(slotDir_, {}));
    co_return co_await fs_.rmdir(top_.ino, slotDirName_, caller_);
  }

  Task<Result<void>> link(const Step& step, InodeId dir) {
    if (step.name == kViewStateName) CO_TRY(co_await views_.dissolve(dir));
    const InodeId ino = nodes_.at(step.node).attr.ino;
    if (applied_.ctimesNs.contains(ino)) {  // the link's ctime would hide a change since kFinish
      auto now = co_await fs_.getattr(ino);
      CO_TRY(now);
      if (now->ctimeNs != applied_.ctimesNs.at(ino))
        co_return fail(Errc::kBusy, "another program has changed the file meanwhile; stop it");
    }
    auto attr = co_await fs_.link(ino, dir, step.name, caller_);
    CO_TRY(attr);
    notePlace(dir, step.name, ino);
    if (before_) applied_.ctimesNs[ino] = attr->ctimeNs;
    co_return {};
  }

  // Empty unless a kXattr has announced that the directory will be a view.
  static std::string markOf(const Node& dir) {
    const auto mark = dir.xattrs.find(std::string(client::kViewMark));
    return mark == dir.xattrs.end() ? "" : mark->second;
  }

  // The inode is private until kFinish.
  Task<Result<void>> make(const Step& step, Node& node, const client::Attr& dir) {
    const bool otherPool = step.pool && step.pool != dir.pool;
    if (step.name == kViewStateName && !S_ISDIR(node.type))
      CO_TRY(co_await views_.dissolve(dir.ino));
    Result<client::Attr> made;
    if (S_ISREG(node.type) && !otherPool) {  // create() puts the first chunk into the pool of `dir`
      auto file = co_await fs_.create(dir.ino, step.name, 0600, ownMaker(), O_WRONLY | O_EXCL);
      CO_TRY(file);
      node.file = file->handle;
      made = file->attr;
    } else if (S_ISDIR(node.type) && step.name == kViewStateName) {
      made = co_await views_.make(dir.ino, markOf(*node.parent));
    } else if (S_ISDIR(node.type)) {
      made = co_await fs_.mkdir(dir.ino, step.name, 0700, ownMaker());
    } else if (S_ISLNK(node.type)) {
      made = co_await fs_.symlink(dir.ino, step.name, step.data, ownMaker());
    } else {
      made = co_await fs_.mknod(dir.ino, step.name, node.type | 0600, step.rdev, ownMaker());
    }
    CO_TRY(made);
    notePlace(dir.ino, step.name, made->ino);
    node.attr = *made;
    node.unfinished = true;
    if (otherPool) {
      node.attr.pool = step.pool;
      CO_TRY(co_await choosePool(site_, made->ino, step.pool));
    }
    if (!settings_ || !S_ISDIR(node.type)) co_return {};
    CO_TRY(co_await settings_->restore({pathOf(step), made->ino}, InodeId(step.node)));
    made = co_await fs_.getattr(made->ino);  // a tiering rule sets the pool
    CO_TRY(made);
    node.attr = *made;
    co_return {};
  }

  Task<Result<void>> changeInode(const Step& step, Node& node) {
    if (step.kind == Step::kSync) {
      if (node.file) CO_TRY(co_await fs_.fsync(node.file));
      co_return checkSoleWriter(node);
    }
    if (S_ISREG(node.type) && !node.file) {
      auto file = co_await fs_.open(node.attr.ino, O_WRONLY, false, caller_);
      CO_TRY(file);
      node.file = file->handle;
      if (settings_) CO_TRY(co_await lockOthersOut(site_, node.file));
      // kFinish would hide a write that came after kFind.
      const auto known = applied_.unwritten.try_emplace(node.attr.ino, WriteMarks::of(node.attr));
      if (WriteMarks::of(file->attr).writtenSince(known.first->second))
        co_return writtenMeanwhile();
      node.foreignWrites = client::foreignWrites(*node.file);
      applied_.unwritten.erase(node.attr.ino);
      applied_.begun.erase(node.attr.ino);  // of a kShrink
      if (settings_) CO_TRY(co_await markRolledBack(site_, node.attr.ino));
    }
    CO_TRY(checkSoleWriter(node));
    node.unfinished = step.kind != Step::kFinish;
    switch (step.kind) {
      case Step::kWrite:
        co_return co_await writeBytes(site_, node.file, step.offset, step.data);
      case Step::kPunch:
        co_return co_await fs_.fallocate(node.file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                                         step.offset, step.length);
      case Step::kShare:
        co_return co_await share(step, node.file);
      case Step::kShrink:
        co_return co_await shrink(node, step.stat.size);
      case Step::kXattr:
        node.xattrs[step.name] = step.data;
        co_return {};
      default:
        co_return co_await finish(step, node);
    }
  }

  // The file's next step may come much later. The file is closed until then, because only the
  // check at its opening notices another program's write before that write is overwritten.
  Task<Result<void>> shrink(Node& node, uint64_t size) {
    const InodeId ino = node.attr.ino;
    client::AttrChange change;
    change.caller = caller_;
    change.size = size;
    CO_TRY(co_await fs_.setattr(ino, change));
    auto attr = co_await fs_.getattr(ino);
    CO_TRY(attr);
    CO_TRY(checkSoleWriter(node));
    node.attr = *attr;
    node.unfinished = false;
    co_await fs_.release(std::exchange(node.file, {}));
    applied_.unwritten[ino] = WriteMarks::of(*attr);
    applied_.begun.insert(ino);
    co_return {};
  }

  Task<Result<void>> share(const Step& step, OpenFile to) {
    auto from = co_await fs_.open(step.source, O_RDONLY, false, caller_);
    CO_TRY(from);
    Result<uint64_t> copied;
    const uint64_t end = step.offset + step.length;
    for (uint64_t at = step.offset; copied && at < end; at += copied.value_or(0)) {
      copied = co_await fs_.copyRange(from->handle, at, to, at, end - at);
      if (copied && *copied == 0) copied = fail(Errc::kIo, "its source ends too early");
    }
    co_await fs_.release(from->handle);
    CO_TRY(copied);
    co_return {};
  }

  Task<Result<void>> finish(const Step& step, Node& node) {
    const InodeId ino = node.attr.ino;
    client::AttrChange change;
    change.caller = caller_;
    if (node.file) {
      CO_TRY(co_await fs_.fsync(node.file));
      if (client::lastKnownAttr(*node.file).size != step.stat.size) change.size = step.stat.size;
    }
    if (node.original) CO_TRY(co_await checkSameAttributes(site_, node.original, ino));
    CO_TRY(checkSoleWriter(node));
    auto xattrs = std::exchange(node.xattrs, {});
    auto present = co_await fs_.listxattr(ino);
    CO_TRY(present);
    if (settings_)
      CO_TRY(co_await settings_->warnOfS3Changes(pathOf(&node), node.attr, *present, xattrs));
    // The snapshot's attribute must not replace that of markRolledBack().
    if (settings_ && node.file &&
        (xattrs.contains(nbd::kAttachedBy) || std::ranges::contains(*present, nbd::kAttachedBy)))
      xattrs[nbd::kAttachedBy] = rolledBackMark();
    for (const std::string& name : *present)
      if (!xattrs.contains(name)) CO_TRY(co_await fs_.removexattr(ino, name, caller_));
    CO_TRY(co_await views_.dropOld(ino));
    // This comes before the owner, because a user key must never get into a view.
    if (const auto mark = xattrs.extract(std::string(client::kViewMark))) {
      auto marked = co_await fs_.getattr(ino);
      CO_TRY(marked);
      if (S_ISDIR(node.type)) CO_TRY(co_await listView(*marked, mark.mapped()));
      CO_TRY(co_await fs_.setxattr(ino, mark.key(), mark.mapped(), 0, false, caller_));
    }
    if (!S_ISLNK(node.type)) change.mode = step.stat.mode & ALLPERMS;
    change.uid = step.stat.uid;
    change.gid = step.stat.gid;
    change.atime = {false, step.atimeNs};
    change.mtime = {false, step.stat.mtimeNs};
    auto attr = co_await fs_.setattr(ino, change);
    CO_TRY(attr);
    if (!before_ && S_ISDIR(node.type) && attr->size != step.stat.size) co_return noteAltered();
    // These come after the owner, because setting the owner removes capabilities.
    for (const auto& [name, value] : xattrs)
      CO_TRY(co_await fs_.setxattr(ino, name, value, 0, false, caller_));
    if (before_) {
      attr = co_await fs_.getattr(ino);
      CO_TRY(attr);
      CO_TRY(checkSoleWriter(node));
      applied_.ctimesNs[ino] = attr->ctimeNs;
    }
    if (node.file) {
      CO_TRY(co_await fs_.flush(node.file));
      co_await fs_.release(std::exchange(node.file, {}));
    }
    applied_.finished[ino] = step.stat;
    applied_.flags.erase(ino);
    co_return {};
  }

  Task<Result<void>> listView(const client::Attr& view, std::string mark) {
    auto parent = co_await fs_.getattr(view.parent);
    CO_TRY(parent);
    if (parent->view) co_return {};
    co_return co_await fs_.setxattr(kRootInode, viewRecord(view.ino), mark, 0, false, caller_);
  }

  Site& site_;
  const Directory top_;
  const InodeId before_;
  Applied& applied_;
  SettingsRestorer* const settings_;  // may be null
  FlagChanges flags_;
  ViewStates views_{site_};
  std::optional<QuotaPlan> plan_;  // from the first kExpect until makeRoom()
  bool topAdmitted_ = false;
  client::Filesystem& fs_ = site_.fs;
  const client::Caller& caller_ = client::ownCaller();
  std::map<uint64_t, Node> nodes_;
  std::vector<Step> postponed_;  // kDetach and kRemove, until a step of another kind comes

  std::set<uint64_t> slots_;  // the detached entries, which wait in `slotDir_`
  InodeId slotDir_;
  const std::string slotDirName_ = kSlotDirPrefix + std::to_string(site_.env.random.next());

  AsyncMutex admitting_{site_.env.reactor};
  Semaphore room_{site_.env.reactor, kStepsAtOnce};
  RangeLock order_{site_.env.reactor};  // keeps the steps of each node in order
  TaskScope running_{site_.env.reactor};
  std::optional<Error> error_;  // the first one; later steps are skipped
};

}  // namespace

Task<Result<void>> applySteps(Site& site, Directory top, StepSource source, Applied& applied,
                              FlagRules rules, InodeId before, SettingsRestorer* settings) {
  co_return co_await Applier(site, std::move(top), applied, std::move(rules), before, settings)
      .run(std::move(source));
}

}  // namespace cairn::tools::transfer
