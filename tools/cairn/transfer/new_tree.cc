#include "tools/cairn/transfer/new_tree.h"

#include <xxhash.h>

#include "client/views/documents/document_file.h"
#include "client/views/state_directory.h"
#include "common/base/text.h"
#include "tools/cairn/snapshot_list.h"

namespace cairn::tools::transfer {

namespace {

constexpr const char* kStagedTree = "tree";
constexpr const char* kStageLock = "lock";

// Returns the attributes from before the change.
Task<Result<client::Attr>> liftStaged(Site& site, InodeId ino) {
  auto attr = co_await site.fs.getattr(ino);
  CO_TRY(attr);
  if (attr->protection.any()) CO_TRY(co_await setFlags(site, ino, {}));
  co_return attr;
}

Task<Result<void>> removeStaged(Site& site, InodeId dir, client::DirEntry file, FlagMap& linked) {
  auto attr = co_await liftStaged(site, file.ino);
  CO_TRY(attr);
  if (attr->protection.any() && attr->nlink > 1) linked[file.ino] = attr->protection;
  co_return co_await removeEntry(site, dir, file.name);
}

// Adds the lifted flags of files with several names to `linked`.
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

Task<Result<void>> clearStage(Site& site, InodeId stage) {
  auto tree = co_await site.fs.lookup(stage, kStagedTree);
  if (failedWith(tree, Errc::kNotFound)) co_return {};
  CO_TRY(tree);
  auto snapshots = co_await fetchSnapshots(site.mds, tree->ino);
  CO_TRY(snapshots);
  for (auto s : snapshots->entries)
    if (!s.getRemoved()) CO_TRY(co_await dropSnapshot(site, tree->ino, nameText(s.getName())));
  FlagMap linked;
  auto done = co_await removeAll(site, stage, kStagedTree, tree->ino, linked);
  // A file that still exists has a name outside of the stage, and stays protected there.
  for (const auto& [ino, flags] : linked) {
    auto set = co_await setFlags(site, ino, flags);
    if (done && !failedWith(set, Errc::kStale) && !failedWith(set, Errc::kNotFound)) done = set;
  }
  co_return done;
}

Task<Result<void>> fillStage(Site& site, InodeId stage, Destination to, FillTree fill) {
  if (co_await site.fs.lookup(to.parent, to.name))
    co_return fail(Errc::kExists, quotedName(to.path) + " exists already; name a new directory");
  CO_TRY(co_await clearStage(site, stage));
  auto tree = co_await site.fs.mkdir(stage, kStagedTree, 0700, ownMaker());
  if (!tree) co_return fail(errorAt(to.path, tree.error()));
  co_return co_await fill({to.path, tree->ino});
}

// A protected directory cannot be renamed, so the top is without its flags for that moment.
Task<Result<void>> nameTree(Site& site, InodeId stage, Destination to, OpenFile lock) {
  auto tree = co_await site.fs.lookup(stage, kStagedTree);
  CO_TRY(tree);
  auto top = co_await liftStaged(site, tree->ino);
  CO_TRY(top);
  CO_TRY(co_await site.fs.rename(stage, kStagedTree, to.parent, to.name, RENAME_NOREPLACE,
                                 client::ownCaller(), lock));
  if (!top->protection.any()) co_return {};
  co_return co_await setFlags(site, tree->ino, top->protection);
}

}  // namespace

Task<Result<void>> makeTree(Site& site, Destination to, FillTree fill) {
  auto parent = co_await site.fs.getattr(to.parent);
  CO_TRY(parent);
  if (parent->view)
    co_return fail(Errc::kInvalid,
                   quotedName(to.path) + " lies in a view; name a directory outside of it");
  // The stage could not be removed from a protected directory.
  if (auto allowed = parent->protection.allowsChanging(); !allowed)
    co_return fail(Errc::kPermission,
                   "the directory above " + quotedName(to.path) + ": " + allowed.error().message);
  const std::string name =
      ".cairn-partial." + std::to_string(XXH3_64bits(to.name.data(), to.name.size()));
  auto stage =
      co_await client::views::findOrMakeDirectory(site.fs, to.parent, name, 0700, ownMaker());
  if (!stage) co_return fail(errorAt(to.path, stage.error()));
  if (stage->uid != ownMaker().uid || (stage->mode & ACCESSPERMS) != 0700)
    co_return fail(Errc::kExists, name + " beside " + quotedName(to.path) +
                                      " is not private to this user; remove it");
  auto lock = co_await lockFile(site, stage->ino, kStageLock, to.path);
  CO_TRY(lock);
  Result<void> done;
  if (fill) done = co_await fillStage(site, stage->ino, to, fill);
  if (fill && done) {
    done = co_await nameTree(site, stage->ino, to, lock->handle);
    if (!done) done = fail(errorAt(to.path, done.error()));
  }
  // Without the lock, the stage may belong to another command.
  if (!site.expired && co_await clearStage(site, stage->ino) &&
      co_await removeEntry(site, stage->ino, kStageLock))
    (void)co_await removeEntry(site, to.parent, name);
  co_await site.fs.release(lock->handle);
  co_return done;
}

}  // namespace cairn::tools::transfer
