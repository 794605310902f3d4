#include "tools/cairn/mirror/commands.h"

#include <iostream>

#include "common/base/text.h"
#include "tools/cairn/mirror/side.h"
#include "tools/cairn/read_only.h"
#include "tools/cairn/transfer/spool.h"
#include "tools/cairn/transfer/tree_update.h"

namespace cairn::tools::mirror {

namespace {

Task<Result<void>> afterRound(Site& site, Directory dir, Ledger::Work work) {
  bool began = false;
  auto done = co_await Ledger::hold(site, dir, [&](Ledger& ledger) {
    began = true;
    return work(ledger);
  });
  if (began || !failedWith(done, Errc::kBusy)) co_return done;
  std::cerr << "cairn: waiting for the end of a round\n";
  co_return co_await Ledger::hold(site, dir, work, 1h);
}

Task<Result<void>> clearNotes(Ledger& ledger, std::vector<const char*> notes) {
  for (const char* note : notes) CO_TRY(co_await ledger.set(note, ""));
  co_return {};
}

Task<Result<void>> storeSettings(const Arguments& args, Ledger& ledger) {
  auto s = co_await load<Settings>(ledger);
  CO_TRY(s);
  if (!args.path.empty() && (args.host != s->host || args.path != s->path)) {
    CO_TRY(co_await ledger.set(Progress::kNote, ""));  // it describes the old target
    s->host = args.host;
    s->path = args.path;
  }
  s->every = args.every.value_or(s->every);
  s->timeout = args.timeout.value_or(s->timeout);
  s->keep = args.keep.value_or(s->keep);
  s->rateBytesPerSec = args.rateBytesPerSec.value_or(s->rateBytesPerSec);
  co_return co_await store(ledger, *s);
}

Task<Result<void>> createSource(const Arguments& args, Ledger& ledger) {
  auto member = co_await load<Membership>(ledger);
  CO_TRY(member);
  CO_TRY(co_await storeSettings(args, ledger));
  if (member->role != Role::kNone) co_return {};  // another command was first
  CO_TRY(co_await store(ledger, Membership{Role::kSource, randomId(ledger.site)}));
  std::cout << "the mirror is set up; start it with: cairn mirror run " << quotedName(args.dir)
            << " " << quotedName(Settings{args.host, args.path}.target()) << "\n";
  co_return {};
}

Task<Result<void>> setAt(const Arguments& args, Site& site, Directory dir) {
  auto member = co_await membershipOf(site, dir);
  CO_TRY(member);
  if (member->role == Role::kNone && !args.path.empty())
    co_return co_await Ledger::hold(site, dir, std::bind_front(createSource, std::cref(args)));
  auto ledger = co_await openMirror(site, dir);
  CO_TRY(ledger);
  if (member->role == Role::kSource) co_return co_await storeSettings(args, *ledger);
  co_return fail(Errc::kInvalid, quotedName(dir.path) +
                                     " is the target of a mirror; change the settings on the "
                                     "source, or see: cairn mirror promote");
}

// Returns the name of the snapshot that the directory now equals.
Task<Result<std::string>> restoreLastComplete(Ledger& ledger, std::string mirrorId) {
  auto unfinished = co_await ledger.get(Ledger::kUnfinished);
  CO_TRY(unfinished);
  auto all = co_await snapshotsOf(ledger);
  CO_TRY(all);
  const Snapshot* newest = nullptr;
  for (const Snapshot& s : *all) {
    if (isOwnSnapshot(mirrorId, s.name)) newest = &s;
    if (std::to_string(s.number) != *unfinished) continue;
    CO_TRY(co_await transfer::undoUnfinished(ledger, s));
    co_return s.name;
  }
  if (newest == nullptr)
    co_return fail(Errc::kNotFound, quotedName(ledger.dir.path) + " has no snapshot of its mirror");
  CO_TRY(co_await transfer::rollBackTree(ledger, *newest));
  co_return newest->name;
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

Task<Result<void>> becomeSource(bool asIs, Ledger& ledger) {
  auto member = co_await load<Membership>(ledger);
  CO_TRY(member);
  CO_TRY(co_await transfer::discardSpool(ledger));
  std::string state = "its files are unchanged";
  if (member->role == Role::kTarget && !asIs) {
    auto name = co_await restoreLastComplete(ledger, member->id);
    if (!name)
      name.error().message +=
          ". The directory accepts no more rounds. Repeat the command, or add --as-is to keep the "
          "files as they are";
    CO_TRY(name);
    state = "it equals the snapshot " + quotedName(*name);
  }
  if (member->id.empty()) member->id = randomId(ledger.site);
  CO_TRY(co_await ledger.markFinished());
  CO_TRY(co_await clearNotes(ledger, {kResyncNote, Progress::kNote}));
  CO_TRY(co_await store(ledger, Membership{Role::kSource, member->id}));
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
  co_return co_await afterRound(site, dir, std::bind_front(becomeSource, asIs));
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
    CO_TRY(
        co_await clearNotes(ledger, {kResyncNote, kSendingNote, kCoverageNote, Progress::kNote}));
    CO_TRY(co_await store(ledger, Membership{Role::kDemoted, member->id}));
  }
  CO_TRY(co_await ledger.set(kFenceNote, ""));
  std::cout << quotedName(ledger.dir.path) << " is now a target"
            << (guarded ? ", and read-only\n" : "; let no program write to it\n");
  co_return {};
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
  if (!unfinished->empty())
    co_return fail(Errc::kBusy,
                   quotedName(ledger.dir.path) +
                       " holds an interrupted round; first undo it with: cairn mirror promote");
  auto member = co_await load<Membership>(ledger);
  CO_TRY(member);
  if (member->role != Role::kSource) CO_TRY(co_await unprotect(ledger));
  CO_TRY(co_await transfer::discardSpool(ledger));
  CO_TRY(co_await clearNotes(ledger, {Settings::kNote, Progress::kNote, kSendingNote, kCoverageNote,
                                      kResyncNote, Membership::kNote, kFenceNote}));
  std::cout << quotedName(ledger.dir.path)
            << " has left its mirror; its files and snapshots stay\n";
  co_return {};
}

Task<Result<void>> removeAt(Site& site, Directory dir) {
  CO_TRY(co_await openMirror(site, dir));
  co_return co_await afterRound(site, dir, forget);
}

}  // namespace

Task<Result<void>> setMirror(Env& env, UringReactor&, const Arguments& args) {
  return withDirectory(env, args.dir, std::bind_front(setAt, std::cref(args)));
}

Task<Result<void>> promote(Env& env, UringReactor&, const Arguments& args) {
  return withDirectory(env, args.dir, std::bind_front(promoteAt, args.asIs));
}

Task<Result<void>> demote(Env& env, UringReactor&, const Arguments& args) {
  return withDirectory(
      env, args.dir, [](Site& site, Directory dir) { return afterRound(site, dir, becomeTarget); });
}

Task<Result<void>> allowResync(Env& env, UringReactor&, const Arguments& args) {
  return withDirectory(env, args.dir, resyncAt);
}

Task<Result<void>> removeMirror(Env& env, UringReactor&, const Arguments& args) {
  return withDirectory(env, args.dir, removeAt);
}

}  // namespace cairn::tools::mirror
