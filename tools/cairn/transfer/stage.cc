#include "tools/cairn/transfer/stage.h"

#include <iostream>

#include "client/views/documents/document_file.h"
#include "client/views/state_directory.h"
#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "tools/cairn/snapshot_list.h"
#include "tools/cairn/transfer/applier.h"
#include "tools/cairn/transfer/tree_changes.h"

namespace cairn::tools::transfer {

namespace {

constexpr const char* kCheckpointPrefix = "checkpoint-";
constexpr const char* kTokenXattr = "trusted.token";

Task<Result<void>> removeStaged(Site& site, InodeId dir, client::DirEntry file, FlagMap& linked) {
  auto attr = co_await liftStaged(site, file.ino);
  CO_TRY(attr);
  if (attr->protection.any() && attr->nlink > 1) linked[file.ino] = attr->protection;
  co_return co_await removeEntry(site, dir, file.name);
}

// Clears chattr(1) flags before each removal. Saves the flags of hard-linked files in `linked`.
Task<Result<void>> removeAll(Site& site, InodeId parent, std::string name, InodeId dir,
                             FlagMap& linked) {
  CO_TRY(co_await liftStaged(site, dir));
  auto entries = co_await client::views::namesIn(site.fs, dir);
  CO_TRY(entries);
  std::vector<client::DirEntry> files;
  for (const client::DirEntry& entry : *entries) {
    if (entry.type == S_IFDIR >> 12)
      CO_TRY(co_await removeAll(site, dir, entry.name, entry.ino, linked));
    else
      files.push_back(entry);
  }
  CO_TRY(co_await client::views::documents::forEach(site.env.reactor, files.size(), [&](size_t i) {
    return removeStaged(site, dir, files[i], linked);
  }));
  co_return co_await removeEntry(site, parent, name);
}

Task<Result<void>> dropSnapshotsOf(Site& site, InodeId dir, std::string except = "") {
  auto snapshots = co_await fetchSnapshots(site.mds, dir);
  CO_TRY(snapshots);
  CO_TRY(checkSession(site));  // without the lock, the stage may belong to another command
  for (auto s : snapshots->entries)
    if (!s.getRemoved() && nameText(s.getName()) != except)
      CO_TRY(co_await dropSnapshot(site, dir, nameText(s.getName())));
  co_return {};
}

// Returns the snapshot's name.
Task<Result<std::string>> snapshotStage(const Stage& stage, std::string prefix) {
  const std::string name = prefix + std::to_string(stage.site.env.random.next());
  CO_TRY(checkSession(stage.site));
  auto taken = co_await takeSnapshot(stage.site, stage.dir, name);
  if (!taken) co_return fail(errorAt(stage.dir.path, taken.error()));
  co_return name;
}

// Returns the tree as the last checkpoint shows it.
// Errors: kNotFound; kBusy or kStale if a receiver replaces the checkpoint meanwhile.
Task<Result<Snapshot>> lastCheckpoint(const Stage& stage) {
  auto tree = co_await stage.site.fs.lookup(stage.dir.ino, kStagedTree);
  CO_TRY(tree);
  auto snapshots = co_await fetchSnapshots(stage.site.mds, stage.dir.ino);
  CO_TRY(snapshots);
  std::string last;
  for (auto s : snapshots->entries)
    if (!s.getRemoved() && nameText(s.getName()).starts_with(kCheckpointPrefix))
      last = nameText(s.getName());
  auto found = co_await findSnapshot(stage.site, stage.dir, last);
  // With an empty token, a script would start anew, and so discard the tree.
  if (failedWith(found, Errc::kNotFound) && !last.empty())
    co_return fail(Errc::kBusy,
                   quotedName(stage.dir.path) + ": a receive is still running; wait for its end");
  CO_TRY(found);
  auto kept = co_await stage.site.fs.lookup(found->top, kStagedTree);
  CO_TRY(kept);
  if (liveOf(kept->ino) != tree->ino) co_return fail(Errc::kNotFound);
  found->top = kept->ino;
  co_return found;
}

// Undoes the steps of a killed receiver and the changes of other programs alike.
Task<Result<void>> undoSince(const Stage& stage, Directory tree, InodeId checkpoint) {
  Site& site = stage.site;
  auto name = co_await snapshotStage(stage, "undone-");
  CO_TRY(name);
  auto present = co_await findSnapshot(site, tree, *name);
  CO_TRY(present);
  auto pairs = co_await pairEntries(site.mds, checkpoint, present->top);
  CO_TRY(pairs);
  FlagRules rules;
  std::string changed;
  bool touched = false;
  for (const EntryPair& pair : *pairs) {
    if (!pair.after || !pair.touched()) continue;
    touched = true;
    // touched() is also true if a sparse file's blocks were only counted. That needs no message.
    if (pair.differs || pair.before->ctimeNs != pair.after->ctimeNs) changed = pair.after->path;
    if (pair.after->protection.any()) rules.own[liveOf(pair.after->ino)] = pair.after->protection;
  }
  if (!touched) co_return {};
  if (!changed.empty())
    std::cerr << "cairn: the partial copy of " << quotedName(tree.path)
              << " has changed since its checkpoint (at " << quotedName(changed)
              << "); rolling it back\n";
  Applied applied;
  co_return co_await applySteps(site, tree,
                                treeChanges(site, present->top, checkpoint, Reach::kSameCluster),
                                applied, std::move(rules), present->top);
}

}  // namespace

Task<Result<client::Attr>> liftStaged(Site& site, InodeId ino) {
  auto attr = co_await site.fs.getattr(ino);
  CO_TRY(attr);
  if (attr->protection.any()) CO_TRY(co_await setFlags(site, ino, {}));
  co_return attr;
}

Task<Result<void>> Stage::clear() const {
  CO_TRY(co_await dropSnapshotsOf(site, dir.ino));
  auto tree = co_await site.fs.lookup(dir.ino, kStagedTree);
  if (failedWith(tree, Errc::kNotFound)) co_return {};
  CO_TRY(tree);
  CO_TRY(co_await dropSnapshotsOf(site, tree->ino));
  FlagMap linked;
  auto done = co_await removeAll(site, dir.ino, kStagedTree, tree->ino, linked);
  // A file that still exists has a name outside of the stage, and stays protected there.
  for (const auto& [ino, flags] : linked) {
    auto set = co_await setFlags(site, ino, flags);
    if (done && !failedWith(set, Errc::kStale) && !failedWith(set, Errc::kNotFound)) done = set;
  }
  co_return done;
}

Task<Result<Directory>> Stage::startTree() const {
  CO_TRY(co_await clear());
  auto tree = co_await site.fs.mkdir(dir.ino, kStagedTree, 0700, ownMaker());
  if (!tree) co_return fail(errorAt(dir.path, tree.error()));
  co_return Directory{dir.path, tree->ino};
}

Task<Result<Directory>> Stage::resumeTree() const {
  auto last = co_await lastCheckpoint(*this);
  CO_TRY(last);
  const Directory tree{dir.path, liveOf(last->top)};
  CO_TRY(co_await dropSnapshotsOf(site, tree.ino));  // a kill just before the rename leaves one
  auto undone = co_await undoSince(*this, tree, last->top);
  CO_TRY(co_await dropSnapshotsOf(site, dir.ino, last->name));
  CO_TRY(undone);
  co_return tree;
}

// The snapshot holds both the token and the tree, so the two always fit together.
Task<Result<void>> Stage::checkpoint(std::string token) const {
  CO_TRY(checkSession(site));
  CO_TRY(co_await site.fs.setxattr(dir.ino, kTokenXattr, token, 0, false, client::ownCaller()));
  auto name = co_await snapshotStage(*this, kCheckpointPrefix);
  CO_TRY(name);
  co_return co_await dropSnapshotsOf(site, dir.ino, *name);
}

Task<Result<std::string>> Stage::token() const {
  auto last = co_await lastCheckpoint(*this);
  if (failedWith(last, Errc::kNotFound)) co_return "";
  CO_TRY(last);
  co_return co_await site.fs.getxattr(inView(viewOf(last->top), dir.ino), kTokenXattr);
}

}  // namespace cairn::tools::transfer
