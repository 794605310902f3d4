#include "tools/tierd/service.h"

#include <algorithm>

#include "common/base/text.h"
#include "common/cluster/activity.h"
#include "common/cluster/mix64.h"
#include "common/logging/log.h"
#include "common/metrics/metrics.h"
#include "tools/tierd/rule_text.h"

namespace cairn::tiering {
namespace {

constexpr size_t kMovesPerPass = 200'000;
constexpr size_t kProblemsReported = 8, kProblemBytes = 512, kPoolsReported = 128;
// A file that was written so recently is probably still being written.
constexpr Duration kStillWritten = 10s;
// From a switch until the map shows the freed space: the garbage collector, and a heartbeat.
constexpr Duration kFreeingDelay = 3s;

// The policies that administrators have set.
std::vector<Policy> withoutHeat(const std::vector<PlacedPolicy>& all) {
  std::vector<Policy> out;
  for (const PlacedPolicy& placed : all)
    if (!placed.policy.pin.byHeat) out.push_back(placed.policy);
  return out;
}

}  // namespace

Service::Service(Env& env, Event& stop, Options options)
    : env_(env),
      stop_(stop),
      options_(std::move(options)),
      id_(env.random.next()),
      link_(env, options_.mds),
      walker_(link_, stop),
      heat_(link_, stop, [this](InodeId ino) { return mine(ino); }),
      mover_(link_, stop,
             {.sharePercent = options_.sharePercent,
              .daemon = true,
              .wanted = [this] { return keepsMoving(); },
              .done = [this](const Move& move, const auto& outcome) { moved(move, outcome); }}),
      reported_(env.reactor),
      lostCopies_(env.metrics.counter(
          "tier_lost_copies", "Copies that were discarded because of concurrent writes.")) {}

Task<void> Service::run() {
  TaskScope scope(env_.reactor);
  scope.spawn(report());
  scope.spawn(passes());
  scope.spawn(heat_.run());
  co_await stop_.wait();
  reported_.set();
  co_await link_.close();
  co_await scope.join();
}

bool Service::mine(InodeId ino) const {
  const auto& all = link_.cluster().daemons;
  return all.empty() || all[mix64(ino.value) % all.size()] == id_;
}

Task<void> Service::report() {
  for (bool warned = false; !stop_.isSet(); co_await stop_.waitFor(1s)) {
    auto reply = co_await link_.state([this](auto request) {
      writeReport(request.initReport());
      request.setWithMap(!policies_.empty());
    });
    health_ = reply ? Result<void>() : fail(reply.error());
    if (!reply && !warned && !stop_.isSet())
      env_.log.warning("no files can be moved", {{"reason", reply.error().text()}});
    warned = !reply;
    const Room room(link_.map());
    crowded_ = std::ranges::any_of(policies_, [&](auto& p) { return room.crowded(p.policy.rule); });
    plannedCrowded_ = plannedCrowded_ && crowded_;
    publishGauges();
    reported_.set();
  }
}

void Service::writeReport(schema::TierReport::Builder out) const {
  out.setId(id_);
  out.setHost(options_.host);
  out.setPid(options_.pid);
  out.setRelease(Activity::mine(env_).version);
  out.setPasses(passCount_);
  out.setPassNs(passNs_);
  out.setScanMs(static_cast<uint64_t>(fullWalkTook_ / 1ms));
  out.setFiles(files_);
  out.setLostCopies(lostCopies_);
  out.setLinkedFiles(plan_.linkedFiles);
  std::map<PoolId, std::pair<Amount, Amount>> pools;
  for (const auto& [id, due] : plan_.due) pools[id].first = due;
  for (const auto& [id, done] : moved_) pools[id].second = done;
  auto pool = pools.begin();
  for (auto entry : out.initPools(static_cast<uint32_t>(std::min(pools.size(), kPoolsReported)))) {
    const auto& [due, done] = pool->second;
    entry.setId(pool++->first.value);
    entry.setDueFiles(due.files);
    entry.setDueBytes(due.bytes);
    entry.setMovedFiles(done.files);
    entry.setMovedBytes(done.bytes);
  }
  auto problems =
      out.initProblems(static_cast<uint32_t>(std::min(plan_.problems.size(), kProblemsReported)));
  auto problem = plan_.problems.begin();
  for (uint32_t i = 0; i < problems.size(); ++i)
    problems.set(i, closestUtf8(printable(*problem++).substr(0, kProblemBytes)));
}

void Service::publishGauges() {
  const auto set = [this](const char* name, const char* help, auto value, std::string labels) {
    env_.metrics.gauge(name, help, [value] { return static_cast<double>(value); }, labels);
  };
  env_.metrics.removeGauge("tier_due_bytes");  // a pool may have been removed
  for (const auto& [id, pool] : link_.map().pools)
    set("tier_due_bytes", "Bytes that are due to move into the pool.",
        plan_.due.contains(id) ? plan_.due[id].bytes : 0, metricLabel("pool", pool.name));
  set("tier_waiting_files", "Due files whose target is full or lacks copies.", plan_.waiting, {});
  set("tier_walk_seconds", "Duration of the last walk over all files below rules.",
      std::chrono::duration<double>(fullWalkTook_).count(), {});
}

// Whether the plan was made for other rules, other daemons or emptier pools.
bool Service::outdated() const {
  const Link::Cluster& now = link_.cluster();
  const bool changed = now.version != plannedFor_.version || now.paused != plannedFor_.paused ||
                       now.daemons != plannedFor_.daemons || (crowded_ && !plannedCrowded_);
  // Constant changes must not make every plan useless before its first move.
  return changed && env_.reactor.now() - planned_ >= std::max<Duration>(walkTook_, 500ms);
}

// A long plan is cut short, or new evictions and hot files would wait behind all of it.
bool Service::keepsMoving() const {
  const Duration lifetime = std::max<Duration>(crowded_ ? 1min : 10min, 20 * walkTook_);
  return health_ && !link_.cluster().paused && !outdated() &&
         env_.reactor.now() - planned_ < lifetime;
}

Task<void> Service::passes() {
  while (!stop_.isSet()) {
    co_await reported_.wait();
    reported_.reset();
    const TimePoint now = env_.reactor.now();
    // A crowded pool that the last pass could not relieve is no reason to hurry.
    const bool urgent = crowded_ && lastMove_ > planned_;
    const bool due = urgent || link_.now() >= dueNs_ || now - planned_ >= options_.interval;
    const bool rested = now - planned_ >= (urgent ? 1 : 9) * walkTook_;
    if (!health_ || !(outdated() || (due && rested && !policies_.empty()))) continue;
    if (crowded_ && now - lastMove_ < kFreeingDelay) continue;
    if (auto made = co_await plan(); !made) {
      plannedFor_ = {};
      plan_.problems = {"the last pass failed: " + made.error().text()};
      continue;
    }
    const std::vector<Move> moves = std::exchange(plan_.moves, {});
    co_await mover_.run(moves);
  }
}

Task<Result<void>> Service::loadPolicies() {
  auto policies = co_await link_.policies(false);
  CO_TRY(policies);
  if (withoutHeat(*policies) != withoutHeat(policies_)) {
    fullWalkDue_ = {};
    setbacks_.clear();
  }
  policies_ = std::move(*policies);
  heat_.follow(policies_);
  for (const auto& [own, directory, path] : policies_)
    if (own.pin.pool && !own.pin.holdsAt(link_.now()) && mine(own.ino))
      (void)co_await link_.set(own.ino, [](auto set) { set.setExpire(); });  // or in the next pass
  co_return Result<void>{};
}

Task<Result<void>> Service::plan() {
  CO_TRY(co_await link_.refresh(0s));
  plannedFor_ = link_.cluster();
  plannedCrowded_ = crowded_;
  CO_TRY(co_await loadPolicies());
  const TimePoint began = env_.reactor.now();
  const WallNs now = link_.now();
  const bool full = crowded_ || began >= fullWalkDue_;
  if (full) walker_.forget();
  Planner planner(link_.map(), now, kMovesPerPass);
  auto due = co_await walker_.walkAll(
      policies_, now, [&](const Policy& policy, const FileInfo& file, bool pinnedItself) {
        return planner.consider(policy, file, pinnedItself);
      });
  CO_TRY(due);
  plan_ = std::move(planner).finish();
  planned_ = env_.reactor.now();
  walkTook_ = planned_ - began;
  passNs_ = now;
  ++passCount_;
  if (full) {
    fullWalkTook_ = walkTook_;
    fullWalkDue_ = began + std::min<Duration>(100 * walkTook_, 24h);
    files_ = plan_.files;
  }
  std::erase_if(setbacks_, [this](const auto& s) { return planned_ > s.second.until + 1h; });
  std::erase_if(plan_.moves, [&](const Move& move) {
    const auto setback = setbacks_.find(move.file.ino);
    if (setback != setbacks_.end() && planned_ < setback->second.until) {
      if (!setback->second.problem.empty()) plan_.problems.insert(setback->second.problem);
      return true;
    }
    const bool ageless = move.reason >= Reason::kAge && move.to.after == 0s && !move.urgent;
    return !mine(move.file.ino) || (ageless && move.file.ctimeNs > now - kStillWritten.count());
  });
  // Due files that cannot move are no reason for a pass each second.
  dueNs_ = *due > now || (!plan_.moves.empty() && !plannedFor_.paused) ? *due : kNever;
  co_return Result<void>{};
}

void Service::moved(const Move& move, const Result<void>& outcome) {
  const TimePoint now = env_.reactor.now();
  const std::string pool = poolText(link_.map(), move.to.pool);
  if (outcome) {
    const uint64_t bytes = move.file.bytes();
    lastMove_ = now;
    moved_[move.to.pool].add(bytes);
    --plan_.due[move.to.pool].files;
    plan_.due[move.to.pool].bytes -= bytes;
    setbacks_.erase(move.file.ino);
    env_.metrics.counter("tier_moved_bytes", "Bytes that were moved into the pool.",
                         metricLabel("pool", pool)) += bytes;
    env_.log.debug("moved", {{"path", move.file.path}, {"pool", pool}, {"bytes", bytes}});
    return;
  }
  const Error& error = outcome.error();
  if (error.code == Errc::kStale || error.code == Errc::kCanceled ||
      error.code == Errc::kInterrupted || error.code == Errc::kWouldBlock)
    return;
  // A failure of the cluster concerns many files, and ends for all of them at once.
  const bool general =
      error.retryable() || error.code == Errc::kBusy || error.code == Errc::kNoSpace;
  Setback& setback = setbacks_[move.file.ino];
  setback.pause = std::clamp<Duration>(2 * setback.pause, 1s, general ? options_.interval : 1h);
  setback.until = now + setback.pause;
  if (error.code == Errc::kLeaseLost) {
    ++lostCopies_;
    return;
  }
  setback.problem = general ? error.message : move.file.path + ": " + error.text();
  if (plan_.problems.size() < kProblemsReported && plan_.problems.insert(setback.problem).second)
    env_.log.warning("a file was not moved", {{"path", move.file.path}, {"reason", error.text()}});
}

}  // namespace cairn::tiering
