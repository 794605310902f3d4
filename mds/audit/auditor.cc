#include "mds/audit/auditor.h"

#include <algorithm>

#include "common/config/config.h"
#include "common/disk/disk.h"
#include "common/logging/log.h"
#include "leveldb/env.h"
#include "mds/audit/sealing_key.h"

namespace cairn::mds {
namespace {

constexpr Duration kTendInterval = 1s;
constexpr Duration kClockJump = 1h;
constexpr uint64_t kRecordsPerBlock = 2048;
constexpr uint32_t kNamesAtOnce = 512;
constexpr int kSearchSteps = 16;

// Expiry removes whole files: a sixteenth of the space at most.
uint64_t trailFileBytes(const AuditOptions& o) {
  return std::min(8 * kMiB, o.spaceBytes / 16);
}

std::string settingsText(const AuditOptions& o) {
  return "space " + formatBytes(o.spaceBytes) + ", keep " + formatDuration(o.keep) +
         ", when full " + (o.refuseWhenFull ? "refuse" : "drop") +
         (o.forward.empty() ? "" : ", forward " + o.forward);
}

capnp::Data::Reader trailData(std::string_view bytes) {
  return {reinterpret_cast<const kj::byte*>(bytes.data()), bytes.size()};
}

}  // namespace

Auditor::Auditor(Env& env, StateMachine& state, Proposer& proposer, std::string directory,
                 AuditOptions options)
    : env_(env),
      state_(state),
      trail_(state.trail()),
      proposer_(proposer),
      directory_(std::move(directory)),
      options_(std::move(options)),
      tending_(env.reactor),
      usingFiles_(env.reactor),
      archive_(env.kv.secretFiles(), directory_, trailFileBytes(options_)),
      steadySince_(env.reactor.now()),
      steadySinceWall_(env.reactor.wallNow()),
      stopped_(env.reactor),
      scope_(env.reactor) {}

Task<Result<void>> Auditor::propose(std::function<void(schema::AuditChange::Builder)> fill) {
  Draft draft(128 + options_.forward.size() / 8);
  fill(draft.mutation().initAudit());
  auto done = co_await proposer_.propose(std::move(draft));
  if (!done && done.error().code == Errc::kUnavailable) logEnded_ = fail(done.error());
  CO_TRY(done);
  co_return Result<void>{};
}

Task<Result<void>> Auditor::start() {
  if (!options_.on && trail_.last() == 0) co_return Result<void>{};
  if (!options_.forward.empty()) {
    auto to = audit::Destination::parse(options_.forward);
    if (!to) co_return fail(Errc::kInvalid, "mds.audit_forward: " + to.error().message);
    forwarder_.emplace(env_, *to, directory_ + "/forwarded",
                       [this](AuditSearch& s) { return search(s); });
  }
  const auto resumed = co_await resume();
  if (resumed) co_return resumed;
  if (options_.on)
    co_return fail(resumed.error().code, "audit trail: " + resumed.error().message + "; make " +
                                             directory_ +
                                             " usable, or start with mds.audit = false");
  problem_ = resumed.error().text();
  co_return co_await propose([](auto change) { change.initStart().setOn(false); });
}

Task<Result<void>> Auditor::resume() {
  CO_TRY(co_await env_.disk.makeDirectory(directory_));
  auto newest = co_await onFiles([&, archived = trail_.archived(), last = trail_.last()] {
    static_cast<void>(
        env_.kv.secretFiles().CreateDir(directory_));  // the simulator has two filesystems
    return archive_.open(archived, last);
  });
  CO_TRY(newest);
  // Restored metadata may be behind the files.
  Result<std::string> seal;
  if (newest->last > trail_.last())
    seal = co_await newestSealInFiles(newest->last);
  else
    appended_ = newest->last;
  CO_TRY(seal);
  static_cast<void>(co_await markArchived());  // archive() tries again
  const uint64_t lastBefore = std::max(newest->last, trail_.last());
  CO_TRY(co_await propose([&](auto change) {
    auto start = change.initStart();
    start.setOn(options_.on);
    start.setLast(newest->last);
    start.setHead(trailData(audit::rawOf(newest->after)));
    start.setSeal(trailData(*seal));
    start.setSettings(settingsText(options_));
  }));
  CO_TRY(co_await list());
  started_ = true;
  scope_.spawn(run());
  scope_.spawn(fillNames());
  if (forwarder_) scope_.spawn(forwarder_->run(lastBefore));
  co_return Result<void>{};
}

Task<Result<std::string>> Auditor::newestSealInFiles(uint64_t last) {
  AuditSearch search{.query = {.ops = {std::string(audit::kSealOp)}}, .next = last, .limit = 1};
  CO_TRY(co_await onFiles([&] {
    while (search.next != 0 && !search.full()) archive_.search(search, last);
    return Result<void>{};
  }));
  auto found = audit::decodeRun(search.found);
  CO_TRY(found);
  co_return found->empty() ? "" : found->front().detail;
}

Task<void> Auditor::close() {
  stopped_.set();
  if (forwarder_) forwarder_->stop();
  co_await scope_.join();
  static_cast<void>(co_await sealAll());  // after a failure the database keeps the records
}

Task<uint64_t> Auditor::shortfall() {
  const uint64_t wanted = 2 * options_.reserveBytes;
  const auto free = co_await env_.disk.freeBytes(directory_);
  co_return wanted - std::min(wanted, free.value_or(wanted));
}

// A command that meets a damaged table stops the MDS, again at each replay. So the leader looks
// first, and further ahead than the command will.
Result<void> Auditor::nextNamesReadable() const {
  auto all = state_.records();
  TRY(all);
  KvIterator* records = all->get();
  records->seek(trail_.names().cursor());
  for (uint32_t i = 0; i < 4 * kNamesAtOnce && records->valid(); ++i) records->next();
  return records->status();
}

Task<void> Auditor::fillNames() {
  while (trail_.on() && !trail_.names().complete() && !stopped_.isSet()) {
    if (co_await shortfall() != 0) {
      co_await stopped_.waitFor(kTendInterval);
    } else if (auto readable = nextNamesReadable(); !readable) {
      fillProblem_ = readable.error().text();
      break;
    } else if (!co_await propose([](auto change) { change.setFillNames(kNamesAtOnce); })) {
      break;
    }
  }
}

Task<void> Auditor::run() {
  TimePoint sealAt = env_.reactor.now();
  while (!co_await stopped_.waitFor(kTendInterval)) {
    const bool due = env_.reactor.now() >= sealAt;
    if (!due && trail_.last() - trail_.archived() < kRecordsPerBlock) continue;
    const auto done = co_await tend(due);
    if (done && due) sealAt = env_.reactor.now() + options_.sealInterval - kTendInterval;
    if (!done && problem_.empty())
      env_.log.error("the audit trail is not archived", {{"reason", done.error().text()}});
    problem_ = done ? "" : done.error().text();
  }
}

Task<Result<void>> Auditor::sealAll() {
  if (!started_) co_return Result<void>{};
  co_return co_await tend(true);
}

bool Auditor::clockIsSteady() {
  const TimePoint now = env_.reactor.now();
  const WallNs wall = env_.reactor.wallNow();
  if (std::chrono::abs(Duration(wall - steadySinceWall_) - (now - steadySince_)) > kClockJump) {
    steadySince_ = now;
    steadySinceWall_ = wall;
  }
  return now - steadySince_ >= options_.clockTrustedAfter;
}

Task<uint64_t> Auditor::firstToKeep() {
  const uint64_t nearlyFull = options_.spaceBytes - trailFileBytes(options_);
  uint64_t room = nearlyFull;
  // Other files that fill the disk must not wipe out the whole trail.
  if (const uint64_t lacking = co_await shortfall(); lacking != 0)
    room = std::min(room, std::max(options_.reserveBytes,
                                   listing_.totalBytes - std::min(listing_.totalBytes, lacking)));
  if (options_.refuseWhenFull) room = UINT64_MAX;
  const bool steady = clockIsSteady();
  const int64_t nowUs = env_.reactor.wallNow() / 1000, keepUs = options_.keep / 1us;
  co_return co_await onFiles([&] {
    const uint64_t byClock = archive_.firstToKeep(room, nowUs - keepUs, nowUs);
    if (byClock == 0 || steady) return byClock;
    // The clock may be wrong. A full trail cannot wait to find out, but loses only what it must.
    const uint64_t forRoom = std::min(byClock, archive_.firstToKeep(nearlyFull, INT64_MIN, nowUs));
    return std::max(forRoom,
                    archive_.firstToKeep(room, archive_.confirmedTime(nowUs) - keepUs, nowUs));
  });
}

Task<Result<void>> Auditor::tend(bool sealing) {
  auto turn = co_await tending_.lock();
  CO_TRY(logEnded_);
  CO_TRY(co_await env_.disk.makeDirectory(directory_));  // it may have been removed
  Result<void> written = co_await archive(false);
  CO_TRY(co_await list());
  const uint64_t first = co_await firstToKeep();
  expiredBefore_ = std::max(expiredBefore_, first);
  // After a restore, a note can name a record that was lost.
  if (listing_.notedFirst <= trail_.last())
    expiredBefore_ = std::max(expiredBefore_, listing_.notedFirst);
  // A seal announces the new beginning before files go: otherwise they would count as missing.
  // Only a full disk reverses the order. A note then keeps the beginning across a restart.
  if (written && (sealing || first != 0)) {
    written = co_await seal(expiredBefore_);
    if (written && listing_.notedFirst != 0) {
      const auto removed = co_await onFiles([&] { return archive_.removeNotes(); });
      if (!removed)
        env_.log.warning("an outdated note of the audit trail cannot be removed",
                         {{"reason", removed.error().text()}});
    }
  }
  if (first != 0 && (written || written.error().code == Errc::kNoSpace)) {
    Result<void> noted;
    if (!written) noted = co_await onFiles([&] { return archive_.noteFirst(first); });
    if (!noted)  // the disk needs the space all the same
      env_.log.warning("expired audit records may count as missing after a restart",
                       {{"before", first}, {"reason", noted.error().text()}});
    CO_TRY(co_await onFiles([&] { return archive_.removeBefore(first); }));
    env_.log.info("audit records expired", {{"before", first}});
  }
  CO_TRY(co_await list());
  co_return written;
}

Task<Result<void>> Auditor::list() {
  auto listing = co_await onFiles([&] { return archive_.list(); });
  CO_TRY(listing);
  listing_ = std::move(*listing);
  co_return Result<void>{};
}

// Without `all`, records that fill no block stay in the database.
Task<Result<void>> Auditor::archive(bool all) {
  CO_TRY(co_await markArchived());  // or the records of a failed attempt would be appended twice
  const uint64_t last = trail_.last();
  while (last - trail_.archived() >= (all ? 1 : kRecordsPerBlock)) {
    auto run = trail_.read(trail_.archived() + 1, last, audit::kRunBytes);
    CO_TRY(run);
    CO_TRY(co_await onFiles([&] { return archive_.append(run->before, run->bytes); }));
    appended_ = run->last;
    CO_TRY(co_await markArchived());
  }
  co_return Result<void>{};
}

Task<Result<void>> Auditor::markArchived() {
  if (appended_ <= trail_.archived()) co_return Result<void>{};
  CO_TRY(co_await proposer_.shareFiles(FileArea::kAudit));
  co_return co_await propose([&](auto change) { change.setArchived(appended_); });
}

Task<Result<audit::Digest>> Auditor::sealingKey() {
  audit::Digest fresh;
  for (uint8_t& byte : fresh)
    byte =
        static_cast<uint8_t>(options_.secretRandom ? options_.secretRandom() : env_.random.next());
  auto secret = co_await onFiles([&, previous = audit::Seal::decode(trail_.seal())] {
    return advanceSealingKey(env_.kv.secretFiles(), directory_ + "/key", previous, fresh);
  });
  if (secret) CO_TRY(co_await proposer_.shareFiles(FileArea::kAudit));
  co_return secret;
}

// A seal is in the files before its key is destroyed and before OSDs get it. So the files, the key
// and the OSDs agree even if the database is lost.
Task<Result<void>> Auditor::seal(uint64_t first) {
  const auto previous = audit::Seal::decode(trail_.seal());
  // Of the records after `number`, one is the seal itself.
  if (!previous || trail_.last() > previous->number + 1 || first > previous->first) {
    if (published_ != trail_.seal()) CO_TRY(co_await archive(true));
    auto secret = co_await sealingKey();
    CO_TRY(secret);
    audit::Seal next{.cluster = state_.map().cluster,
                     .first = std::max<uint64_t>(first, previous ? previous->first : 1),
                     .number = trail_.last(),
                     .timeUs = env_.reactor.wallNow() / 1000,
                     .head = trail_.head()};
    if (previous) next.previous = audit::sha256(trail_.seal());
    next.sign(*secret);
    if (previous && next.key != previous->nextKey)
      env_.log.warning("the sealing key of the audit trail was lost; a new key replaces it");
    CO_TRY(co_await propose([&](auto change) { change.setSeal(trailData(next.encode())); }));
  }
  if (published_ == trail_.seal()) co_return Result<void>{};
  CO_TRY(co_await archive(true));
  CO_TRY(co_await sealingKey());
  published_ = trail_.seal();
  co_return Result<void>{};
}

Task<Result<bool>> Auditor::search(AuditSearch& search) {
  auto ended = [&] { return search.next == 0 || search.next > trail_.last(); };
  for (int step = 0; step < kSearchSteps && !search.full() && !ended(); ++step) {
    const uint64_t archived = trail_.archived();
    if (search.next <= archived) {
      CO_TRY(co_await onFiles([&] {
        archive_.search(search, archived);
        return Result<void>{};
      }));
      continue;
    }
    uint64_t first = search.next, last = search.next;
    if (search.oldestFirst)
      last = std::min(trail_.last(), first + kRecordsPerBlock);
    else
      first -= std::min(kRecordsPerBlock, first - archived - 1);
    auto run = trail_.read(first, last, SIZE_MAX);
    CO_TRY(run);
    CO_TRY(co_await onFiles([&] { return search.look(run->bytes); }));
  }
  co_return ended();
}

}  // namespace cairn::mds
