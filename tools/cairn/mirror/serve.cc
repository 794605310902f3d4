#include "tools/cairn/mirror/commands.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "common/base/codec.h"
#include "common/base/text.h"
#include "tools/cairn/mirror/link.h"
#include "tools/cairn/mirror/routes.h"
#include "tools/cairn/path_walk.h"
#include "tools/cairn/read_only.h"
#include "tools/cairn/transfer/commands.h"
#include "tools/cairn/transfer/spool.h"
#include "tools/cairn/transfer/tree_update.h"

namespace cairn::tools::mirror {

namespace {

Result<void> checkBelowMount(const std::string& path) {
  const auto mount = enterMount(path);
  if (!mount || !mount->rest.empty()) return {};
  const bool root = mount->base == kRootInode && mount->subtree == "/";
  return fail(Errc::kInvalid,
              quotedName(path) + " " +
                  (root ? kRootIsNoTarget
                        : "is a mount point; name the directory on a mount that shows its parent"));
}

// The target's part of one round (README.md).
class TargetRound {
 public:
  TargetRound(Link& link, const std::filesystem::path& path, Duration timeout)
      : link_(link), to_{path, {}, path.filename()}, timeout_(timeout) {}

  Task<Result<void>> run(Site& site, Directory parent) {
    to_.parent = parent.ino;
    auto message = co_await link_.expect(Link::kOffer);
    CO_TRY(message);
    auto offer = decode<Offer>(*message);
    CO_TRY(offer);
    offer_ = std::move(*offer);
    startNs_ = site.fs.mdsTimeNs();
    CO_TRY(transfer::checkSnapshotRight(site, to_.path));
    CO_TRY(co_await checkAncestors(site));
    auto found = co_await site.fs.lookup(to_.parent, to_.name);
    if (failedWith(found, Errc::kNotFound))
      co_return co_await transfer::makeTree(
          site, to_, [&](transfer::Stage stage) { return receiveFirst(site, stage); }, timeout_);
    CO_TRY(found);
    const Directory dir{to_.path, found->ino};
    CO_TRY(co_await checkRole(site, dir));  // a refusal need not wait for the lock
    // A kill at the end of the first round leaves the stage. A failure to remove the stage must not
    // stop this round.
    (void)co_await transfer::discardStage(site, to_);
    auto ledger = co_await Ledger::open(site, dir);
    CO_TRY(ledger);
    // The process of the previous round may not have noticed yet that its link is dead.
    co_return co_await Ledger::hold(site, dir, std::bind_front(&TargetRound::update, this),
                                    timeout_, ledger->ownByte());
  }

 private:
  [[nodiscard]] std::unexpected<Error> refuse(const std::string& reason) const {
    return fail(Errc::kBusy, quotedName(to_.path) + " " + reason);
  }

  Task<Result<void>> checkAncestors(Site& site) {
    for (InodeId dir = to_.parent; dir != kRootInode;) {
      auto member = co_await membershipOf(site, {"", dir});
      CO_TRY(member);
      if (member->id == offer_.id || member->role == Role::kTarget)
        co_return refuse(
            "lies inside its own source, or inside the target of a mirror; choose another target");
      auto attr = co_await site.fs.getattr(dir);
      CO_TRY(attr);
      dir = attr->parent;
    }
    // Two roots that hold each other's copies would grow with each round.
    if (!copiesRoot(offer_.id)) co_return {};
    auto root = co_await membershipOf(site, {"", kRootInode});
    CO_TRY(root);
    if (root->role == Role::kNone) co_return {};
    co_return refuse(
        "lies in a filesystem whose root is mirrored too, so the copies could contain each other; "
        "choose another cluster, or end that mirror with `cairn mirror rm` on the root");
  }

  Task<Result<void>> checkRole(Site& site, Directory dir) {
    auto member = co_await membershipOf(site, dir);
    CO_TRY(member);
    if (member->role == Role::kNone || (!member->id.empty() && member->id != offer_.id))
      co_return refuse("exists, and does not belong to this mirror; name a new directory");
    if (member->role == Role::kSource && !offer_.via.empty())
      co_return refuse(
          "is a source, so passing snapshots on to it would make a loop; remove this target with "
          "`cairn mirror rm --name`, or undo its promotion with: cairn mirror demote");
    if (member->role == Role::kSource)
      co_return refuse(
          "was promoted, or is the source itself; choose the side that is to receive, and run "
          "there: cairn mirror demote");
    co_return {};
  }

  Task<Result<void>> checkNoLoop(Ledger& ledger) {
    auto own = co_await ledger.get(kRelayNote);
    CO_TRY(own);
    if (own->empty() || !offer_.via.contains(*own)) co_return {};
    co_return refuse(
        "has passed these snapshots on itself, so the chain would be a loop; remove this target "
        "with: cairn mirror rm --name");
  }

  Task<Result<void>> checkFence(Ledger& ledger) {
    auto fence = co_await ledger.get(kFenceNote);
    CO_TRY(fence);
    if (fence->empty()) co_return {};
    co_return refuse("is being promoted; finish that with: cairn mirror promote");
  }

  // After a failover, the runners of the old source may start again.
  Task<Result<void>> checkNotReplaced(Ledger& ledger) {
    auto member = co_await load<Membership>(ledger);
    CO_TRY(member);
    auto stored = co_await load<Settings>(ledger);
    CO_TRY(stored);
    if (member->role == Role::kDemoted || offer_.holds.promotions >= stored->holds.promotions)
      co_return {};
    co_return refuse(
        "follows a source that was promoted later; run `cairn mirror demote` on this old source, "
        "or on the target to let it follow the old source again");
  }

  // After a promotion, the other sides can follow this one only from these snapshots.
  Task<Result<void>> storeHolds(Ledger& ledger, std::string incoming) {
    Holds holds = offer_.holds;
    holds.add(agreement_.base);
    holds.add(incoming);
    if (!holds.apply()) holds = {.promotions = holds.promotions};
    auto stored = co_await load<Settings>(ledger);
    CO_TRY(stored);
    if (stored->holds == holds) co_return {};
    co_return co_await withRoutes(ledger, [&](Routes& routes) {
      routes.stored.holds = holds;
      return store(ledger, routes.stored);
    });
  }

  Task<Result<void>> join(Ledger& ledger) {
    CO_TRY(co_await ledger.set(kViaNote, offer_.via));
    co_return co_await store(ledger, Membership{Role::kTarget, offer_.id});
  }

  // A relay also keeps the snapshots that its own targets need.
  Task<Result<void>> pruneBefore(Ledger& ledger, std::string base) {
    co_return co_await withRoutes(ledger, [&](Routes& routes) {
      routes.stored.holds = {};  // the offer has a newer list
      Holds holds = routes.holds();
      for (const std::string& name : offer_.holds.snapshots) holds.add(name);
      holds.add(routes.received.snapshot);
      return prune(ledger, offer_.id, offer_.keep, base, holds);
    });
  }

  // A promotion waits for the ledger's lock, so a slow or hung stream must not keep that lock.
  Task<void> watchFence(Ledger& ledger, Event& ended) {
    while (!co_await ended.waitFor(500ms))
      if (auto open = co_await checkFence(ledger); !open) link_.abort(open.error());
  }

  transfer::ByteSource streamBytes() {
    return [this] { return link_.expect(Link::kData); };
  }

  Task<Result<void>> sendAgreement(Result<std::string> token) {
    CO_TRY(token);
    if (!token->empty()) CO_TRY(co_await link_.send(Link::kHeartbeat, *token));
    co_return co_await link_.send(Link::kAgreement, encode(agreement_));
  }

  // A resumed, shared or relayed state is older than the round by `age`.
  void backdate(std::string_view age) {
    startNs_ -= static_cast<WallNs>(std::min<uint64_t>(codec::Decoder(age).varint(), startNs_));
  }

  Task<Result<void>> receiveFirst(Site& site, transfer::Stage stage) {
    CO_TRY(co_await sendAgreement(co_await stage.token()));
    auto age = co_await link_.expect(Link::kStream);
    CO_TRY(age);
    backdate(*age);
    transfer::StreamInput input(site, streamBytes());
    CO_TRY(co_await input.start());
    if (input.base) co_return unexpectedMessage();
    auto tree = co_await transfer::fillFromStream(input, stage);
    CO_TRY(tree);
    auto ledger = co_await Ledger::open(site, *tree);
    CO_TRY(ledger);
    CO_TRY(co_await join(*ledger));
    CO_TRY(co_await storeHolds(*ledger, input.snapshot.name));
    auto guarded = co_await setReadOnly(site.mds, tree->ino);
    if (!failedWith(guarded, Errc::kNotSupported)) CO_TRY(guarded);
    co_return co_await complete(*ledger, input.snapshot.name);
  }

  Task<Result<void>> update(Ledger& ledger) {
    CO_TRY(co_await checkRole(ledger.site, ledger.dir));
    CO_TRY(co_await checkFence(ledger));
    CO_TRY(co_await checkNoLoop(ledger));
    CO_TRY(co_await checkNotReplaced(ledger));
    Event ended(ledger.site.env.reactor);
    TaskScope watcher(ledger.site.env.reactor);
    watcher.spawn(watchFence(ledger, ended));
    auto done = co_await receiveChanges(ledger);
    ended.set();
    co_await watcher.join();
    if (!done) (void)co_await noteFailure(ledger, done.error());  // the source stores it too
    co_return done;
  }

  Task<Result<void>> receiveChanges(Ledger& ledger) {
    auto base = co_await findBase(ledger);
    CO_TRY(base);
    // A full target may need the space of old snapshots before it can do anything else.
    CO_TRY(co_await pruneBefore(ledger, base->name));
    CO_TRY(co_await returnTo(ledger, *base));
    CO_TRY(co_await agree(ledger, base->name));
    auto next = co_await link_.receive();
    CO_TRY(next);
    backdate(next->body);
    if (next->kind == Link::kIdle) {
      CO_TRY(co_await transfer::discardSpool(ledger));
      if (flagsLifted_) CO_TRY(co_await transfer::restoreFlags(ledger, *base));
      co_return co_await complete(ledger, base->name);
    }
    if (next->kind != Link::kStream) co_return unexpectedMessage();
    transfer::StreamInput input(ledger.site, streamBytes());
    CO_TRY(co_await input.start());
    auto id = co_await Ledger::identify(ledger.site, *base);
    CO_TRY(id);
    if (!input.base || input.base->data != *id) co_return unexpectedMessage();
    CO_TRY(co_await storeHolds(ledger, input.snapshot.name));
    CO_TRY(co_await transfer::updateTree(ledger, *base, input));
    CO_TRY(co_await complete(ledger, input.snapshot.name));
    co_return co_await pruneBefore(ledger, input.snapshot.name);
  }

  Task<Result<Snapshot>> findBase(Ledger& ledger) {
    auto all = co_await snapshotsOf(ledger);
    CO_TRY(all);
    for (; !all->empty(); all->pop_back()) {
      if (all->back().revived()) continue;
      auto id = co_await Ledger::identify(ledger.site, all->back());
      if (failedWith(id, Errc::kStale)) continue;  // it was removed meanwhile
      CO_TRY(id);
      if (std::ranges::count(offer_.snapshotIds, *id) != 0) co_return all->back();
    }
    co_return refuse(
        "has no snapshot in common with the source; rename it, and the next round makes a full "
        "copy");
  }

  Task<Result<void>> refuseChanged(Ledger& ledger, std::string base, std::string path) {
    auto newest = co_await newestOwnSnapshot(ledger, offer_.id);
    CO_TRY(newest);
    std::string ahead;
    if (!newest->empty() && *newest != base)
      ahead = offer_.via.empty() ? ", and the source lacks its snapshot " + quotedName(*newest)
                                 : ", and the relay lacks its snapshot " + quotedName(*newest) +
                                       "; if the relay is only behind, let it catch up";
    co_return refuse(
        "has changed since the snapshot " + quotedName(base) + " (at " + quotedName(path) + ")" +
        ahead + "; to move the changes into a snapshot and go on, run there: cairn mirror resync " +
        quotedName(to_.path));
  }

  // True if the directory still equals the snapshot of its last round, and `base` is newer. Then a
  // resync has undone `base`, and the sender has received that snapshot since.
  static Task<Result<bool>> isOnlyBehind(Ledger& ledger, Snapshot base) {
    auto progress = co_await load<Progress>(ledger);
    CO_TRY(progress);
    auto all = co_await snapshotsOf(ledger);
    CO_TRY(all);
    const auto last = std::ranges::find(*all, progress->snapshot, &Snapshot::name);
    if (last == all->end() || last->number >= base.number) co_return false;
    auto change = co_await transfer::findChange(ledger, *last);
    CO_TRY(change);
    co_return change->allowsReceive();
  }

  // Makes sure that the directory equals `base`, except for lifted flags.
  Task<Result<void>> returnTo(Ledger& ledger, Snapshot base) {
    auto unfinished = co_await ledger.get(Ledger::kUnfinished);
    CO_TRY(unfinished);
    if (*unfinished == std::to_string(base.number))
      CO_TRY(co_await transfer::undoUnfinished(ledger, base));
    auto resync = co_await ledger.get(kResyncNote);
    CO_TRY(resync);
    auto change = co_await transfer::findChange(ledger, base);
    CO_TRY(change);
    CO_TRY(change->noNewFlag);  // a resync would refuse too
    flagsLifted_ = change->onlyLifted;
    if (!change->allowsReceive() && resync->empty()) {
      auto behind = co_await isOnlyBehind(ledger, base);
      CO_TRY(behind);
      if (!*behind) co_return co_await refuseChanged(ledger, base.name, change->path);
    }
    // Before the role: a demoted side may have a higher count of promotions than its source.
    CO_TRY(co_await storeHolds(ledger, base.name));
    // Also before the role, because a promotion rolls a target back.
    CO_TRY(co_await noteBase(ledger, base));
    CO_TRY(co_await join(ledger));
    if (resync->empty() && change->allowsReceive()) co_return {};
    CO_TRY(co_await transfer::rollBackTree(ledger, base, transfer::Rollback::kAutomatic));
    co_return co_await ledger.set(kResyncNote, "");
  }

  Task<Result<void>> agree(Ledger& ledger, std::string base) {
    auto all = co_await snapshotsOf(ledger);
    CO_TRY(all);
    agreement_.base = base;
    for (const Snapshot& s : *all) {
      if (isOwnSnapshot(offer_.id, s.name)) agreement_.current = s.name == base;
      if (s.name.starts_with(transfer::kKeptPrefix)) agreement_.kept = s.name;
    }
    auto outdated = co_await ledger.get(kOutdatedNote);
    CO_TRY(outdated);
    if (*outdated == base) agreement_.current = false;
    co_return co_await sendAgreement(co_await transfer::spoolToken(ledger));
  }

  Task<Result<void>> complete(Ledger& ledger, const std::string& snapshot) {
    Progress progress;
    progress.syncedNs = startNs_;
    progress.snapshot = snapshot;
    progress.every = offer_.every;
    progress.kept = agreement_.kept;
    return store(ledger, progress);
  }

  Link& link_;
  transfer::Destination to_;
  const Duration timeout_;
  Offer offer_;
  Agreement agreement_;
  WallNs startNs_ = 0;
  bool flagsLifted_ = false;
};

}  // namespace

Task<Result<void>> serveRound(Env& env, UringReactor& reactor, const Arguments& args) {
  if (::isatty(STDIN_FILENO) || ::isatty(STDOUT_FILENO))
    co_return fail(Errc::kInvalid,
                   "this command serves `cairn mirror run`, and cannot use a terminal");
  std::filesystem::path path = args.dir;
  if (!path.has_filename()) path = path.parent_path();
  const Duration timeout = args.timeout.value_or(Settings().timeout);
  Link link(reactor, ::dup(STDIN_FILENO), ::dup(STDOUT_FILENO), timeout);
  TargetRound round(link, path, timeout);
  Result<void> done = checkBelowMount(path);
  if (done)
    done = co_await withDirectory(env, path.has_parent_path() ? path.parent_path() : ".",
                                  std::bind_front(&TargetRound::run, &round));
  if (done)
    done = co_await link.send(Link::kDone);
  else
    (void)co_await link.send(
        Link::kFailure, done.error().message.empty() ? done.error().text() : done.error().message);
  co_await link.close();
  co_return done;
}

}  // namespace cairn::tools::mirror
