// When a store in a bucket saves a recovery point, and how it finds a consistent state for it. See
// osd/bucket/README.md.
#include <algorithm>

#include "common/logging/log.h"
#include "osd/store/chunk_store.h"

namespace cairn::osd {

namespace {
constexpr Duration kPointRetry = 30s;
// Services refuse single requests now and then, and one such refusal ends an attempt.
constexpr int kFailedPointsToReport = 3;
constexpr const char* kOverdueGauge = "osd_bucket_point_overdue_seconds";
}  // namespace

Result<bool> ChunkStore::requestPoint(uint64_t record) {
  if (!files_.inBucket || !options_.bucket.pointInterval) return false;
  // A lost block may belong to the caller's copy. A restart ends this error, but also all moves.
  if (const auto spool = files_.inBucket->uploader().spoolHealth(); !spool)
    return fail(spool.error().code, "it " + spool.error().message);
  if (inPoint_ >= record) return false;
  TRY(alive());
  pointWanted_.set();
  TRY(reachable({}));  // an attempt that waits for room in the spool does not fail
  if (failedPoints_ >= kFailedPointsToReport) return fail(Errc::kUnavailable, pointFailure_);
  return true;
}

Result<void> ChunkStore::upkeep() const {
  if (!files_.inBucket) return {};
  TRY(files_.inBucket->uploader().spoolHealth());
  if (files_.inBucket->bucket().inOutage()) return {};
  if (refusedPoints_ < kFailedPointsToReport) return files_.inBucket->bucket().removals();
  return fail(
      Errc::kUnavailable,
      "cannot save recovery points, so a rebuild would lack its newer data: " + pointFailure_);
}

Task<void> ChunkStore::savePointsRegularly() {
  const Duration interval = *options_.bucket.pointInterval;
  TimePoint dueAt = env_.reactor.now();
  env_.metrics.gauge(kOverdueGauge, "How long the next recovery point has been due", [&] {
    return std::max(0.0, std::chrono::duration<double>(env_.reactor.now() - dueAt).count());
  });
  // The last round begins after close(), so it has all changes.
  for (bool last = false; !last && alive();) {
    last = closing_.isSet();
    const auto saved = co_await savePoint();
    pointWanted_.reset();  // a request that this point does not satisfy is repeated
    failedPoints_ = saved ? 0 : failedPoints_ + 1;
    refusedPoints_ = saved || files_.inBucket->bucket().inOutage() ? 0 : refusedPoints_ + 1;
    if (saved) {
      dueAt = env_.reactor.now() + interval;
      co_await files_.inBucket->points().removeLeftovers();
    } else if (saved.error().code == Errc::kStale) {
      stopped_ = Error(Errc::kIo, options_.directory + ": " + saved.error().message);
      log_->cancel();
    } else {
      pointFailure_ = saved.error().message;
      env_.log.warning("no recovery point was saved, so deleted data stays in the bucket",
                       {{"reason", saved.error().message}});
    }
    // A request shortens the pause, but less so with each failure.
    const Duration longest = saved ? interval : std::min(interval, kPointRetry);
    const Duration shortest = std::min<Duration>(failedPoints_ * 1s, longest);
    co_await closing_.waitFor(shortest);
    if (!closing_.isSet()) co_await pointWanted_.waitFor(longest - shortest);
  }
  env_.metrics.removeGauge(kOverdueGauge);
}

// Each run saves at least one point. That point has the current disk key, and cleans up after a
// crash.
Task<Result<void>> ChunkStore::savePoint() {
  Uploader& uploader = files_.inBucket->uploader();
  PointWriter& writer = files_.inBucket->points();
  if (inPoint_ == applied_ && !uploader.holdsGarbage()) co_return {};
  CO_TRY(co_await writer.checkHeads());

  // The lock keeps later overwrites out of the file, and the ticket keeps freed places unused.
  auto paused = co_await deferred_.pause();
  BlockGuard::Ticket ticket = guard_.enter();
  CO_TRY(alive());
  if (auto flushed = maps_.flush(applied_); !flushed) co_return stop(flushed.error(), "metadata");
  const Lsn upTo = applied_;
  const WallNs takenNs = env_.reactor.wallNow();
  auto chunks = metadata_.snapshot();
  if (auto written = co_await deferred_.flushPresent(); !written)
    co_return stop(written.error(), "data");

  // The file now has the data that `chunks` names. From here on, the uploader protects that data.
  auto segments = metadata_.snapshot();
  uploader.beginCut();
  ticket = {};
  paused.unlock();
  auto cut = co_await uploader.finishCut();
  CO_TRY(cut);

  PointRecords records(std::move(chunks), std::move(segments), cut->uploaded,
                       options_.bucket.partBytes);
  CO_TRY(co_await writer.save(records, files_.superblock, takenNs));
  uploader.releaseGarbage(*cut);
  inPoint_ = upTo;
  co_return {};
}

}  // namespace cairn::osd
