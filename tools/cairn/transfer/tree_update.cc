#include "tools/cairn/transfer/tree_update.h"

#include <xxhash.h>

#include <iostream>

#include "client/views/state_directory.h"
#include "common/base/codec.h"
#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/transfer/applier.h"
#include "tools/cairn/transfer/dir_settings.h"
#include "tools/cairn/transfer/live_attributes.h"
#include "tools/cairn/transfer/spool.h"
#include "tools/cairn/transfer/tree_changes.h"

namespace cairn::tools::transfer {

namespace {

// The names that were added or changed since a snapshot. A removal counts as a changed directory.
using Drift = std::vector<EntryPair>;

// The drift, and the names of which only the ctime has changed.
using Touched = std::vector<EntryPair>;

Task<Result<Touched>> touchedSince(Site& site, const Snapshot& since, InodeId state) {
  auto pairs = co_await copiedEntries(site.mds, since.top, state);
  if (pairs) std::erase_if(*pairs, [](const EntryPair& p) { return !p.after || !p.touched(); });
  co_return pairs;
}

Drift driftIn(Touched pairs) {
  std::erase_if(pairs, [](const EntryPair& p) { return !p.differs && !p.flagsDiffer(); });
  return pairs;
}

Task<Result<Drift>> driftOf(Site& site, const Snapshot& since, InodeId state) {
  auto touched = co_await touchedSince(site, since, state);
  CO_TRY(touched);
  co_return driftIn(std::move(*touched));
}

Protection newFlagsOf(const EntryPair& pair) {
  return pair.before ? flagsBeyond(pair.after->protection, pair.before->protection) : Protection();
}

// True if the entry has lost a flag, and has no other change.
bool isOnlyLifted(const EntryPair& pair) {
  return !pair.differs && !newFlagsOf(pair).any() &&
         flagsBeyond(pair.before->protection, pair.after->protection).any();
}

// A rollback restores a removed file as a new inode, so its result still differs from the snapshot.
// The digest tells that drift from later changes.
std::string digestOf(const Snapshot& since, const Drift& drift) {
  uint64_t sum = 0;
  for (const EntryPair& pair : drift) {
    const std::string bytes =
        codec::Encoder().varint(liveOf(pair.after->ino).value).delta(pair.after->ctimeNs, 0).take();
    sum += XXH3_64bits(bytes.data(), bytes.size());
  }
  return codec::Encoder().varint(since.number).fixed64(sum).take();
}

Task<Result<bool>> isUnchanged(Ledger& ledger, const Snapshot& since, const Drift& drift) {
  auto restored = co_await ledger.get(Ledger::kRestored);
  CO_TRY(restored);
  co_return drift.empty() || *restored == digestOf(since, drift);
}

Task<Result<Change>> changeIn(Ledger& ledger, const Snapshot& since, Drift drift) {
  auto unchanged = co_await isUnchanged(ledger, since, drift);
  CO_TRY(unchanged);
  if (*unchanged) co_return Change();
  Change change{drift.back().after->path};
  if (std::erase_if(drift, isOnlyLifted) != 0) {
    unchanged = co_await isUnchanged(ledger, since, drift);
    CO_TRY(unchanged);
    change.onlyLifted = *unchanged;
  }
  for (const EntryPair& pair : drift) {
    change.path = pair.after->path;
    if (auto allowed = newFlagsOf(pair).allowsChanging(); !allowed)
      change.noNewFlag =
          fail(Errc::kPermission, quotedName(ledger.dir.path + "/" + change.path) +
                                      " got a flag after the snapshot " + quotedName(since.name) +
                                      ": " + allowed.error().message);
  }
  co_return change;
}

// True if another program has written a file that waits for its steps, or gets none.
bool isWritten(const DiffEntry& now, const Applied& applied) {
  const auto known = applied.unwritten.find(liveOf(now.ino));
  return known != applied.unwritten.end() && WriteMarks::of(now).writtenSince(known->second);
}

// True if the entry has a new name that no step has given to it. kFinish hides the rename's ctime.
bool isMisplaced(const EntryPair& pair, const Applied& applied) {
  if (pair.before && pair.before->place == pair.after->place) return false;
  const auto given = applied.placed.find(pair.after->place);
  return given == applied.placed.end() || given->second != liveOf(pair.after->ino);
}

// Fails if `state` differs from `since` by a change that the steps did not make.
Task<Result<void>> checkResult(Ledger& ledger, const Snapshot& since, InodeId state,
                               const Applied& applied) {
  auto drift = co_await driftOf(ledger.site, since, state);
  CO_TRY(drift);
  for (const EntryPair& pair : *drift) {
    const InodeId ino = liveOf(pair.after->ino);
    const auto wanted = applied.finished.find(ino);
    const auto ctime = applied.ctimesNs.find(ino);
    const bool explained = wanted == applied.finished.end()
                               ? isOnlyLifted(pair) && applied.flags.contains(ino)
                               : wanted->second == statOf(*pair.after);
    if (!explained || isMisplaced(pair, applied) || isWritten(*pair.after, applied) ||
        flagsIn(applied.flags, ino).flags != pair.after->protection.flags ||
        (ctime != applied.ctimesNs.end() && ctime->second != pair.after->ctimeNs))
      co_return fail(Errc::kBusy,
                     quotedName(ledger.dir.path + "/" + pair.after->path) +
                         " was changed by another program meanwhile; stop that program");
  }
  co_return {};
}

// True if the steps explain why `pair` has drifted, although they were not all applied.
bool isOwnChange(const EntryPair& pair, const Applied& applied) {
  const DiffEntry& now = *pair.after;
  if (isWritten(now, applied)) return false;
  if (applied.ctimesNs.contains(now.ino)) return applied.ctimesNs.at(now.ino) == now.ctimeNs;
  // The entries of a directory are judged one by one.
  if (applied.begun.contains(now.ino) || S_ISDIR(now.mode) || isOnlyLifted(pair)) return true;
  if (applied.finished.contains(now.ino)) return applied.finished.at(now.ino) == statOf(now);
  return pair.before && pair.before->place != now.place && statOf(*pair.before) == statOf(now);
}

// True if each further attempt stops in the same way, until an administrator acts.
bool persists(const Error& error) {
  return error.outOfSpace() || error.code == Errc::kCrossDevice;
}

// Call when steps have stopped halfway; `start` shows the directory before them. Returns the digest
// of the drift from `base`, or an empty string if another program has changed the directory too.
Task<Result<std::string>> digestOfOwnChanges(Ledger& ledger, const Snapshot& base,
                                             const Snapshot& start, const Applied& applied) {
  // This comes first, so that a change between the two comparisons is not in the digest.
  auto drift = co_await driftOf(ledger.site, base, ledger.dir.ino);
  CO_TRY(drift);
  const std::string digest = digestOf(base, *drift);
  if (start.number != base.number) drift = co_await driftOf(ledger.site, start, ledger.dir.ino);
  CO_TRY(drift);
  for (const EntryPair& pair : *drift) {
    if (!isOwnChange(pair, applied)) co_return "";
    // Only kFinish and the closing of a view change attributes.
    if (pair.before && !applied.ctimesNs.contains(pair.after->ino) &&
        !client::views::isClosedState(pair.after->mode))
      CO_TRY(co_await checkSameAttributes(ledger.site, pair.before->ino, pair.after->ino));
  }
  co_return digest;
}

// Call when a receive has stopped with an error that persists. If the directory has only the
// receive's own changes, the next rollback need not keep them. Otherwise each new attempt would add
// a snapshot.
Task<void> notePartial(Ledger& ledger, const Snapshot& base, const Applied& applied) {
  auto digest = co_await digestOfOwnChanges(ledger, base, base, applied);
  if (digest && !digest->empty()) (void)co_await ledger.set(Ledger::kPartial, *digest);
}

// Removes the snapshot `kept` if it holds exactly the state whose digest is in `note`. Returns true
// if it did.
Task<Result<bool>> dropIfPartial(Ledger& ledger, const Snapshot& base, const Snapshot& kept,
                                 std::string note) {
  auto partial = co_await ledger.get(note);
  CO_TRY(partial);
  if (partial->empty()) co_return false;
  auto drift = co_await driftOf(ledger.site, base, kept.top);
  CO_TRY(drift);
  const bool drops = *partial == digestOf(base, *drift);
  if (drops) {
    CO_TRY(co_await dropSnapshot(ledger.site, ledger.dir.ino, kept.name));
    std::cerr << "cairn: that snapshot held only the failed "
              << (note == Ledger::kPartial ? "receive" : "rollback")
              << ", so it is removed again\n";
  }
  CO_TRY(co_await ledger.set(note, ""));
  co_return drops;
}

// Like dropIfPartial(), for the state that an earlier attempt at this rollback has left. `kept`
// stays if the snapshot with the changes of other programs has been removed since.
Task<Result<bool>> dropIfRepeated(Ledger& ledger, const Snapshot& base, const Snapshot& kept) {
  auto saved = co_await ledger.get(Ledger::kSavedIn);
  CO_TRY(saved);
  if (saved->empty()) co_return false;
  auto earlier = co_await findSnapshot(ledger.site, ledger.dir, *saved);
  if (earlier && earlier->number != kept.number)
    co_return co_await dropIfPartial(ledger, base, kept, Ledger::kPartialRollback);
  CO_TRY(co_await ledger.set(Ledger::kPartialRollback, ""));
  co_return false;
}

// Like notePartial(), for a rollback that has stopped. If `kept` stays, it has all changes of other
// programs, so the next automatic attempt need not save them again.
Task<void> notePartialUndo(Ledger& ledger, const Snapshot& base, const Snapshot& kept,
                           const Applied& applied, Rollback kind) {
  auto digest = co_await digestOfOwnChanges(ledger, base, kept, applied);
  if (!digest || digest->empty()) co_return;
  if ((co_await dropIfPartial(ledger, base, kept, Ledger::kPartial)).value_or(false)) {
    (void)co_await ledger.set(Ledger::kPartial, *digest);
  } else if (kind == Rollback::kAutomatic) {
    auto dropped = co_await dropIfRepeated(ledger, base, kept);
    if (!dropped) co_return;
    if (!*dropped)
      if (auto noted = co_await ledger.set(Ledger::kSavedIn, kept.name); !noted) co_return;
    (void)co_await ledger.set(Ledger::kPartialRollback, *digest);
  }
}

// The root holds the ledgers, the stored streams and the list of views.
Result<void> checkNotRoot(const Directory& dir) {
  if (dir.ino != kRootInode) return {};
  return fail(
      Errc::kInvalid,
      quotedName(dir.path) + " holds the filesystem's own files; name a directory below the root");
}

Error halfDone(const Directory& dir, Error error) {
  error.message += ". " + quotedName(dir.path) + " is partly changed until the command is repeated";
  return error;
}

Task<Result<Snapshot>> keepPresent(Ledger& ledger) {
  Site& site = ledger.site;
  const Directory& dir = ledger.dir;
  auto unfinished = co_await ledger.get(Ledger::kUnfinished);
  CO_TRY(unfinished);
  // An interrupted receive may have filled the pool, and only its rollback frees that space.
  const IfFull ifFull = unfinished->empty() ? IfFull::kRefuse : IfFull::kTake;
  const std::string name = kKeptPrefix + timeText(site.env.reactor.wallNow());
  auto kept = co_await takeSnapshot(site, dir, name, ifFull);
  for (int n = 2; failedWith(kept, Errc::kExists); ++n)
    kept = co_await takeSnapshot(site, dir, name + "-" + std::to_string(n), ifFull);
  CO_TRY(kept);
  std::cerr << "cairn: the present state of " << quotedName(dir.path) << " is kept as the snapshot "
            << kept->name << "\n";
  co_return kept;
}

// Returns the top of the snapshot that the first attempt at this rollback has kept, or 0 if
// `present` is that snapshot. `repeated`: the last rollback had the same goal, and was interrupted.
Task<Result<InodeId>> noteAttempt(Ledger& ledger, const Snapshot& present, bool repeated) {
  auto first = co_await ledger.get(Ledger::kBeforeRollback);
  CO_TRY(first);
  if (repeated && !first->empty()) co_return InodeId(std::strtoull(first->c_str(), nullptr, 10));
  CO_TRY(co_await ledger.set(Ledger::kBeforeRollback, std::to_string(present.top.value)));
  co_return InodeId{};
}

// Returns how the result differs from `snapshot`.
Task<Result<Touched>> restoreTree(Ledger& ledger, const Snapshot& snapshot, Rollback kind) {
  Site& site = ledger.site;
  auto own = co_await ledger.notedFlags(snapshot.number);
  CO_TRY(own);
  FlagRules rules{.own = std::move(*own),
                  .note = std::bind_front(&Ledger::noteFlags, &ledger, snapshot.number)};
  auto earlierNote = co_await ledger.get(kRollingBackNote);
  CO_TRY(earlierNote);
  auto tree = co_await site.fs.statfs(ledger.dir.ino);
  CO_TRY(tree);
  const uint64_t earlierPin = co_await ledger.pinSnapshot(snapshot.number);
  auto present = co_await keepPresent(ledger);
  if (!present) co_await ledger.pinSnapshot(earlierPin);
  CO_TRY(present);
  // The note makes snapshot schedules wait. A writable tree gets none, because work can go on there
  // after an interruption.
  if (tree->readOnly)
    CO_TRY(co_await ledger.set(kRollingBackNote, std::to_string(snapshot.number)));
  auto interrupted = co_await noteAttempt(ledger, *present, earlierPin == snapshot.number);
  CO_TRY(interrupted);
  Applied applied;
  SettingsRestorer settings(site, ledger.dir, present->top, *interrupted);
  auto done = co_await applySteps(
      site, ledger.dir, treeChanges(site, present->top, snapshot.top, Reach::kSameCluster), applied,
      std::move(rules), present->top, &settings);
  if (done) done = co_await settings.finish();
  if (!done && !applied.began) {
    (void)co_await ledger.set(kRollingBackNote, *earlierNote);
    co_await ledger.pinSnapshot(earlierPin);
    if (co_await dropSnapshot(site, ledger.dir.ino, present->name))
      std::cerr << "cairn: nothing was rolled back, so that snapshot is removed again\n";
    co_return fail(done.error());
  }
  if (!done && persists(done.error()))
    co_await notePartialUndo(ledger, snapshot, *present, applied, kind);
  if (!done) co_return fail(halfDone(ledger.dir, done.error()));
  auto touched = co_await touchedSince(site, snapshot, ledger.dir.ino);
  CO_TRY(touched);
  settings.report(ledger.dir, *touched);
  done = co_await checkResult(ledger, *present, ledger.dir.ino, applied);
  if (!done) co_return fail(halfDone(ledger.dir, done.error()));
  CO_TRY(co_await ledger.set(Ledger::kRestored, digestOf(snapshot, driftIn(*touched))));
  CO_TRY(co_await ledger.markFinished());
  auto dropped = co_await dropIfPartial(ledger, snapshot, *present, Ledger::kPartial);
  CO_TRY(dropped);
  if (!*dropped && kind == Rollback::kAutomatic)
    CO_TRY(co_await dropIfRepeated(ledger, snapshot, *present));
  co_return touched;
}

// Fails if the directory has changed since `base`, but rolls an interrupted receive back. Returns
// the differences that a receive accepts: those that a rollback has left, and lifted flags.
Task<Result<Touched>> startFrom(Ledger& ledger, const Snapshot& base) {
  auto touched = co_await touchedSince(ledger.site, base, ledger.dir.ino);
  CO_TRY(touched);
  auto change = co_await changeIn(ledger, base, driftIn(*touched));
  CO_TRY(change);
  if (change->path.empty()) co_return touched;
  auto unfinished = co_await ledger.get(Ledger::kUnfinished);
  CO_TRY(unfinished);
  const std::string dir = quotedName(ledger.dir.path), name = quotedName(base.name);
  if (*unfinished != std::to_string(base.number)) {
    if (change->allowsReceive()) co_return touched;
    CO_TRY(change->noNewFlag);
    co_return fail(Errc::kBusy, dir + " has changed since the stream's base " + name + " (at " +
                                    quotedName(change->path) +
                                    "); send --since its newest snapshot, or undo the changes "
                                    "with: cairn snapshot rollback " +
                                    dir + " " + name);
  }
  std::cerr << "cairn: an earlier receive was interrupted; rolling back to " << name << "\n";
  co_return co_await restoreTree(ledger, base, Rollback::kAutomatic);
}

Task<Result<void>> savedSteps(const Spool& spool, StreamInput& input, StepSink sink) {
  for (const auto& [node, stat] : spool.results)
    CO_TRY(co_await sink({.kind = Step::kExpect, .node = node, .stat = stat}));
  co_return co_await input.drain(std::move(sink));
}

Task<Result<void>> applySaved(Ledger& ledger, const Snapshot& base, const Spool& spool) {
  Site& site = ledger.site;
  StreamInput input(site, spool.file);
  CO_TRY(co_await input.start());
  auto touched = co_await startFrom(ledger, base);
  CO_TRY(touched);
  auto restored = co_await ledger.get(Ledger::kRestored);
  CO_TRY(restored);
  const bool rolledBack = codec::Decoder(*restored).varint() == base.number;
  Applied applied;
  FlagRules rules{.liftsBase = true,
                  .note = std::bind_front(&Ledger::noteFlags, &ledger, base.number)};
  for (const EntryPair& pair : *touched) {
    if (pair.differs) {
      applied.finished[pair.after->ino] = statOf(*pair.after);
      applied.placed[pair.after->place] = pair.after->ino;
    }
    if (S_ISREG(pair.after->mode)) applied.unwritten[pair.after->ino] = WriteMarks::of(*pair.after);
    const Protection flags = (isOnlyLifted(pair) ? pair.before : pair.after)->protection;
    if (!flags.any()) continue;
    applied.flags[pair.after->ino] = flags;
    // A rollback touches a protected inode only after its flags were lifted.
    if (rolledBack || isOnlyLifted(pair)) rules.released[pair.after->ino] = flags;
  }
  // If this receive is interrupted, its rollback writes all touched inodes again.
  CO_TRY(co_await rules.note(applied.flags));
  CO_TRY(co_await ledger.set(Ledger::kUnfinished, std::to_string(base.number)));
  auto done = co_await applySteps(site, ledger.dir,
                                  std::bind_front(savedSteps, std::cref(spool), std::ref(input)),
                                  applied, rules, base.top);
  if (!done && !applied.began) {
    CO_TRY(co_await ledger.markFinished());
    co_return done;
  }
  if (!done && persists(done.error())) co_await notePartial(ledger, base, applied);
  if (done) done = co_await checkResult(ledger, base, ledger.dir.ino, applied);
  if (!done) co_return fail(halfDone(ledger.dir, done.error()));
  auto taken = co_await ledger.takeReceived(input.snapshot);
  if (!taken && taken.error().outOfSpace()) co_await notePartial(ledger, base, applied);
  CO_TRY(taken);
  // A change may have come between the first check and the snapshot.
  done = co_await checkResult(ledger, base, taken->top, applied);
  if (!failedWith(done, Errc::kBusy)) co_return done;
  CO_TRY(co_await dropSnapshot(site, ledger.dir.ino, taken->name));
  CO_TRY(co_await rules.note(applied.flags));
  CO_TRY(co_await ledger.set(Ledger::kUnfinished, std::to_string(base.number)));
  co_return fail(halfDone(ledger.dir, done.error()));
}

}  // namespace

Task<Result<Change>> findChange(Ledger& ledger, Snapshot snapshot) {
  auto touched = co_await touchedSince(ledger.site, snapshot, ledger.dir.ino);
  CO_TRY(touched);
  const bool seals = std::ranges::any_of(*touched, [](const EntryPair& p) {
    return p.before && p.after->writeOnce &&
           p.before->protection.flags != p.after->protection.flags;
  });
  auto change = co_await changeIn(ledger, snapshot, driftIn(std::move(*touched)));
  if (change) change->seals = seals;
  co_return change;
}

Task<Result<void>> restoreFlags(Ledger& ledger, Snapshot snapshot) {
  auto drift = co_await driftOf(ledger.site, snapshot, ledger.dir.ino);
  CO_TRY(drift);
  for (const EntryPair& pair : *drift) {
    if (!isOnlyLifted(pair)) continue;
    auto set = co_await setFlags(ledger.site, pair.after->ino, pair.before->protection);
    if (!set) co_return fail(errorAt(ledger.dir.path + "/" + pair.after->path, set.error()));
  }
  co_return {};
}

Task<Result<void>> undoUnfinished(Ledger& ledger, Snapshot base) {
  CO_TRY(co_await startFrom(ledger, base));
  co_return co_await ledger.markFinished();
}

Task<Result<void>> rollBackTree(Ledger& ledger, Snapshot snapshot, Rollback kind) {
  CO_TRY(checkNotRoot(ledger.dir));
  auto drift = co_await driftOf(ledger.site, snapshot, ledger.dir.ino);
  CO_TRY(drift);
  auto unchanged = co_await isUnchanged(ledger, snapshot, *drift);
  CO_TRY(unchanged);
  if (*unchanged) co_return co_await ledger.markFinished();
  // The former files cannot move back into the realm, and its keys are not meant to see them.
  for (const EntryPair& pair : *drift)
    if (pair.after->isRealmTop && pair.before && !pair.before->isRealmTop && pair.before->size != 0)
      co_return fail(Errc::kBusy, quotedName(ledger.dir.path + "/" + pair.after->path) +
                                      " got a confined key after this snapshot, so its earlier "
                                      "files cannot return in place; use: cairn snapshot clone");
  CO_TRY(co_await restoreTree(ledger, snapshot, kind));
  co_return {};
}

Task<Result<void>> updateTree(Ledger& ledger, Snapshot base, StreamInput& input) {
  CO_TRY(checkNotRoot(ledger.dir));
  CO_TRY(co_await startFrom(ledger, base));  // a refusal should come before a long transfer
  co_return co_await withSpooled(ledger, input,
                                 std::bind_front(applySaved, std::ref(ledger), std::cref(base)));
}

}  // namespace cairn::tools::transfer
