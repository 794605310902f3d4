#include "tools/cairn/transfer/new_tree.h"

#include <xxhash.h>

#include "client/views/state_directory.h"
#include "common/base/text.h"

namespace cairn::tools::transfer {

namespace {

constexpr const char* kStageLock = "lock";

std::string stageName(const Destination& to) {
  return ".cairn-partial." + std::to_string(XXH3_64bits(to.name.data(), to.name.size()));
}

Task<Result<void>> fillStage(Stage stage, Destination to, FillTree fill) {
  if (co_await stage.site.fs.lookup(to.parent, to.name))
    co_return fail(Errc::kExists, quotedName(to.path) + " exists already; name a new directory");
  co_return co_await fill(stage);
}

Task<Result<void>> removeStage(Stage stage, Destination to) {
  CO_TRY(co_await stage.clear());
  CO_TRY(co_await removeEntry(stage.site, stage.dir.ino, kStageLock));
  co_return co_await removeEntry(stage.site, to.parent, stageName(to));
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

Task<Result<void>> makeTree(Site& site, Destination to, FillTree fill, Duration patience) {
  auto parent = co_await site.fs.getattr(to.parent);
  CO_TRY(parent);
  if (parent->view)
    co_return fail(Errc::kInvalid,
                   quotedName(to.path) + " lies in a view; name a directory outside of it");
  if (parent->writeOnce)
    co_return fail(
        Errc::kInvalid,
        quotedName(to.path) +
            " lies in a write-once directory; make it elsewhere, and bring it in with `cairn cp`");
  // The stage could not be removed from a protected directory.
  if (auto allowed = parent->protection.allowsChanging(); !allowed)
    co_return fail(Errc::kPermission,
                   "the directory above " + quotedName(to.path) + ": " + allowed.error().message);
  const std::string name = stageName(to);
  auto stage =
      co_await client::views::findOrMakeDirectory(site.fs, to.parent, name, 0700, ownMaker());
  if (!stage) co_return fail(errorAt(to.path, stage.error()));
  if (stage->uid != ownMaker().uid || (stage->mode & ACCESSPERMS) != 0700)
    co_return fail(Errc::kExists, name + " beside " + quotedName(to.path) +
                                      " is not private to this user; remove it");
  auto lock = co_await lockFile(site, stage->ino, kStageLock, to.path, patience);
  if (!lock && lock.error().outOfSpace())  // rmdir keeps a stage that holds data
    (void)co_await site.fs.rmdir(to.parent, name, client::ownCaller());
  CO_TRY(lock);
  const Stage locked{site, {to.path, stage->ino}};
  Result<void> done;
  if (fill) done = co_await fillStage(locked, to, fill);
  if (fill && done) {
    done = co_await nameTree(site, stage->ino, to, lock->handle);
    if (done)
      co_await exemptFromTrash(site, stage->ino);  // only the lock is left in it
    else
      done = fail(errorAt(to.path, done.error()));
  }
  Result<std::string> token;
  if (!done) token = co_await locked.token();
  if (token && token->empty()) {
    auto removed = co_await removeStage(locked, to);
    if (!fill && !removed) done = fail(errorAt(name, removed.error()));
  }
  co_await site.fs.release(lock->handle);
  co_return done;
}

Task<Result<void>> discardStage(Site& site, Destination to) {
  auto stage = co_await site.fs.lookup(to.parent, stageName(to));
  if (failedWith(stage, Errc::kNotFound)) co_return {};
  co_return co_await makeTree(site, to, {});
}

Task<Result<std::string>> stageToken(Site& site, Destination to) {
  auto found = co_await site.fs.lookup(to.parent, stageName(to));
  if (failedWith(found, Errc::kNotFound)) co_return "";
  CO_TRY(found);
  const Stage stage{site, {to.path, found->ino}};
  co_return co_await stage.token();
}

}  // namespace cairn::tools::transfer
