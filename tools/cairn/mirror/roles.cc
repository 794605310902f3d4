#include "tools/cairn/mirror/commands.h"

#include <algorithm>
#include <iostream>

#include "common/base/text.h"
#include "tools/cairn/mirror/routes.h"
#include "tools/cairn/read_only.h"
#include "tools/cairn/transfer/spool.h"
#include "tools/cairn/transfer/tree_update.h"

namespace cairn::tools::mirror {

namespace {

Task<Result<void>> clearNotes(Ledger& ledger, std::vector<const char*> notes) {
  for (const char* note : notes) CO_TRY(co_await ledger.set(note, ""));
  co_return {};
}

// For a change of the role. The delivered snapshots stay held, because a demotion can be undone.
// The relayed routes go on in both roles.
Task<Result<void>> clearRounds(Ledger& ledger) {
  auto stored = co_await load<Settings>(ledger);
  CO_TRY(stored);
  stored->names.emplace_back(kDefaultTarget);
  for (const std::string& name : stored->names) {
    if (stored->relaysTo(name)) continue;
    auto notes = co_await routeNotes(ledger, name);
    CO_TRY(notes);
    CO_TRY(co_await clearNotes(*notes, {kSendingNote, kCoverageNote, Progress::kNote}));
  }
  co_return co_await ledger.set(kResyncNote, "");
}

Task<Result<void>> forgetPromotions(Ledger& ledger, Routes& routes) {
  if (std::exchange(routes.stored.holds.promotions, 0) == 0) co_return {};
  co_return co_await store(ledger, routes.stored);
}

// Returns the snapshot that the directory now equals.
Task<Result<Snapshot>> restoreLastComplete(Ledger& ledger, std::string mirrorId) {
  auto unfinished = co_await ledger.get(Ledger::kUnfinished);
  CO_TRY(unfinished);
  auto all = co_await snapshotsOf(ledger);
  CO_TRY(all);
  for (const Snapshot& s : *all) {
    if (std::to_string(s.number) != *unfinished) continue;
    CO_TRY(co_await transfer::undoUnfinished(ledger, s));
    co_return s;
  }
  auto last = co_await findLastReceived(ledger, mirrorId);
  CO_TRY(last);
  auto progress = co_await load<Progress>(ledger);
  CO_TRY(progress);
  const auto confirmed = std::ranges::find(*all, progress->snapshot, &Snapshot::name);
  if (confirmed == all->end() && !progress->snapshot.empty()) {
    // `last` may be older than the removed snapshot, so a rollback could undo complete rounds.
    auto change = co_await transfer::findChange(ledger, *last);
    CO_TRY(change);
    if (!change->allowsReceive())
      co_return fail(Errc::kNotFound, quotedName(ledger.dir.path) +
                                          " lacks the snapshot of its last round, " +
                                          quotedName(progress->snapshot));
  } else if (confirmed != all->end() && confirmed->number != last->number) {
    // A round may have noted its base, and then failed before its rollback began.
    auto change = co_await transfer::findChange(ledger, *confirmed);
    CO_TRY(change);
    if (change->path.empty()) co_return *confirmed;
  }
  CO_TRY(co_await transfer::rollBackTree(ledger, *last));
  co_return last;
}

// Fails if the directory is read-only, and this process's key cannot change that.
Task<Result<void>> checkMayUnprotect(Site& site, Directory dir) {
  if (transfer::checkSnapshotRight(site, dir.path)) co_return {};
  auto isSet = co_await isSetReadOnly(site.mds, dir.ino);
  CO_TRY(isSet);
  if (!*isSet) co_return {};
  co_return fail(
      Errc::kPermission,
      quotedName(dir.path) + " is read-only; to make it writable, use a key with the role admin");
}

Task<Result<void>> unprotect(Ledger& ledger) {
  CO_TRY(co_await checkMayUnprotect(ledger.site, ledger.dir));
  auto done = co_await unsetReadOnly(ledger.site.mds, ledger.dir.ino);
  if (failedWith(done, Errc::kReadOnly))
    std::cerr << "cairn: " << quotedName(ledger.dir.path) << ": " << done.error().message << "\n";
  else if (!failedWith(done, Errc::kNotSupported) && !failedWith(done, Errc::kPermission))
    co_return done;
  co_return {};
}

// `base` is the snapshot from which the old source can follow this side.
Task<Result<void>> storePromotion(Ledger& ledger, std::string mirrorId, std::string base,
                                  Routes& routes) {
  if (routes.role == Role::kSource) co_return {};  // another command was first
  CO_TRY(co_await clearRounds(ledger));
  auto via = co_await ledger.get(kViaNote);
  CO_TRY(via);
  Settings& stored = routes.stored;
  Holds& holds = stored.holds;
  // The rounds to the relayed targets go on at once, and must not prune that base.
  if (routes.role == Role::kTarget && !stored.relayed.empty()) {
    holds.targets = std::max<uint64_t>(holds.targets, 1) + stored.relayed.size();
    holds.add(base);
  }
  // A mirror with two sides begins no count, because older releases could not read it.
  if (holds.promotions != 0 || holds.apply() || !stored.names.empty() || !via->empty()) {
    ++holds.promotions;
    CO_TRY(co_await store(ledger, stored));
  }
  co_return co_await store(ledger, Membership{Role::kSource, mirrorId});
}

// Fails if a receive or a rollback has changed the directory only in part.
Task<Result<void>> checkWhole(Ledger& ledger) {
  auto number = co_await ledger.get(kRollingBackNote);
  CO_TRY(number);
  const bool rollback = !number->empty();
  if (!rollback) number = co_await ledger.get(Ledger::kUnfinished);
  CO_TRY(number);
  if (number->empty()) co_return {};
  auto all = co_await snapshotsOf(ledger);
  CO_TRY(all);
  const std::string dir = quotedName(ledger.dir.path);
  std::string text =
      dir + " holds an interrupted " + (rollback ? "rollback" : "receive") + "; first ";
  for (const Snapshot& s : *all)
    if (std::to_string(s.number) == *number)
      text += std::string(rollback ? "finish" : "undo") + " it with `cairn snapshot rollback " +
              dir + " " + quotedName(s.name) + "`, or ";
  co_return fail(Errc::kBusy,
                 text + "accept the files as they are with: cairn mirror promote --as-is");
}

Task<Result<void>> becomeSource(bool asIs, Ledger& ledger) {
  auto member = co_await load<Membership>(ledger);
  CO_TRY(member);
  // Programs may have written since that interruption, so nothing is undone unasked.
  if (member->role == Role::kDemoted && !asIs) CO_TRY(co_await checkWhole(ledger));
  CO_TRY(co_await transfer::discardSpool(ledger));
  std::string state = "its files are unchanged";
  auto base = co_await newestOwnSnapshot(ledger, member->id);
  CO_TRY(base);
  if (member->role == Role::kTarget && !asIs) {
    auto restored = co_await restoreLastComplete(ledger, member->id);
    if (!restored)
      restored.error().message +=
          ". The directory accepts no more rounds. Repeat the command, or add --as-is to keep the "
          "files as they are";
    CO_TRY(restored);
    // The next steps clear the notes of the rounds. A repeated command must choose the same state.
    CO_TRY(co_await noteBase(ledger, *restored));
    state = "it equals the snapshot " + quotedName(restored->name);
    base = restored->name;
  }
  if (member->id.empty()) member->id = randomId(ledger.site);
  CO_TRY(co_await ledger.markFinished());
  CO_TRY(co_await withRoutes(ledger,
                             std::bind_front(storePromotion, std::ref(ledger), member->id, *base)));
  CO_TRY(co_await ledger.set(kFenceNote, ""));
  // This step is last, so that a repeated promotion cannot roll back the writes of programs.
  CO_TRY(co_await unprotect(ledger));
  std::cout << quotedName(ledger.dir.path) << " is now a source; " << state << "\n";
  co_return {};
}

Task<Result<void>> promoteAt(bool asIs, Site& site, Directory dir) {
  auto ledger = co_await openMirror(site, dir);
  CO_TRY(ledger);
  auto member = co_await load<Membership>(*ledger);
  CO_TRY(member);
  if (member->role == Role::kSource) {
    std::cout << quotedName(dir.path) << " is a source already\n";
    co_return co_await unprotect(*ledger);
  }
  if (member->role == Role::kTarget && !asIs) CO_TRY(transfer::checkSnapshotRight(site, dir.path));
  CO_TRY(co_await checkMayUnprotect(site, dir));
  CO_TRY(co_await ledger->set(kFenceNote, "1"));
  // The rounds that a relay sends hold other bytes, so a slow one does not delay the failover.
  co_return co_await afterRound(site, dir, std::bind_front(becomeSource, asIs), ledger->ownByte());
}

Task<Result<void>> becomeTarget(Ledger& ledger) {
  auto member = co_await load<Membership>(ledger);
  CO_TRY(member);
  if (member->role == Role::kNone) {
    auto all = co_await snapshotsOf(ledger);
    CO_TRY(all);
    if (all->empty())
      co_return fail(Errc::kNotFound, quotedName(ledger.dir.path) +
                                          " belongs to no mirror, and has no snapshot that could "
                                          "be a base; let the source make a new directory");
  }
  auto guarded = co_await setReadOnly(ledger.site.mds, ledger.dir.ino);
  if (!failedWith(guarded, Errc::kNotSupported) && !failedWith(guarded, Errc::kPermission))
    CO_TRY(guarded);
  if (member->role == Role::kNone || member->role == Role::kSource) {
    CO_TRY(co_await clearRounds(ledger));
    CO_TRY(co_await store(ledger, Membership{Role::kDemoted, member->id}));
  }
  if (member->role == Role::kTarget)
    CO_TRY(co_await withRoutes(ledger, std::bind_front(forgetPromotions, std::ref(ledger))));
  CO_TRY(co_await ledger.set(kFenceNote, ""));
  std::cout << quotedName(ledger.dir.path) << " is now a target"
            << (guarded ? ", and read-only\n" : "; let no program write to it\n");
  co_return {};
}

Task<Result<void>> demoteAt(Site& site, Directory dir) {
  if (dir.ino != kRootInode) co_return co_await afterRound(site, dir, becomeTarget);
  co_return fail(Errc::kInvalid, quotedName(dir.path) + " " + kRootIsNoTarget);
}

Task<Result<void>> resyncAt(Site& site, Directory dir) {
  auto ledger = co_await openMirror(site, dir);
  CO_TRY(ledger);
  auto member = co_await load<Membership>(*ledger);
  CO_TRY(member);
  if (member->role == Role::kSource)
    co_return fail(Errc::kInvalid,
                   quotedName(dir.path) +
                       " is a source; run this command on the target, or see: cairn mirror demote");
  CO_TRY(co_await ledger->set(kResyncNote, "1"));
  std::cout << "the next round undoes the changes of " << quotedName(dir.path)
            << ", and keeps them in a snapshot\n";
  co_return {};
}

Task<Result<void>> forget(Ledger& ledger) {
  auto unfinished = co_await ledger.get(Ledger::kUnfinished);
  CO_TRY(unfinished);
  auto member = co_await load<Membership>(ledger);
  CO_TRY(member);
  if (!unfinished->empty() && member->role != Role::kDemoted)
    co_return fail(Errc::kBusy,
                   quotedName(ledger.dir.path) +
                       " holds an interrupted round; first undo it with: cairn mirror promote");
  if (member->role != Role::kSource) {
    CO_TRY(co_await checkWhole(ledger));
    CO_TRY(co_await unprotect(ledger));
  }
  CO_TRY(co_await transfer::discardSpool(ledger));
  CO_TRY(co_await clearRoute(ledger));
  CO_TRY(co_await clearNotes(ledger, {Settings::kNote, kResyncNote, Membership::kNote, kFenceNote,
                                      kViaNote, kRelayNote, kOutdatedNote, kBaseNote}));
  std::cout << quotedName(ledger.dir.path)
            << " has left its mirror; its files and snapshots stay\n";
  co_return {};
}

Task<Result<void>> forgetRoute(Ledger& ledger, std::string name, Routes& routes) {
  const Route* route = routes.find(name);
  if (!route) co_return noSuchRoute(ledger.dir, name);
  Settings rest = routes.stored;
  std::erase(rest.names, name);
  std::erase(rest.relayed, name);
  if (name == kDefaultTarget)
    rest = {
        .host = "", .path = "", .names = rest.names, .holds = rest.holds, .relayed = rest.relayed};
  CO_TRY(co_await store(ledger, rest));
  Ledger notes = route->notes;
  if (name == kDefaultTarget && routes.receives())  // its Progress is that of the received rounds
    CO_TRY(co_await notes.set(Delivered::kNote, ""));
  else
    CO_TRY(co_await clearRoute(notes));
  std::cout << quotedName(ledger.dir.path) << " no longer sends to "
            << quotedName(route->settings.target())
            << "; to make that copy writable, run there: cairn mirror rm\n";
  co_return {};
}

Task<Result<void>> removeAt(std::optional<std::string> name, Site& site, Directory dir) {
  auto ledger = co_await openMirror(site, dir);
  CO_TRY(ledger);
  if (!name) co_return co_await afterRound(site, dir, forget);
  auto routes = co_await loadRoutes(*ledger);
  CO_TRY(routes);
  const Route* route = routes->find(*name);
  if (!route) co_return noSuchRoute(dir, *name);
  const auto work = [&](Ledger& held) {
    return withRoutes(held, std::bind_front(forgetRoute, std::ref(held), *name));
  };
  co_return co_await afterRound(site, dir, work, route->notes.ownByte());
}

}  // namespace

Task<Result<void>> promote(Env& env, UringReactor&, const Arguments& args) {
  return withDirectory(env, args.dir, std::bind_front(promoteAt, args.asIs));
}

Task<Result<void>> demote(Env& env, UringReactor&, const Arguments& args) {
  return withDirectory(env, args.dir, demoteAt);
}

Task<Result<void>> allowResync(Env& env, UringReactor&, const Arguments& args) {
  return withDirectory(env, args.dir, resyncAt);
}

Task<Result<void>> removeMirror(Env& env, UringReactor&, const Arguments& args) {
  return withDirectory(env, args.dir, std::bind_front(removeAt, args.name));
}

}  // namespace cairn::tools::mirror
