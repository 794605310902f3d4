// Turns changes of objects into queued events, and owns the couriers. One reactor thread.
//
// A change has three steps: Notifier::prepare(), the change itself, and Notice::queue(). The reply
// to the client must come after all three.
#pragma once

#include "tools/gateway/s3/bucket.h"
#include "tools/gateway/s3/events/courier.h"
#include "tools/gateway/s3/events/rules.h"

namespace cairn::s3 {

// The permission to change one key. If a rule matches the key, the notice holds the key's *event
// lock*, so the events of a key are queued in the order of its changes.
class Notice {
 public:
  // Adds an event for each rule that asks for `kind`. Durable when it completes.
  // Errors: kUnavailable.
  Task<Outcome<void>> queue(EventKind kind, ChangedObject object);
  // True if no rule matches the change.
  [[nodiscard]] bool empty() const { return recipients_.empty(); }

 private:
  friend class Notifier;
  struct Recipient {
    std::string rule;
    EventKinds kinds;
    Courier* courier;
    bool dropsWhenFull;
    std::optional<EventQueue> queue = {};  // absent if the events are dropped
  };
  ObjectEvent event_;
  std::vector<Recipient> recipients_;
  File lock_;
};

class Notifier {
 public:
  // `credentials` must outlive the notifier.
  Notifier(Store store, Credentials& credentials, RootFinder findRoot);

  // Starts to deliver the queues of all targets, including targets that are added later.
  void start() { tasks_.spawn(followTargets()); }
  void stop();
  // Requires: stop() was called, and no Notice exists.
  Task<void> close() { return tasks_.join(); }

  // Errors: kInvalidArgument if there is no such target, or the bucket may not use it.
  Outcome<EventTarget> targetFor(const std::string& bucket, const std::string& name);
  // Call before a change that can cause one of `kinds`. `event` gives the sender, the bucket and
  // the key. If no rule matches, the call sends no request to the cluster. `rules` must outlive the
  // call. `bucket` must outlive the notice.
  // Errors: kSlowDown if a queue is full; kUnavailable if a target is missing; kKeyTooLong.
  Task<Outcome<Notice>> prepare(Bucket& bucket, const EventRules& rules, EventKinds kinds,
                                ObjectEvent event);

 private:
  Courier& courierOf(const std::string& target);
  Task<void> followTargets();
  Task<Outcome<Notice::Recipient>> admit(Store& store, const EventRule& rule, ObjectEvent event);

  Store store_;
  Credentials& credentials_;
  const RootFinder findRoot_;
  std::map<std::string, Courier> couriers_;  // by target; never erased, as notices point to them
  Event stopped_;
  TaskScope tasks_;
};

}  // namespace cairn::s3
