#include "tools/cairn/mirror/round.h"

#include <algorithm>

#include "tools/cairn/transfer/commands.h"
#include "tools/cairn/transfer/tree_update.h"

namespace cairn::tools::mirror {

namespace {

class SourceRound {
 public:
  SourceRound(Ledger& ledger, Link& link, std::string id, Settings settings, Progress progress)
      : ledger_(ledger),
        link_(link),
        id_(std::move(id)),
        settings_(std::move(settings)),
        progress_(std::move(progress)) {}

  Task<Result<std::string>> run() {
    auto agreed = co_await negotiate();
    CO_TRY(agreed);
    if (agreed->base.empty()) progress_.syncedNs = 0;  // the target does not exist
    progress_.snapshot = agreed->base;
    progress_.kept = agreed->kept;
    CO_TRY(co_await store(ledger_, progress_));
    CO_TRY(co_await dropUnsent(agreed->base));
    CO_TRY(co_await prune(ledger_, id_, settings_.keep, agreed->base));

    const WallNs startNs = site_.fs.mdsTimeNs();
    auto idle = co_await isIdle(*agreed);
    CO_TRY(idle);
    const std::string name = *idle ? "" : newSnapshotName(site_, id_);
    CO_TRY(co_await link_.send(*idle ? Link::kIdle : Link::kStream));
    if (!*idle) CO_TRY(co_await sendNew(name, agreed->base));
    CO_TRY(co_await link_.expect(Link::kDone));

    if (!*idle) {
      progress_.snapshot = name;
      CO_TRY(co_await ledger_.set(kSendingNote, ""));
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
    co_return co_await ledger_.set(kSendingNote, "");
  }

  Task<Result<bool>> isIdle(Agreement agreed) {
    if (!agreed.current) co_return false;
    auto base = co_await transfer::findSnapshot(site_, ledger_.dir, agreed.base);
    CO_TRY(base);
    auto change = co_await transfer::findChange(ledger_, *base);
    CO_TRY(change);
    co_return change->path.empty();
  }

  Task<Result<void>> sendNew(std::string name, std::string base) {
    CO_TRY(co_await ledger_.set(kSendingNote, name));
    CO_TRY(co_await transfer::takeSnapshot(site_, ledger_.dir, name));
    transfer::Request request{ledger_.dir, name, {}, {}};
    if (!base.empty()) request.since = base;
    progress_.bytes = 0;
    CO_TRY(
        co_await transfer::writeStream(site_, request, std::bind_front(&SourceRound::put, this)));
    co_return co_await link_.send(Link::kData);
  }

  Task<Result<void>> put(std::string_view bytes) {
    const uint64_t rate = settings_.rateBytesPerSec;
    while (!bytes.empty()) {
      const std::string_view piece = bytes.substr(0, rate == 0 ? bytes.size() : rate / 10);
      if (rate != 0) co_await pace(Duration(1s) * piece.size() / rate);
      CO_TRY(co_await link_.send(Link::kData, piece));
      bytes.remove_prefix(piece.size());
      progress_.bytes += piece.size();
      if (reactor_.now() < nextReport_) continue;
      nextReport_ = reactor_.now() + 2s;
      CO_TRY(co_await store(ledger_, progress_));
    }
    co_return {};
  }

  // After a pause, the stream may catch up by a tenth of a second at most.
  Task<void> pace(Duration cost) {
    const TimePoint now = reactor_.now();
    paidUntil_ = std::max(paidUntil_, now - 100ms) + cost;
    if (paidUntil_ > now) co_await sleepFor(reactor_, paidUntil_ - now);
  }

  Ledger& ledger_;
  Link& link_;
  const std::string id_;
  const Settings settings_;
  Progress progress_;
  Site& site_ = ledger_.site;
  Reactor& reactor_ = site_.env.reactor;
  TimePoint paidUntil_, nextReport_;
};

}  // namespace

Task<Result<std::string>> sendRound(Ledger& ledger, Link& link, std::string mirrorId,
                                    Settings settings) {
  auto progress = co_await load<Progress>(ledger);
  CO_TRY(progress);
  co_return co_await SourceRound(ledger, link, mirrorId, settings, *progress).run();
}

}  // namespace cairn::tools::mirror
