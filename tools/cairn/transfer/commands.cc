#include "tools/cairn/transfer/commands.h"

#include <unistd.h>

#include <algorithm>
#include <iostream>
#include <ranges>

#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/output.h"
#include "tools/cairn/snapshot_list.h"
#include "tools/cairn/transfer/applier.h"
#include "tools/cairn/transfer/checkpoints.h"
#include "tools/cairn/transfer/spool.h"
#include "tools/cairn/transfer/tree_changes.h"
#include "tools/cairn/transfer/tree_update.h"

namespace cairn::tools::transfer {

namespace {

// Finds a snapshot, and keeps schedules and mirrors from removing it while this command runs.
Task<Result<Snapshot>> findAndUse(Site& site, Directory dir, std::string name) {
  auto snapshot = co_await findSnapshot(site, dir, name);
  CO_TRY(snapshot);
  auto used = co_await useSnapshot(site, snapshot->top);
  if (!used) co_return fail(errorAt(dir.path + "/.snap/" + name, used.error()));
  co_return snapshot;
}

// Returns an empty string for a full stream.
std::string baseNameIn(const Request& request) {
  return request.since.value_or(request.resume ? request.resume->base : "");
}

// Names a snapshot in the stream, and returns its top. Adds the id to `step`.
Task<Result<InodeId>> announce(Site& site, Directory dir, Step& step, StreamOutput& output) {
  auto snapshot = co_await findSnapshot(site, dir, step.name);
  CO_TRY(snapshot);
  auto id = co_await Ledger::identify(site, *snapshot);
  CO_TRY(id);
  step.data = *id;
  CO_TRY(co_await output.put(step));
  co_return snapshot->top;
}

// Finds the snapshot that a stream names. Errors: kNotFound; kExists if another one has its name.
Task<Result<Snapshot>> findAnnounced(Site& site, Directory dir, Step step) {
  auto snapshot = co_await findSnapshot(site, dir, step.name);
  CO_TRY(snapshot);
  auto id = co_await Ledger::identify(site, *snapshot);
  CO_TRY(id);
  if (*id == step.data) co_return snapshot;
  if (snapshot->inherited) co_return fail(Errc::kNotFound);
  co_return fail(Errc::kExists, "the snapshot " + quotedName(step.name) + " of " +
                                    quotedName(dir.path) +
                                    " is not the sender's snapshot of that name; use another "
                                    "snapshot, or send a full stream to a new directory");
}

// Compares a complete new tree, or its snapshot, with the attributes that the steps have set. Skips
// the entries that an interrupted receive has finished.
Task<Result<void>> checkNewTree(Site& site, Directory tree, Applied& applied) {
  auto pairs = co_await pairEntries(site.mds, {}, tree.ino);
  CO_TRY(pairs);
  std::set<InodeId> present{liveOf(tree.ino)};
  for (const EntryPair& pair : *pairs) {
    present.insert(liveOf(pair.after->ino));
    const auto wanted = applied.finished.find(liveOf(pair.after->ino));
    if (wanted == applied.finished.end() ? applied.resumed : wanted->second == statOf(*pair.after))
      continue;
    applied.altered = true;
    co_return fail(Errc::kBusy,
                   quotedName(tree.path + "/" + pair.after->path) +
                       ": another program has changed it in the partial copy; stop it");
  }
  // After a resume, a replacement looks like an entry that was finished before.
  applied.altered = !std::ranges::includes(present, applied.finished | std::views::keys);
  if (!applied.altered) co_return {};
  co_return fail(
      Errc::kBusy,
      quotedName(tree.path) + ": another program has replaced a file in the partial copy; stop it");
}

Task<Result<void>> takeFirst(Step sent, Applied& applied, Ledger& ledger) {
  auto taken = co_await ledger.takeReceived(sent);
  CO_TRY(taken);
  co_return co_await checkNewTree(ledger.site, {ledger.dir.path, taken->top}, applied);
}

Task<Result<void>> fillFromSnapshot(Site& site, InodeId top, Stage stage) {
  auto tree = co_await stage.startTree();
  CO_TRY(tree);
  auto attr = co_await site.fs.getattr(top);
  CO_TRY(attr);
  CO_TRY(co_await choosePool(site, tree->ino, attr->pool));
  Applied applied;
  CO_TRY(co_await applySteps(site, *tree, treeChanges(site, {}, top, Reach::kSameCluster), applied,
                             {.sets = false}));
  co_return co_await checkNewTree(site, *tree, applied);
}

Task<Result<void>> checkpointTree(Stage stage, StepSink applier, const ResumePoint& point) {
  for (const auto& [node, end] : point.open) CO_TRY(co_await applier({Step::kSync, node}));
  CO_TRY(co_await applier({Step::kSync, kTopNode}));
  co_return co_await stage.checkpoint(point.token());
}

Task<Result<void>> receiveTree(StreamInput& input, Stage stage) {
  CO_TRY(co_await fillFromStream(input, stage));
  co_return {};
}

// A full receive that is killed just after its rename leaves the top without its flags.
Task<Result<void>> completeTop(Site& site, client::Attr top, InodeId received) {
  auto wanted = co_await site.fs.getattr(received);
  CO_TRY(wanted);
  if (top.protection.any() || !wanted->protection.any()) co_return {};
  auto snapshots = co_await fetchSnapshots(site.mds, top.ino);
  CO_TRY(snapshots);
  if (snapshots->entries.size() != 1) co_return {};  // a later stream may have lifted them
  co_return co_await setFlags(site, top.ino, wanted->protection);
}

Task<Result<void>> receiveFull(Site& site, Destination to, StreamInput& input) {
  auto dir = co_await site.fs.lookup(to.parent, to.name);
  if (!dir) co_return co_await makeTree(site, to, std::bind_front(receiveTree, std::ref(input)));
  auto received = co_await findAnnounced(site, {to.path, dir->ino}, input.snapshot);
  if (!received)
    co_return fail(Errc::kExists, quotedName(to.path) +
                                      " exists already, and the stream is a full one; name a new "
                                      "directory, or send with --since");
  CO_TRY(co_await input.verify());
  CO_TRY(co_await completeTop(site, *dir, received->top));
  co_return co_await discardStage(site, to);
}

Task<Result<void>> receiveChanges(StreamInput& input, Ledger& ledger) {
  auto received = co_await findAnnounced(ledger.site, ledger.dir, input.snapshot);
  if (received) {
    CO_TRY(co_await input.verify());
    // A receiver that is killed just after its snapshot leaves the spool.
    auto token = co_await spoolToken(ledger);
    CO_TRY(token);
    const auto point = ResumePoint::parse(*token);
    if (point && point->snapshotId != input.snapshot.data) co_return {};
    co_return co_await discardSpool(ledger);
  }
  if (!failedWith(received, Errc::kNotFound)) CO_TRY(received);
  auto base = co_await findAnnounced(ledger.site, ledger.dir, *input.base);
  if (failedWith(base, Errc::kNotFound))
    co_return fail(Errc::kNotFound,
                   quotedName(ledger.dir.path) + " lacks the stream's base " +
                       quotedName(input.base->name) +
                       "; receive that snapshot first, or send --since one that both sides have");
  CO_TRY(base);
  co_return co_await updateTree(ledger, *base, input);
}

Task<Result<void>> receiveStream(Site& site, Destination to) {
  StreamInput input(site, standardInput(site.env.reactor));
  CO_TRY(co_await input.start());
  if (input.base) {
    auto dir = co_await site.fs.lookup(to.parent, to.name);
    if (failedWith(dir, Errc::kNotFound) || (dir && !S_ISDIR(dir->mode)))
      co_return fail(Errc::kNotFound,
                     "there is no directory " + quotedName(to.path) + " with the stream's base " +
                         quotedName(input.base->name) + "; send without --since first");
    CO_TRY(dir);
    CO_TRY(co_await Ledger::hold(site, {to.path, dir->ino},
                                 std::bind_front(receiveChanges, std::ref(input))));
  } else {
    CO_TRY(co_await receiveFull(site, to, input));
  }
  std::cout << shownName(to.path + "/.snap/" + input.snapshot.name) << "\n";
  co_return {};
}

// Returns an empty string if `to` has no interrupted receive.
Task<Result<std::string>> findToken(Site& site, Destination to) {
  auto dir = co_await site.fs.lookup(to.parent, to.name);
  if (failedWith(dir, Errc::kNotFound)) co_return co_await stageToken(site, to);
  CO_TRY(dir);
  auto ledger = co_await Ledger::open(site, {to.path, dir->ino});
  if (failedWith(ledger, Errc::kNotFound)) co_return "";
  CO_TRY(ledger);
  co_return co_await spoolToken(*ledger);
}

Task<Result<void>> printToken(Site& site, Destination to) {
  auto token = co_await findToken(site, to);
  CO_TRY(token);
  if (token->empty())
    std::cerr << "cairn: " << quotedName(to.path) << " has no receive to resume\n";
  else
    std::cout << printable(*token) << "\n";
  co_return {};
}

Task<Result<void>> abortUpdate(Ledger& ledger) {
  CO_TRY(co_await discardSpool(ledger));
  auto unfinished = co_await ledger.get(Ledger::kUnfinished);
  CO_TRY(unfinished);
  if (!unfinished->empty())
    std::cerr << "note: an interrupted receive may have left " << quotedName(ledger.dir.path)
              << " partly changed; the next receive undoes that, or use: cairn snapshot rollback\n";
  co_return {};
}

Task<Result<void>> abortReceive(Site& site, Destination to) {
  CO_TRY(co_await discardStage(site, to));
  auto dir = co_await site.fs.lookup(to.parent, to.name);
  if (failedWith(dir, Errc::kNotFound)) co_return co_await discardOrphanedSpools(site);
  CO_TRY(dir);
  co_return co_await Ledger::hold(site, {to.path, dir->ino}, abortUpdate);
}

// Writes a stream to standard output, and its progress to standard error.
struct SendMeter {
  Reactor& reactor;
  const bool shown;
  const bool inPlace = ::isatty(STDERR_FILENO) != 0;
  const ByteSink output = standardOutput(reactor);
  Coverage coverage = {};
  uint64_t sentBytes = 0;
  TimePoint lastShown = reactor.now();

  Task<Result<void>> put(std::string_view bytes) {
    CO_TRY(co_await output(bytes));
    sentBytes += bytes.size();
    if (reactor.now() - lastShown >= (inPlace ? 1s : 10s)) show(inPlace ? "\r" : "\n");
    co_return {};
  }

  void show(const char* end) {
    lastShown = reactor.now();
    if (shown && sentBytes != 0)
      std::cerr << (inPlace ? "\33[K" : "") + coverage.text() + ", " + formatBytes(sentBytes) +
                       " sent" + end;
  }
};

}  // namespace

Task<Result<Directory>> fillFromStream(StreamInput& input, Stage stage) {
  Site& site = stage.site;
  auto token = co_await stage.token();
  CO_TRY(token);
  CO_TRY(admitStream(input, *token, stage.dir.path));
  (void)co_await discardOrphanedSpools(site);  // it only makes room
  auto tree = co_await (input.resumed ? stage.resumeTree() : stage.startTree());
  CO_TRY(tree);
  Applied applied;
  applied.resumed = input.resumed.has_value();
  const StepSource steps = [&](StepSink applier) {
    return drainWithCheckpoints(site, input, applier,
                                std::bind_front(checkpointTree, stage, applier),
                                {.needsRoom = false});
  };
  auto done = co_await applySteps(site, *tree, steps, applied);
  if (done)
    done = co_await Ledger::hold(site, *tree,
                                 std::bind_front(takeFirst, input.snapshot, std::ref(applied)));
  // The checkpoint may hold the change, and a resumed stream would not undo it.
  if (applied.altered) (void)co_await stage.clear();
  CO_TRY(done);
  co_return tree;
}

Task<Result<void>> sendSnapshot(Site& site, const Request& request) {
  CO_TRY(co_await findAndUse(site, request.dir, request.name));
  const std::string base = baseNameIn(request);
  if (!base.empty()) CO_TRY(co_await findAndUse(site, request.dir, base));
  SendMeter meter{site.env.reactor, request.showsProgress};
  auto done =
      co_await writeStream(site, request, std::bind_front(&SendMeter::put, &meter), meter.coverage);
  if (done) done = co_await syncStandardOutput(site.env.reactor);
  meter.show("\n");
  co_return done;
}

Task<Result<void>> writeStream(Site& site, const Request& request, ByteSink sink,
                               Coverage& coverage) {
  Reactor& reactor = site.env.reactor;
  StreamOutput output(reactor, paced(reactor, request.rateBytesPerSec, std::move(sink)));
  const std::optional<ResumePoint>& resume = request.resume;
  Step snapshot{.kind = Step::kSnapshot, .name = request.name};
  auto after = co_await announce(site, request.dir, snapshot, output);
  CO_TRY(after);
  Step base{.kind = Step::kBase, .name = baseNameIn(request)};
  Result<InodeId> before;
  if (request.since || !base.name.empty())
    before = co_await announce(site, request.dir, base, output);
  CO_TRY(before);
  if (resume && !resume->sameSnapshots(ResumePoint::atStart(snapshot, base)))
    co_return fail(
        Errc::kStale,
        "the token belongs to another stream, that of a snapshot " + quotedName(resume->snapshot) +
            (resume->base.empty() ? "" : " since " + quotedName(resume->base)) +
            "; check the names, and if a snapshot was taken anew, send the whole stream again");
  if (resume) CO_TRY(co_await output.put({.kind = Step::kResume, .data = resume->token()}));
  const StepSource changes =
      treeChanges(site, *before, *after, Reach::kAnyCluster, resume, &coverage);
  CO_TRY(co_await changes(std::bind_front(&StreamOutput::put, &output)));
  co_return co_await output.put({.kind = Step::kEnd});
}

Task<Result<void>> receiveSnapshot(Site& site, const Request& request) {
  const Destination& to = request.to;
  if (request.printsToken) co_return co_await printToken(site, to);
  CO_TRY(checkSnapshotRight(site, to.path));
  if (request.aborts) co_return co_await abortReceive(site, to);
  auto done = co_await receiveStream(site, to);
  if (done) co_return {};
  const auto token = co_await findToken(site, to);
  if (const auto point = ResumePoint::parse(token.value_or("")))
    done.error().message +=
        ". The part received so far is kept. Discard it with `cairn snapshot receive --abort " +
        quotedName(to.path) + "`, or send only the rest: cairn snapshot send " +
        quotedName("DIR@" + point->snapshot) + " --resume " + *token;
  co_return done;
}

Task<Result<void>> cloneSnapshot(Site& site, const Request& request) {
  auto snapshot = co_await findAndUse(site, request.dir, request.name);
  CO_TRY(snapshot);
  co_return co_await makeTree(site, request.to,
                              std::bind_front(fillFromSnapshot, std::ref(site), snapshot->top));
}

Task<Result<void>> rollBackToSnapshot(Site& site, const Request& request) {
  auto snapshot = co_await findAndUse(site, request.dir, request.name);
  CO_TRY(snapshot);
  co_return co_await Ledger::hold(site, request.dir,
                                  [&](Ledger& ledger) { return rollBackTree(ledger, *snapshot); });
}

}  // namespace cairn::tools::transfer
