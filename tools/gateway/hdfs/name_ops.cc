// MKDIRS, RENAME, DELETE and snapshots.
#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "tools/gateway/hdfs/call.h"
#include "tools/gateway/share/removal.h"

namespace cairn::hdfs {

namespace {

Task<Outcome<void>> moveEntry(Tree& tree, const Resource& from, const Resource& to,
                              bool overwrite) {
  if (to.attr && (!overwrite || to.path == from.path))
    co_return kAlreadyExists(shown(to.path) + " already exists");
  if (share::overlap(from.path, to.path) || (to.attr && to.isDirectory() != from.isDirectory()))
    co_return kRefused(shown(from.path) + " and " + shown(to.path) +
                       " overlap, or only one of them is a directory");
  CO_TRY(co_await checkParent(tree, to));
  co_return co_await tree.move(from, to, overwrite);
}

Task<Outcome<void>> moveToDestination(Call& call, bool plain) {
  const std::string destination = call.request.text("destination");
  call.http.record().destination = destination;
  if (!destination.starts_with('/')) co_return kIllegalArgument("destination must begin with /");
  auto path = share::parsePath(share::urlOf(destination, false), "");
  CO_TRY(path);
  auto from = co_await call.existing();
  CO_TRY(from);
  if (!from->parent) co_return kRefused("the root directory cannot be renamed");
  auto to = co_await call.tree.find(*path);
  if (plain && to && to->isDirectory()) to = co_await call.tree.find(*path + '/' + from->name());
  CO_TRY(to);
  if (plain && to->path == from->path) co_return Outcome<void>{};
  co_return co_await moveEntry(call.tree, *from, *to,
                               call.request.lists("renameoptions", "overwrite"));
}

// A request that has looked its path up before the tree was hidden can still add an entry. Another
// pass removes that entry.
Task<Outcome<void>> removeTree(Call& call, Resource top, bool hidden) {
  for (int pass = 1;; ++pass) {
    auto attr = co_await call.tree.fs.lookup(top.parent->ino, top.name());
    CO_TRY(attr);
    top.attr = *attr;
    share::Removal removal(call);
    if (hidden) removal.ignoreMovesAbove();  // for clients, the tree is already gone
    auto removed = co_await removal.remove(top);
    if (removed) removed = removal.firstFailure();
    if (removed || removed.error().code != Errc::kNotEmpty || pass == share::kMostLookups)
      co_return removed;
  }
}

// Requires: the user may remove all of the tree.
Task<Outcome<void>> deleteTree(Call& call, const Resource& victim) {
  if (victim.attr->writeOnce)  // it may not be renamed
    co_return co_await removeTree(call, victim, false);
  // The old name helps to find the tree in the trash and in the audit trail.
  std::string name = kDeletingPrefix + randomHex(12);
  if (name.size() + victim.name().size() < kMaxNameBytes) name += '-' + victim.name();
  const Resource hidden{share::parentOf(victim.path) + '/' + name, {}, victim.parent};
  CO_TRY(co_await moveEntry(call.tree, victim, hidden, false));
  auto removed = co_await removeTree(call, hidden, true);
  if (removed || kFileNotFound.describes(removed.error())) co_return Outcome<void>{};
  co_return kRefused(removed.error().message + "; the rest of the tree is in " +
                     shown(hidden.path));
}

// Returns false, and deletes nothing, if `victim` has left its path while it was checked.
Task<Outcome<bool>> deleteEntry(Call& call, const Resource& victim) {
  share::Removal removal(call);
  if (!victim.isDirectory() || victim.attr->size == 0) {
    auto removed = co_await removal.remove(victim);
    if (removed) co_return true;
    if (removed.error().code != Errc::kNotEmpty) co_return fail(removed.error());
  }
  if (!call.request.flag("recursive")) co_return kHasEntries(shown(victim.path));
  CO_TRY(co_await removal.mayRemoveAll(victim));
  auto stays = co_await call.tree.isInPlace(victim);
  if (!stays || !*stays) co_return stays;
  CO_TRY(co_await deleteTree(call, victim));
  co_return true;
}

// Returns the entry of `.snap` that has this name.
Task<Outcome<Resource>> snapshotEntry(Call& call, std::string name) {
  auto entry = share::parsePath('/' + percentEncoded(name), "");
  CO_TRY(entry);
  if (name.empty()) co_return kIllegalArgument("snapshotname is missing");
  auto found = co_await call.tree.find(call.request.path + "/.snap" + *entry);
  CO_TRY(found);
  if (!found->parent || viewOf(found->parent->ino) != kListView)
    co_return kFileNotFound(shown(call.request.path) + " is no directory that can have snapshots");
  if (!call.tree.owns(*found->parent))
    co_return kAccessDenied(call.tree.user.name + " does not own " + shown(call.request.path));
  co_return found;
}

}  // namespace

Answer makeDirectories(Call& call) {
  auto target = co_await call.tree.find(call.request.path);
  CO_TRY(target);
  if (target->attr && !target->isDirectory())
    co_return kAlreadyExists(shown(target->path) + " is a file");
  CO_TRY(co_await ensureDirectory(call.tree, target->path, NewMode::of(call.request, 0777)));
  co_return jsonReply("boolean", true);
}

// A plain rename has no options. It moves into an existing directory, as mv(1) does, and returns
// false if the paths do not fit.
Answer renamePath(Call& call) {
  const bool plain = call.request.text("renameoptions").empty();
  auto moved = co_await moveToDestination(call, plain);
  if (moved) co_return plain ? jsonReply("boolean", true) : Reply{};
  for (const Exception& misfit : {kAlreadyExists, kFileNotFound, kRefused})
    if (plain && moved.error().code != Errc::kNoSpace && misfit.describes(moved.error()))
      co_return jsonReply("boolean", false);
  co_return fail(moved.error());
}

Answer deletePath(Call& call) {
  for (int attempt = 0; attempt < share::kMostLookups; ++attempt) {
    auto victim = co_await call.tree.find(call.request.path);
    CO_TRY(victim);
    if (victim->path.empty() && victim->attr->size != 0 && !call.request.flag("recursive"))
      co_return kHasEntries("/");
    if (!victim->attr || victim->path.empty()) co_return jsonReply("boolean", false);
    auto deleted = co_await deleteEntry(call, *victim);
    if (!deleted && !kFileNotFound.describes(deleted.error())) co_return fail(deleted.error());
    if (!deleted || *deleted) co_return jsonReply("boolean", deleted.has_value());
  }
  co_return fail(Errc::kBusy, "other clients keep replacing the directory");
}

Answer createSnapshot(Call& call) {
  std::string name = call.request.text("snapshotname");
  if (name.empty())
    name = gateway::formatTime(call.env.reactor.wallNow() / gateway::kSecondNs, "s%Y%m%d-%H%M%S");
  auto entry = co_await snapshotEntry(call, name);
  CO_TRY(entry);
  CO_TRY(co_await call.tree.fs.mkdir(entry->parent->ino, name, 0755, call.tree.maker()));
  co_return jsonReply("Path", entry->path);
}

Answer deleteSnapshot(Call& call) {
  auto entry = co_await snapshotEntry(call, call.request.text("snapshotname"));
  CO_TRY(entry);
  CO_TRY(entry->exists());
  CO_TRY(co_await call.tree.fs.rmdir(entry->parent->ino, entry->name(), call.caller()));
  co_return Reply{};
}

}  // namespace cairn::hdfs
