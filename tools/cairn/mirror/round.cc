#include "tools/cairn/mirror/round.h"

#include <algorithm>
#include <sstream>

#include "common/base/codec.h"
#include "common/base/text.h"
#include "tools/cairn/transfer/commands.h"
#include "tools/cairn/transfer/tree_update.h"

namespace cairn::tools::mirror {

namespace {

class SourceRound {
 public:
  SourceRound(Ledger& ledger, Link& link, std::string id, Route route, bool mayShare,
              Attempt& attempt)
      : ledger_(ledger),
        link_(link),
        id_(std::move(id)),
        route_(std::move(route)),
        mayShare_(mayShare),
        attempt_(attempt) {}

  Task<Result<std::string>> run() {
    CO_TRY(co_await loadPassing());
    auto agreed = co_await negotiate();
    CO_TRY(agreed);
    const std::string base = agreed->base;
    if (base.empty()) {  // the target does not exist
      progress_.syncedNs = 0;
      CO_TRY(co_await notes_.set(Delivered::kNote, ""));
    }
    progress_.snapshot = base;
    progress_.kept = agreed->kept;
    CO_TRY(co_await store(notes_, progress_));
    auto resumed = co_await findResumable(base);
    if (!failedWith(resumed, Errc::kNotFound)) CO_TRY(resumed);
    attempt_.resumed = resumed.has_value();
    if (!resumed) CO_TRY(co_await dropUnsent());
    CO_TRY(co_await locked(&SourceRound::settleOnBase));

    startNs_ = resumed ? passingAsOfNs_.value_or(resumed->timeNs) : site_.fs.mdsTimeNs();
    if (relays_ && !resumed) CO_TRY(co_await locked(&SourceRound::chooseReceived));
    auto idle = co_await isIdle(*agreed);
    CO_TRY(idle);
    // Only a relay is idle then, because it takes no snapshots. It asks its source for one.
    if (*idle && !agreed->current) CO_TRY(co_await ledger_.set(kOutdatedNote, base));
    if (resumed)
      CO_TRY(co_await sendRest(*resumed, base));
    else if (*idle)
      CO_TRY(co_await announce(Link::kIdle));
    else
      CO_TRY(co_await sendNext(base));
    CO_TRY(co_await link_.expect(Link::kDone));

    if (!*idle) {
      progress_.snapshot = name_;
      CO_TRY(co_await store(notes_, progress_));
      CO_TRY(co_await forgetSending());
      CO_TRY(co_await locked(&SourceRound::settleOnBase));
    }
    progress_.syncedNs = startNs_;
    progress_.error.clear();
    CO_TRY(co_await store(notes_, progress_));
    co_return name_;
  }

 private:
  Task<Result<void>> locked(Task<Result<void>> (SourceRound::*step)(Routes&)) {
    return withRoutes(ledger_, std::bind_front(step, this));
  }

  Task<Result<Agreement>> negotiate() {
    auto routes = co_await loadRoutes(ledger_);
    CO_TRY(routes);
    auto snapshots = co_await snapshotsOf(ledger_);
    CO_TRY(snapshots);
    Offer offer{id_, settings_.keep, routes->intervalOf(route_), {}, routes->holds()};
    // If that target is promoted, the relayed ones follow it through this side.
    if (!routes->stored.relaysTo(route_.name))
      offer.holds.targets -= std::min<uint64_t>(offer.holds.targets, routes->stored.relayed.size());
    relays_ = routes->receives();
    if (relays_) {
      auto via = co_await ledger_.get(kViaNote);
      CO_TRY(via);
      auto own = co_await ledger_.get(kRelayNote);
      CO_TRY(own);
      offer.via = *via + *own + " ";
    }
    for (const Snapshot& snapshot : *snapshots) {
      if (snapshot.revived()) continue;
      auto id = co_await Ledger::identify(site_, snapshot);
      if (failedWith(id, Errc::kStale)) continue;  // it was removed meanwhile
      CO_TRY(id);
      offer.snapshotIds.push_back(*id);
    }
    CO_TRY(co_await link_.send(Link::kOffer, encode(offer)));
    auto answer = co_await link_.expect(Link::kAgreement);
    CO_TRY(answer);
    co_return decode<Agreement>(*answer);
  }

  Task<Result<void>> loadPassing() {
    auto note = co_await notes_.get(kPassingNote);
    CO_TRY(note);
    WallNs asOfNs = 0;
    if (std::string name; std::istringstream(*note) >> asOfNs >> name && name == route_.sending)
      passingAsOfNs_ = asOfNs;
    co_return {};
  }

  // Notes that the target has the base, and prunes. A relay prunes when it receives a round.
  Task<Result<void>> settleOnBase(Routes& routes) {
    const Holds holds = routes.holds();
    if (const Route* own = routes.find(route_.name); own && !holds.snapshots.empty()) {
      Delivered delivered{own->delivered};
      std::erase_if(delivered.snapshots, [&](const std::string& s) { return !holds.has(s); });
      CO_TRY(co_await store(notes_, delivered));
    }
    if (routes.receives()) co_return {};
    co_return co_await pruneSource(ledger_, id_, progress_.snapshot, routes);
  }

  // Finds the snapshot of a failed round, if the target has a part of it. Errors: kNotFound.
  Task<Result<Snapshot>> findResumable(std::string base) {
    const auto point = transfer::ResumePoint::parse(link_.hint());
    if (!point || point->snapshot != route_.sending || point->base != base)
      co_return fail(Errc::kNotFound);
    co_return co_await transfer::findSnapshot(site_, ledger_.dir, route_.sending);
  }

  // Removes the snapshot of a failed round. This must wait for the target's answer: if only kDone
  // was lost, that snapshot is now the base.
  Task<Result<void>> dropUnsent() {
    if (route_.sending.empty()) co_return {};
    co_return co_await locked(&SourceRound::dropUnlessUsed);
  }

  Task<Result<void>> dropUnlessUsed(Routes& routes) {
    const std::string& name = route_.sending;
    for (Route& route : routes.all)
      if (route.name == route_.name) route.sending.clear();
    const bool takenForRound = !routes.receives() && !passingAsOfNs_;
    if (takenForRound && name != progress_.snapshot && !routes.holds().has(name) &&
        !site_.expired) {
      auto dropped = co_await transfer::dropUnlessInUse(site_, ledger_.dir.ino, name);
      // kPermission: it is locked. Pruning removes it after the lock or the use has ended.
      if (!failedWith(dropped, Errc::kNotFound) && !failedWith(dropped, Errc::kPermission))
        CO_TRY(dropped);
    }
    co_return co_await forgetSending();
  }

  Task<Result<void>> forgetSending() {
    attempt_.unfinished.clear();
    CO_TRY(co_await notes_.set(kCoverageNote, ""));
    co_return co_await notes_.set(kSendingNote, "");
  }

  // Chooses the snapshot of the last round that this relay has received. A newer snapshot may still
  // lack its id, or fail its last check. Leaves `name_` empty if the target needs nothing.
  Task<Result<void>> chooseReceived(Routes& routes) {
    relays_ = routes.receives();  // a promotion does not wait for this round
    if (!relays_) co_return {};
    const Progress& received = routes.received;
    auto all = co_await snapshotsOf(ledger_);
    CO_TRY(all);
    const auto newest = std::ranges::find(*all, received.snapshot, &Snapshot::name);
    if (newest == all->end())
      co_return fail(Errc::kNotFound, quotedName(ledger_.dir.path) +
                                          " has no received snapshot to pass on; wait for the "
                                          "next round from its source");
    startNs_ = received.syncedNs;
    if (newest->name == progress_.snapshot) co_return {};
    // A stream cannot go back, because the target has a snapshot of that name already.
    if (std::ranges::find(newest, all->end(), progress_.snapshot, &Snapshot::name) != all->end()) {
      CO_TRY(co_await ledger_.set(kOutdatedNote, newest->name));  // even if the source is idle
      co_return fail(Errc::kBusy, "the target has the snapshot " + quotedName(progress_.snapshot) +
                                      ", which is newer than the last round that " +
                                      quotedName(ledger_.dir.path) +
                                      " has received; wait for the next round from its source");
    }
    name_ = newest->name;
    CO_TRY(co_await notes_.set(kPassingNote, std::to_string(startNs_) + " " + name_));
    co_return co_await notes_.set(kSendingNote, name_);
  }

  Task<Result<bool>> isIdle(Agreement agreed) {
    if (relays_ && !attempt_.resumed) co_return name_.empty();
    if (!agreed.current || attempt_.resumed) co_return false;
    auto behind = co_await isBehindOthers();
    CO_TRY(behind);
    if (*behind) co_return false;
    auto base = co_await transfer::findSnapshot(site_, ledger_.dir, agreed.base);
    CO_TRY(base);
    auto change = co_await transfer::findChange(ledger_, *base);
    CO_TRY(change);
    co_return change->path.empty() && !change->seals;
  }

  // True if another target has a newer snapshot. A failover needs it even if no file differs.
  Task<Result<bool>> isBehindOthers() {
    auto routes = co_await loadRoutes(ledger_);
    CO_TRY(routes);
    // A failing target takes a snapshot at each attempt. Those would displace this one's history.
    for (Route& route : routes->all) route.sending.clear();
    auto shared = co_await findShared(*routes);
    CO_TRY(shared);
    co_return shared->has_value();
  }

  // Finds the oldest snapshot after the base that another target has as its base, or is receiving.
  // A snapshot that has just failed is passed over: it may be too large for this target.
  Task<Result<std::optional<Snapshot>>> findShared(const Routes& routes) {
    std::optional<Snapshot> found;
    if (!mayShare_ || routes.all.size() < 2) co_return found;
    auto all = co_await snapshotsOf(ledger_);
    CO_TRY(all);
    for (const Snapshot& s : *all) {
      const auto uses = [&](const Route& r) {
        return s.name == r.progress.snapshot || s.name == r.sending;
      };
      if (s.name == progress_.snapshot || s.name == route_.sending)
        found.reset();
      else if (!found && isOwnSnapshot(id_, s.name) && std::ranges::any_of(routes.all, uses))
        found = s;
    }
    co_return found;
  }

  Task<Result<void>> chooseSnapshot(Routes& routes) {
    auto shared = co_await findShared(routes);
    CO_TRY(shared);
    name_ = *shared ? (*shared)->name : newSnapshotName(site_, id_);
    CO_TRY(co_await notes_.set(kSendingNote, name_));
    if (*shared) {
      startNs_ = (*shared)->timeNs;
      attempt_.sharedAge = age();
    } else {
      CO_TRY(co_await transfer::takeSnapshot(site_, ledger_.dir, name_));
    }
    co_return {};
  }

  [[nodiscard]] Duration age() const {
    return Duration(std::max<WallNs>(0, site_.fs.mdsTimeNs() - startNs_));
  }

  Task<Result<void>> announce(Link::Kind kind) {
    codec::Encoder body;
    if (relays_ || attempt_.resumed || attempt_.sharedAge) body.varint(age().count());
    co_return co_await link_.send(kind, body.take());
  }

  Task<Result<void>> sendNext(std::string base) {
    if (!relays_) CO_TRY(co_await locked(&SourceRound::chooseSnapshot));
    CO_TRY(co_await announce(Link::kStream));
    co_return co_await sendStream(name_, base, {});
  }

  Task<Result<void>> sendRest(Snapshot snapshot, std::string base) {
    attempt_.unfinished = name_ = snapshot.name;
    const auto point = transfer::ResumePoint::parse(link_.hint());
    CO_TRY(point);
    CO_TRY(co_await announce(Link::kStream));
    auto done = co_await sendStream(snapshot.name, base, *point);
    // The token does not fit, so the next round must start anew.
    if (failedWith(done, Errc::kStale) && attempt_.sentBytes == 0 && !site_.expired)
      CO_TRY(co_await dropUnsent());
    co_return done;
  }

  Task<Result<void>> sendStream(std::string name, std::string base,
                                std::optional<transfer::ResumePoint> resume) {
    transfer::Request request{ledger_.dir, name, {}, {}, resume, settings_.rateBytesPerSec};
    if (!base.empty()) request.since = base;
    auto done = co_await transfer::writeStream(site_, request,
                                               std::bind_front(&SourceRound::put, this), coverage_);
    if (attempt_.sentBytes != 0) (void)co_await report();  // it only serves the status
    CO_TRY(done);
    co_return co_await link_.send(Link::kData);
  }

  Task<Result<void>> put(std::string_view bytes) {
    CO_TRY(co_await link_.send(Link::kData, bytes));
    progress_.bytes = attempt_.sentBytes += bytes.size();
    if (reactor_.now() < nextReport_) co_return {};
    co_return co_await report();
  }

  Task<Result<void>> report() {
    nextReport_ = reactor_.now() + 2s;
    CO_TRY(co_await store(notes_, progress_));
    co_return co_await notes_.set(kCoverageNote, std::to_string(coverage_.doneBytes) + " " +
                                                     std::to_string(coverage_.totalBytes));
  }

  Ledger& ledger_;
  Link& link_;
  const std::string id_;
  Route route_;  // its `sending` stays that of the previous round
  const bool mayShare_;
  Attempt& attempt_;
  Ledger& notes_ = route_.notes;
  const Settings& settings_ = route_.settings;
  Progress& progress_ = route_.progress;
  std::string name_;    // of the snapshot that this round sends
  WallNs startNs_ = 0;  // the round carries all changes before this time
  bool relays_ = false;
  // If the previous round passed on a received snapshot: the `startNs_` of that round.
  std::optional<WallNs> passingAsOfNs_;
  transfer::Coverage coverage_;
  Site& site_ = ledger_.site;
  Reactor& reactor_ = site_.env.reactor;
  TimePoint nextReport_;
};

}  // namespace

Task<Result<std::string>> sendRound(Ledger& ledger, Link& link, std::string mirrorId, Route route,
                                    bool mayShare, Attempt& attempt) {
  co_return co_await SourceRound(ledger, link, mirrorId, route, mayShare, attempt).run();
}

}  // namespace cairn::tools::mirror
