#include "tools/gateway/s3/events/courier.h"

#include <algorithm>

#include "common/logging/log.h"
#include "common/metrics/metrics.h"
#include "tools/gateway/s3/standby.h"

namespace cairn::s3 {

namespace {

// Even a healthy target has a pause, so that many events share the lock and the listing of a turn.
constexpr Duration kShortestTurnPause = 50ms, kLongestTurnPause = 4s;
constexpr Duration kSlowestRejection = 1s;  // a slower one counts as a failure of the webhook
constexpr Duration kRetryTimePerTurn = 2s;
// The webhook works, but does not accept this event. Never sent to a client.
constexpr Code kEventRejected{"EventRejected", 400};

uint64_t& targetCounter(Env& env, const std::string& target, const char* name, const char* help) {
  return env.metrics.counter(name, help, metricLabel("target", target));
}

}  // namespace

EventProbe::EventProbe(Env& env, const std::string& target)
    : queued(targetCounter(env, target, "s3_events_queued", "Events that were queued")),
      delivered(targetCounter(env, target, "s3_events_delivered", "Events that were accepted")),
      failures(targetCounter(env, target, "s3_events_failures", "Failed attempts to deliver")),
      refused(targetCounter(env, target, "s3_events_refused", "Changes refused by a full queue")),
      dropped(targetCounter(env, target, "s3_events_dropped", "Events that could not be queued")) {
  env.metrics.gauge(
      "s3_events_backlog", "Undelivered events of all gateways",
      [count = backlog] { return static_cast<double>(*count); }, metricLabel("target", target));
}

Courier::Courier(Store& store, Credentials& credentials, RootFinder findRoot, std::string name)
    : probe(store.env, name),
      store_(store),
      reactor_(store.env.reactor),
      credentials_(credentials),
      findRoot_(std::move(findRoot)),
      name_(std::move(name)),
      woken_(reactor_),
      stopped_(reactor_),
      pause_(kShortestTurnPause) {}

void Courier::stop() {
  canceled_ = true;
  stopped_.set();
  woken_.set();
}

std::optional<EventTarget> Courier::configured() {
  const auto& targets = credentials_.accounts().targets;
  const auto found = targets.find(name_);
  return found == targets.end() ? std::nullopt : std::optional(found->second);
}

void Courier::complain(const std::string& event, const Fault& fault) {
  if (canceled_) return;
  ++probe.failures;
  if (reactor_.now() < nextComplaint_) return;
  nextComplaint_ = reactor_.now() + 1min;
  store_.env.log.warning("cannot deliver an S3 event; it stays in the queue",
                         {{"target", name_}, {"entry", event}, {"reason", fault.message}});
}

// A queue in a mirror's target counts as absent: the gateways of the source deliver its events.
Task<Outcome<std::optional<EventQueue>>> Courier::findQueue() {
  auto root = co_await findRoot_(store_);
  CO_TRY(root);
  auto queue = co_await EventQueue::find(store_, *root, name_);
  if (!queue || !*queue || (*queue)->size() == 0) co_return queue;
  auto standby = co_await inMirrorTarget(store_, root->ino);
  CO_TRY(standby);
  if (*standby) co_return std::nullopt;
  co_return queue;
}

Task<void> Courier::keepMeasuring() {
  do {
    auto queue = co_await findQueue();
    if (queue) *probe.backlog = *queue ? (*queue)->size() : 0;
    if (!queue || *probe.backlog != 0) wake();  // the turn reports the error
  } while (!co_await stopped_.waitFor(1s));
}

Task<void> Courier::run() {
  TaskScope measuring(reactor_);
  measuring.spawn(keepMeasuring());
  do {
    co_await woken_.wait();
    if (canceled_) break;
    woken_.reset();
    if (auto done = co_await takeTurn(); !done) complain("", done.error());
  } while (!co_await stopped_.waitFor(pause_));
  co_await measuring.join();
}

Task<Outcome<void>> Courier::takeTurn() {
  if (auto now = configured(); now != target_) {
    target_ = std::move(now);
    webhooks_ = {};
    schedule_ = {};
  }
  if (!target_) co_return Outcome<void>{};
  auto queue = co_await findQueue();
  CO_TRY(queue);
  if (!*queue || (*queue)->size() == 0) co_return Outcome<void>{};
  auto lock = co_await (*queue)->tryLock();
  CO_TRY(lock);
  if (!*lock) co_return Outcome<void>{};
  Turn turn{**queue, std::move(*lock)};
  if (schedule_.needsPlan()) {
    auto names = co_await turn.queue.names();
    CO_TRY(names);
    schedule_.plan(std::move(*names), reactor_.now());
  }
  TaskScope lanes(reactor_);
  for (auto& webhook : webhooks_) lanes.spawn(runLane(turn, webhook));
  co_await lanes.join();
  const bool down = turn.delivered == 0 && turn.failuresInARow != 0;
  pause_ = down ? std::min(2 * pause_, kLongestTurnPause) : kShortestTurnPause;
  if (down || turn.delivered != 0) wake();  // the queue may hold more
  co_return Outcome<void>{};
}

Task<void> Courier::runLane(Turn& turn, std::unique_ptr<Webhook>& webhook) {
  const TimePoint retriesEnd = reactor_.now() + kRetryTimePerTurn;
  while (!canceled_ && turn.failuresInARow < kLanes && configured() == target_) {
    const auto name = schedule_.next();
    if (!name) break;
    auto done = co_await deliver(turn, webhook, *name);
    if (done) continue;
    const bool rejected = done.error().code == kEventRejected;
    if (!rejected) ++turn.failuresInARow;
    schedule_.failed(*name, reactor_.now());
    complain(*name, done.error());
    // Only the next turn finds new events, so it must not wait for thousands of retries.
    if (rejected && schedule_.needsPlan() && reactor_.now() >= retriesEnd) break;
  }
}

Task<Outcome<void>> Courier::deliver(Turn& turn, std::unique_ptr<Webhook>& webhook,
                                     std::string name) {
  auto message = co_await turn.queue.message(name);
  CO_TRY(message);
  if (message->empty()) co_return Outcome<void>{};
  if (!webhook) {
    auto opened = Webhook::open(reactor_, *target_, canceled_);
    CO_TRY(opened);
    webhook = std::move(*opened);
  }
  const TimePoint promptUntil = reactor_.now() + kSlowestRejection;
  auto posted = co_await webhook->post(std::move(*message));
  if (!posted) {
    const bool rejected = posted.error().code == Errc::kInvalid && reactor_.now() <= promptUntil;
    co_return refuse(rejected ? kEventRejected : kUnavailable, posted.error().message);
  }
  ++probe.delivered;
  CO_TRY(co_await turn.queue.remove(std::move(name), turn.lock));
  ++turn.delivered;
  turn.failuresInARow = 0;
  co_return Outcome<void>{};
}

}  // namespace cairn::s3
