#include "tools/tierd/mover.h"

#include <algorithm>
#include <utility>

#include "common/cluster/health.h"
#include "tools/tierd/migration_checks.h"
#include "tools/tierd/room.h"

namespace cairn::tiering {
namespace {

// After so many lost copies of a file that must move, clients wait while each chunk is moved.
constexpr int kCopiesBeforeHold = 3;
// From a write to the map that shows it: a heartbeat of the OSD, and Link::refresh.
constexpr Duration kUsageDelay = 1500ms;
// Limits the files that wait for recovery points, for all daemons together. The MDS allows twice as
// many moves, which leaves room for a command.
constexpr size_t kUnfinishedFiles = 512;
// The time between two renewals of such a file's move.
constexpr Duration kWaitingRenewal = 5s;

bool mustMove(const Move& move) {
  return move.reason == Reason::kPin || move.reason == Reason::kMigration;
}

bool shares(const Move& move) {
  return move.reason == Reason::kDuplicate;
}

bool usedSincePlan(const Move& move, const FileInfo& now) {
  if (mustMove(move) || move.reason == Reason::kHeat) return false;
  return now.ctimeNs != move.file.ctimeNs ||
         (move.reason == Reason::kAge &&
          now.usedNs(move.to.byMtime) != move.file.usedNs(move.to.byMtime));
}

}  // namespace

Mover::Mover(Link& link, Event& stop, Options options)
    : link_(link),
      reactor_(link.env().reactor),
      stop_(stop),
      options_(std::move(options)),
      pacer_(link, stop, options_.sharePercent),
      points_(link, stop),
      oneDone_(reactor_) {}

bool Mover::wanted() const {
  return !stop_.isSet() && (!options_.wanted || options_.wanted());
}

Task<void> Mover::run(std::span<const Move> moves) {
  TaskScope scope(reactor_);
  stalledSince_.reset();
  const size_t movers = options_.daemon ? std::max<size_t>(link_.cluster().daemons.size(), 1) : 1;
  for (const Move& move : moves) {
    while (unfinished_ >= std::max(kUnfinishedFiles / movers, Pacer::kMaxFiles)) {
      oneDone_.reset();
      co_await oneDone_.wait();
    }
    Turn turn;
    co_await take(turn, move);
    if (!wanted()) {
      release(turn);
      break;
    }
    ++unfinished_;
    scope.spawn(moveAndTell(move, turn));
  }
  co_await scope.join();
  co_await points_.join();
}

Task<void> Mover::take(Turn& turn, const Move& move) {
  if (turn.taken) co_return;
  ++queued_;
  while (moving_ >= (move.urgent ? Pacer::kMaxFiles : pacer_.files())) {
    oneDone_.reset();
    co_await oneDone_.waitFor(1s);  // the clients may become idle
  }
  --queued_;
  ++moving_;
  turn.taken = true;
}

void Mover::release(Turn& turn) {
  if (!std::exchange(turn.taken, false)) return;
  --moving_;
  if (moving_ + queued_ == 0) points_.sendNow();  // no further copy could share the points
  oneDone_.set();
}

Task<void> Mover::moveAndTell(const Move& move, Turn turn) {
  const Result<void> outcome = co_await moveFile(move, turn);
  if (options_.done) options_.done(move, outcome);
  release(turn);
  --unfinished_;
  oneDone_.set();
}

size_t Mover::chunksPerBatch(const Move& move) const {
  // In a bucket, each batch costs a recovery point.
  const Pool* target = link_.map().pool(move.to.pool);
  if (target != nullptr && target->deviceClass == schema::DeviceClass::CLOUD) return kChunksPerMove;
  if (move.urgent) return 1;
  // Beside clients a batch takes long, and a writer would spoil all of it.
  return pacer_.clientsBusy() ? 4 : kChunksPerMove;
}

Task<Result<void>> Mover::moveFile(const Move& move, Turn& turn) {
  int lost = 0;
  bool singly = false;
  Result<void> outcome;
  std::optional<Error> damage;
  const auto giveUp = [&](const Error& cause) { return fail(damage.value_or(cause)); };
  for (std::span<const FileChunk> left = move.file.chunks; !left.empty();) {
    co_await take(turn, move);
    if (!wanted()) co_return giveUp(Error(Errc::kCanceled));
    const bool hold = lost >= kCopiesBeforeHold && !move.kept;
    const size_t count = hold || singly || move.kept ? 1 : chunksPerBatch(move);
    Batch batch{move, turn, left.first(std::min(count, left.size())), hold};
    auto done = co_await moveBatch(batch);
    const Errc code = done ? Errc::kOk : done.error().code;
    if (code == Errc::kCorrupt) damage = done.error();
    // These concern one chunk, or its group: the other chunks can move.
    const bool ofOneChunk = code == Errc::kCorrupt || code == Errc::kReadOnly ||
                            (code == Errc::kNotFound && shares(move));
    if ((ofOneChunk || code == Errc::kNoSpace) && batch.chunks.size() > 1) {
      singly = true;
    } else if (done || ofOneChunk) {
      if (done && options_.moved) options_.moved(batch.chunks);
      if (!done && (outcome || code == Errc::kCorrupt)) outcome = std::move(done);
      left = left.subspan(batch.chunks.size());
      stalledSince_.reset();
      lost = std::min(lost, kCopiesBeforeHold);
    } else if (code == Errc::kLeaseLost && mustMove(move)) {
      if (++lost == 2 * kCopiesBeforeHold) co_return giveUp(done.error());
    } else {
      // kBusy: a mount or an OSD is away. A migration is long enough to meet that.
      const bool away =
          done.error().retryable() || (code == Errc::kBusy && move.reason == Reason::kMigration);
      if (away && !stalledSince_) stalledSince_ = reactor_.now();
      const bool passes = away && reactor_.now() - *stalledSince_ < kCommandPatience;
      if (options_.daemon || !(passes || code == Errc::kWouldBlock)) co_return giveUp(done.error());
      co_await stop_.waitFor(kBetweenTries);
    }
  }
  co_return outcome;
}

Task<Result<void>> Mover::moveBatch(Batch& batch) {
  CO_TRY(co_await link_.refresh());
  const Pool* target = link_.map().pool(batch.move.to.pool);
  const bool migrates = batch.move.reason == Reason::kMigration;
  if (migrates && target != nullptr) CO_TRY(checkTakesWrites(link_.map(), *target));
  batch.rested = batch.renewed = reactor_.now();
  auto reply = co_await link_.ask([&](auto request) {
    auto args = request.initBeginMove();
    args.setIno(batch.move.file.ino.value);
    args.setPool(batch.move.to.pool.value);
    if (migrates) args.setSource(batch.chunks.front().pool.value);
    if (batch.move.kept) args.setKept(batch.chunks.front().id.value);
    args.setHold(batch.hold);
    args.setPausable(options_.daemon);
    auto indexes = args.initIndexes(static_cast<uint32_t>(batch.chunks.size()));
    for (uint32_t i = 0; i < indexes.size(); ++i) indexes.set(i, batch.chunks[i].index);
    if (!shares(batch.move)) return;
    auto near = args.initNear(indexes.size());
    for (uint32_t i = 0; i < near.size(); ++i) near.set(i, batch.chunks[i].original.value);
  });
  CO_TRY(reply);
  const auto begun = tierReply(*reply).getMove();
  batch.id = begun.getId();
  if (batch.id == 0 && shares(batch.move))
    co_return fail(Errc::kNotSupported, "the metadata server cannot deduplicate: update cairn-mds");
  if (batch.id == 0) co_return Result<void>{};
  auto done = co_await copyAndSwitch(batch, begun);
  // If this request is lost, the MDS drops the move with the connection.
  if (!done) (void)co_await link_.ask([&](auto request) { request.setDropMove(batch.id); });
  (void)co_await pacer_.rest(reactor_.now() - batch.rested, moving_, batch.move.urgent);
  co_return done;
}

Task<Result<void>> Mover::copyAndSwitch(Batch& batch, schema::TierReply::Move::Reader begun) {
  const FileInfo file = FileInfo::read(begun.getFile());
  if (usedSincePlan(batch.move, file))
    co_return fail(Errc::kInterrupted, "it was used or changed after it was selected");
  std::vector<ChunkCopy> copies;
  for (auto copy : begun.getCopies()) copies.emplace_back(link_, copy, file.size);
  auto holders = co_await points_.holdersOf(batch.move.to.pool, copies);
  CO_TRY(holders);
  auto copied = co_await reserve(batch, copies);
  const ChunkCopy::Step next = [&] { return step(batch); };
  for (size_t i = 0; i < copies.size() && copied; ++i) {
    const auto pieceBytes =
        static_cast<uint32_t>(pacer_.clientsBusy() && !batch.hold ? kMiB : kMaxIoBytes);
    if (shares(batch.move))
      copied = co_await copies[i].share(batch.chunks[i].original, checked_, pieceBytes, next);
    else if (begun.getBase() != 0)
      copied = co_await copies[i].derive(ChunkId(begun.getBase()), checked_, pieceBytes, next);
    else
      copied = co_await copies[i].run(pieceBytes, next);
  }
  showing_.emplace_back(reactor_.now() + kUsageDelay, std::move(batch.reserved));
  if (!copied && copied.error().code == Errc::kStale) {
    CO_TRY(co_await renew(batch));  // tells a truncated or removed file from a lost chunk
    co_return fail(Errc::kCorrupt, copied.error().message + "; run: cairn fsck");
  }
  CO_TRY(copied);
  if (!holders->inBuckets.empty()) CO_TRY(co_await awaitPoints(batch, std::move(*holders)));
  CO_TRY(co_await link_.ask([&](auto request) {
    auto args = request.initFinishMove();
    args.setMove(batch.id);
    auto written = args.initWritten(static_cast<uint32_t>(copies.size()));
    for (uint32_t i = 0; i < written.size(); ++i) written.set(i, copies[i].target().written);
  }));
  co_return Result<void>{};
}

// The plan assumed an even spread; now the groups are known.
Task<Result<void>> Mover::reserve(Batch& batch, std::vector<ChunkCopy>& copies) {
  const std::shared_ptr<const ClusterMap> map = link_.cluster().map;
  const Pool* pool = map->pool(batch.move.to.pool);
  if (pool == nullptr) co_return fail(Errc::kUnavailable, "the target pool is not in the map");
  std::map<OsdId, uint64_t> needed;
  for (ChunkCopy& copy : copies) {
    auto bytes = co_await copy.measure();
    CO_TRY(bytes);
    if (shares(batch.move)) continue;  // a clone needs no space
    for (OsdId member : pool->pgs[pool->pgOf(copy.target().id).value].osds)
      needed[member] += bytesPerMember(*pool, *bytes);
  }
  const auto fits = [&](bool withReserved) {
    return std::ranges::all_of(needed, [&](const auto& need) {
      const OsdEntry* osd = link_.map().osd(need.first);
      const uint64_t more = need.second + (withReserved ? reserved_[need.first] : 0);
      return osd != nullptr && osd->bytesUsed + more <= bytesAtMark(*osd, kFullPercent);
    });
  };
  // A migration on shared OSDs depends on the room that its moves free. That room shows in the map
  // only after a garbage pass of the MDS and a heartbeat. A larger batch is split first.
  const Pool* source = map->pool(batch.chunks.front().pool);
  const auto servesSource = [&](const auto& need) {
    const OsdEntry* osd = map->osd(need.first);
    return osd != nullptr && source != nullptr && serves(*osd, *source);
  };
  const bool awaitsFreeing = batch.move.reason == Reason::kMigration && copies.size() == 1 &&
                             std::ranges::any_of(needed, servesSource);
  for (TimePoint lastCopy = reactor_.now();;) {
    CO_TRY(co_await link_.refresh());
    for (; !showing_.empty() && showing_.front().first <= reactor_.now(); showing_.pop_front())
      for (auto [member, bytes] : showing_.front().second) reserved_[member] -= bytes;
    if (fits(true)) break;
    if (std::ranges::any_of(reserved_, [](const auto& osd) { return osd.second != 0; }))
      lastCopy = reactor_.now();
    if (reactor_.now() - lastCopy >= kCommandPatience) waitedInVain_ = true;
    if (!fits(false) && (!awaitsFreeing || waitedInVain_))
      co_return fail(Errc::kNoSpace, fullPoolText(*pool));
    // Reserved bytes may count twice for a moment: wait until the map shows the truth.
    if (co_await stop_.waitFor(kBetweenTries)) co_return fail(Errc::kCanceled);
    batch.rested = reactor_.now();
    CO_TRY(co_await renew(batch));
  }
  for (auto [member, bytes] : needed) reserved_[member] += bytes;
  batch.reserved = std::move(needed);
  co_return Result<void>{};
}

Task<Result<void>> Mover::awaitPoints(Batch& batch, RecoveryPoints::Holders holders) {
  auto requests = points_.request(holders);
  if (batch.hold) points_.sendNow();  // clients wait for the file
  release(batch.turn);
  const TimePoint began = reactor_.now();
  auto saved = co_await points_.wait(std::move(holders), std::move(requests),
                                     [&] { return stepWhileWaiting(batch); });
  batch.rested += reactor_.now() - began;  // waiting is no work
  co_return saved;
}

Task<Result<void>> Mover::stepWhileWaiting(Batch& batch) {
  if (stop_.isSet() || (options_.daemon && link_.cluster().paused)) co_return fail(Errc::kCanceled);
  if (reactor_.now() - batch.renewed >= kWaitingRenewal) CO_TRY(co_await renew(batch));
  co_return Result<void>{};
}

Task<Result<void>> Mover::renew(Batch& batch) {
  batch.renewed = reactor_.now();
  CO_TRY(co_await link_.ask([&](auto request) { request.setRenewMove(batch.id); }));
  co_return Result<void>{};
}

Task<Result<void>> Mover::step(Batch& batch) {
  if (options_.daemon && link_.cluster().paused) co_return fail(Errc::kCanceled);
  if (!batch.hold) {  // while clients wait for the file, the rest comes after the switch
    CO_TRY(co_await pacer_.rest(reactor_.now() - batch.rested, moving_, batch.move.urgent));
    batch.rested = reactor_.now();
  }
  if (reactor_.now() - batch.renewed >= kBetweenTries) CO_TRY(co_await renew(batch));
  co_return Result<void>{};
}

}  // namespace cairn::tiering
