#include "tools/cairn/mirror/round.h"

#include <algorithm>

#include "common/base/codec.h"
#include "tools/cairn/transfer/commands.h"
#include "tools/cairn/transfer/tree_update.h"

namespace cairn::tools::mirror {

namespace {

class SourceRound {
 public:
  SourceRound(Ledger& ledger, Link& link, std::string id, Settings settings, Progress progress,
              Attempt& attempt)
      : ledger_(ledger),
        link_(link),
        id_(std::move(id)),
        settings_(std::move(settings)),
        progress_(std::move(progress)),
        attempt_(attempt) {}

  Task<Result<std::string>> run() {
    auto agreed = co_await negotiate();
    CO_TRY(agreed);
    if (agreed->base.empty()) progress_.syncedNs = 0;  // the target does not exist
    progress_.snapshot = agreed->base;
    progress_.kept = agreed->kept;
    CO_TRY(co_await store(ledger_, progress_));
    auto resumed = co_await findResumable(agreed->base);
    if (!failedWith(resumed, Errc::kNotFound)) CO_TRY(resumed);
    attempt_.resumed = resumed.has_value();
    if (!resumed) CO_TRY(co_await dropUnsent(agreed->base));
    CO_TRY(co_await prune(ledger_, id_, settings_.keep, agreed->base));

    const WallNs startNs = resumed ? resumed->timeNs : site_.fs.mdsTimeNs();
    auto idle = co_await isIdle(*agreed);
    CO_TRY(idle);
    const std::string name = resumed ? resumed->name : *idle ? "" : newSnapshotName(site_, id_);
    if (resumed)
      CO_TRY(co_await sendRest(*resumed, agreed->base));
    else if (*idle)
      CO_TRY(co_await link_.send(Link::kIdle));
    else
      CO_TRY(co_await sendNew(name, agreed->base));
    CO_TRY(co_await link_.expect(Link::kDone));

    if (!*idle) {
      progress_.snapshot = name;
      CO_TRY(co_await forgetSending());
      CO_TRY(co_await prune(ledger_, id_, settings_.keep, name));
    }
    progress_.syncedNs = startNs;
    progress_.error.clear();
    CO_TRY(co_await store(ledger_, progress_));
    co_return name;
  }

 private:
  Task<Result<Agreement>> negotiate() {
    auto snapshots = co_await snapshotsOf(ledger_);
    CO_TRY(snapshots);
    Offer offer{id_, settings_.keep, settings_.every};
    for (const Snapshot& snapshot : *snapshots) {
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

  // Finds the snapshot of a failed round, if the target has a part of it. Errors: kNotFound.
  Task<Result<Snapshot>> findResumable(std::string base) {
    const auto point = transfer::ResumePoint::parse(link_.hint());
    auto name = co_await ledger_.get(kSendingNote);
    CO_TRY(name);
    if (!point || point->snapshot != *name || point->base != base) co_return fail(Errc::kNotFound);
    co_return co_await transfer::findSnapshot(site_, ledger_.dir, *name);
  }

  // Removes the snapshot of a failed round. This must wait for the target's answer: if only kDone
  // was lost, that snapshot is now the base.
  Task<Result<void>> dropUnsent(std::string base) {
    auto name = co_await ledger_.get(kSendingNote);
    CO_TRY(name);
    if (name->empty()) co_return {};
    if (*name != base && !site_.expired) {
      auto dropped = co_await transfer::dropSnapshot(site_, ledger_.dir.ino, *name);
      // kPermission: it is locked. Pruning removes it after the lock has ended.
      if (!failedWith(dropped, Errc::kNotFound) && !failedWith(dropped, Errc::kPermission))
        CO_TRY(dropped);
    }
    co_return co_await forgetSending();
  }

  Task<Result<void>> forgetSending() {
    attempt_.unfinished.clear();
    CO_TRY(co_await ledger_.set(kCoverageNote, ""));
    co_return co_await ledger_.set(kSendingNote, "");
  }

  Task<Result<bool>> isIdle(Agreement agreed) {
    if (!agreed.current || attempt_.resumed) co_return false;
    auto base = co_await transfer::findSnapshot(site_, ledger_.dir, agreed.base);
    CO_TRY(base);
    auto change = co_await transfer::findChange(ledger_, *base);
    CO_TRY(change);
    co_return change->path.empty();
  }

  Task<Result<void>> sendNew(std::string name, std::string base) {
    CO_TRY(co_await link_.send(Link::kStream));
    CO_TRY(co_await ledger_.set(kSendingNote, name));
    CO_TRY(co_await transfer::takeSnapshot(site_, ledger_.dir, name));
    co_return co_await sendStream(name, base, {});
  }

  Task<Result<void>> sendRest(Snapshot snapshot, std::string base) {
    attempt_.unfinished = snapshot.name;
    const WallNs ageNs = std::max<WallNs>(0, site_.fs.mdsTimeNs() - snapshot.timeNs);
    const auto point = transfer::ResumePoint::parse(link_.hint());
    CO_TRY(point);
    CO_TRY(co_await link_.send(Link::kStream, codec::Encoder().varint(ageNs).take()));
    auto done = co_await sendStream(snapshot.name, base, *point);
    // The token does not fit, so the next round must start anew.
    if (failedWith(done, Errc::kStale) && attempt_.sentBytes == 0 && !site_.expired)
      CO_TRY(co_await dropUnsent(base));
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
    CO_TRY(co_await store(ledger_, progress_));
    co_return co_await ledger_.set(kCoverageNote, std::to_string(coverage_.doneBytes) + " " +
                                                      std::to_string(coverage_.totalBytes));
  }

  Ledger& ledger_;
  Link& link_;
  const std::string id_;
  const Settings settings_;
  Progress progress_;
  Attempt& attempt_;
  transfer::Coverage coverage_;
  Site& site_ = ledger_.site;
  Reactor& reactor_ = site_.env.reactor;
  TimePoint nextReport_;
};

}  // namespace

Task<Result<std::string>> sendRound(Ledger& ledger, Link& link, std::string mirrorId,
                                    Settings settings, Attempt& attempt) {
  auto progress = co_await load<Progress>(ledger);
  CO_TRY(progress);
  co_return co_await SourceRound(ledger, link, mirrorId, settings, *progress, attempt).run();
}

}  // namespace cairn::tools::mirror
