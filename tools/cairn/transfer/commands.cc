#include "tools/cairn/transfer/commands.h"

#include <iostream>

#include "common/base/text.h"
#include "tools/cairn/output.h"
#include "tools/cairn/snapshot_list.h"
#include "tools/cairn/transfer/applier.h"
#include "tools/cairn/transfer/tree_changes.h"
#include "tools/cairn/transfer/tree_update.h"

namespace cairn::tools::transfer {

namespace {

// Names a snapshot in the stream, and returns its top.
Task<Result<InodeId>> announce(Site& site, Directory dir, Step step, StreamOutput& output) {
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

Task<Result<void>> takeFirst(Step sent, Ledger& ledger) {
  CO_TRY(co_await ledger.takeReceived(sent));
  co_return {};
}

Task<Result<void>> fillFromSnapshot(Site& site, InodeId top, Directory tree) {
  auto attr = co_await site.fs.getattr(top);
  CO_TRY(attr);
  CO_TRY(co_await choosePool(site, tree.ino, attr->pool));
  Applied applied;
  co_return co_await applySteps(site, tree, treeChanges(site, {}, top, Reach::kSameCluster),
                                applied, {.sets = false});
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
  if (!dir)
    co_return co_await makeTree(site, to,
                                [&](Directory tree) { return fillFromStream(site, input, tree); });
  auto received = co_await findAnnounced(site, {to.path, dir->ino}, input.snapshot);
  if (!received)
    co_return fail(Errc::kExists, quotedName(to.path) +
                                      " exists already, and the stream is a full one; name a new "
                                      "directory, or send with --since");
  CO_TRY(co_await input.verify());
  CO_TRY(co_await completeTop(site, *dir, received->top));
  co_return co_await makeTree(site, to, {});
}

Task<Result<void>> receiveChanges(StreamInput& input, Ledger& ledger) {
  auto received = co_await findAnnounced(ledger.site, ledger.dir, input.snapshot);
  if (received) co_return co_await input.verify();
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

}  // namespace

Task<Result<void>> fillFromStream(Site& site, StreamInput& input, Directory tree) {
  Applied applied;
  CO_TRY(co_await applySteps(site, tree, std::bind_front(&StreamInput::drain, &input), applied));
  co_return co_await Ledger::hold(site, tree, std::bind_front(takeFirst, input.snapshot));
}

Task<Result<void>> sendSnapshot(Site& site, const Request& request) {
  return writeStream(site, request, standardOutput(site.env.reactor));
}

Task<Result<void>> writeStream(Site& site, const Request& request, ByteSink sink) {
  StreamOutput output(site.env.reactor, std::move(sink));
  auto after =
      co_await announce(site, request.dir, {.kind = Step::kSnapshot, .name = request.name}, output);
  CO_TRY(after);
  Result<InodeId> before;
  if (request.since)
    before =
        co_await announce(site, request.dir, {.kind = Step::kBase, .name = *request.since}, output);
  CO_TRY(before);
  const StepSource changes = treeChanges(site, *before, *after, Reach::kAnyCluster);
  CO_TRY(co_await changes(std::bind_front(&StreamOutput::put, &output)));
  co_return co_await output.put({.kind = Step::kEnd});
}

Task<Result<void>> receiveSnapshot(Site& site, const Request& request) {
  const Destination& to = request.to;
  CO_TRY(checkSnapshotRight(site, to.path));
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

Task<Result<void>> cloneSnapshot(Site& site, const Request& request) {
  auto snapshot = co_await findSnapshot(site, request.dir, request.name);
  CO_TRY(snapshot);
  co_return co_await makeTree(site, request.to,
                              std::bind_front(fillFromSnapshot, std::ref(site), snapshot->top));
}

Task<Result<void>> rollBackToSnapshot(Site& site, const Request& request) {
  auto snapshot = co_await findSnapshot(site, request.dir, request.name);
  CO_TRY(snapshot);
  co_return co_await Ledger::hold(site, request.dir,
                                  [&](Ledger& ledger) { return rollBackTree(ledger, *snapshot); });
}

}  // namespace cairn::tools::transfer
