// A *courier* posts the events of one queue to its target. Each gateway has a courier for each
// target, and the couriers of a target take turns (README.md). One reactor thread.
//
// Invariant: an event leaves the queue only after the webhook has answered it with 2xx.
#pragma once

#include <array>

#include "tools/gateway/s3/credentials.h"
#include "tools/gateway/s3/events/queue.h"
#include "tools/gateway/s3/events/schedule.h"
#include "tools/gateway/s3/events/webhook.h"

namespace cairn::s3 {

// Finds the directory of the buckets.
using RootFinder = std::function<Task<Outcome<Attr>>(Store&)>;

// The metrics of one target.
struct EventProbe {
  EventProbe(Env& env, const std::string& target);
  uint64_t &queued, &delivered, &failures, &refused, &dropped;
  std::shared_ptr<uint64_t> backlog = std::make_shared<uint64_t>();  // the registry shares it
};

class Courier {
 public:
  // `store` and `credentials` must outlive the courier.
  Courier(Store& store, Credentials& credentials, RootFinder findRoot, std::string name);

  // Runs until stop(). Follows changes of the target, and is idle while the target does not exist.
  Task<void> run();
  void stop();
  // Call after adding an event. The events of other gateways are noticed within a second.
  void wake() { woken_.set(); }

  EventProbe probe;

 private:
  static constexpr size_t kLanes = 8;  // requests to the webhook at once
  struct Turn {
    EventQueue queue;
    File lock;
    uint64_t delivered = 0, failuresInARow = 0;
  };

  [[nodiscard]] std::optional<EventTarget> configured();
  Task<Outcome<std::optional<EventQueue>>> findQueue();
  Task<void> keepMeasuring();
  Task<Outcome<void>> takeTurn();
  Task<void> runLane(Turn& turn, std::unique_ptr<Webhook>& webhook);
  Task<Outcome<void>> deliver(Turn& turn, std::unique_ptr<Webhook>& webhook, std::string name);
  void complain(const std::string& event, const Fault& fault);

  Store& store_;
  Reactor& reactor_;
  Credentials& credentials_;
  const RootFinder findRoot_;
  const std::string name_;
  Event woken_, stopped_;
  std::atomic<bool> canceled_ = false;  // `stopped_` for the threads of the webhooks
  std::optional<EventTarget> target_;
  std::array<std::unique_ptr<Webhook>, kLanes> webhooks_;  // to `target_`; null until needed
  DeliverySchedule schedule_;
  Duration pause_;  // after a turn
  TimePoint nextComplaint_ = {};
};

}  // namespace cairn::s3
