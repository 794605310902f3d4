#include "tools/gateway/s3/events/notifier.h"

#include <algorithm>

#include "common/base/text.h"

namespace cairn::s3 {

Task<Outcome<void>> Notice::queue(EventKind kind, ChangedObject object) {
  Outcome<void> result;
  for (Recipient& to : recipients_) {
    if ((to.kinds & kind) == 0) continue;
    if (!to.queue) {
      ++to.courier->probe.dropped;
      continue;
    }
    event_.name = eventName(kind);
    event_.rule = to.rule;
    event_.object = object;
    if (auto added = co_await to.queue->add(event_)) {
      ++to.courier->probe.queued;
      to.courier->wake();
    } else {
      ++to.courier->probe.dropped;
      if (to.dropsWhenFull && noRoom(added.error())) continue;
      result = refuse(kUnavailable, "the change was made, but its event cannot be queued (" +
                                        added.error().message + "); repeat the request");
    }
  }
  co_return result;
}

Notifier::Notifier(Store store, Credentials& credentials, RootFinder findRoot)
    : store_(std::move(store)),
      credentials_(credentials),
      findRoot_(std::move(findRoot)),
      stopped_(store_.env.reactor),
      tasks_(store_.env.reactor) {
  store_.caller = client::ownCaller();
  store_.caller.process = "s3-events";
}

void Notifier::stop() {
  stopped_.set();
  for (auto& [name, courier] : couriers_) courier.stop();
}

Courier& Notifier::courierOf(const std::string& target) {
  const auto [at, added] = couriers_.try_emplace(target, store_, credentials_, findRoot_, target);
  if (added && !stopped_.isSet()) tasks_.spawn(at->second.run());
  return at->second;
}

Task<void> Notifier::followTargets() {
  do {
    for (const auto& [name, target] : credentials_.accounts().targets) courierOf(name);
  } while (!co_await stopped_.waitFor(1s));
}

// Both reasons have one message, so that a bucket's owner cannot discover the targets of others.
Outcome<EventTarget> Notifier::targetFor(const std::string& bucket, const std::string& name) {
  const auto& targets = credentials_.accounts().targets;
  if (const auto found = targets.find(name); found != targets.end()) {
    const EventTarget& target = found->second;
    if (target.buckets.empty() || std::ranges::count(target.buckets, bucket) != 0) return target;
  }
  return refuse(kInvalidArgument,
                "the gateway has no target " + quotedName(name) +
                    " for this bucket; ask the administrator to add it to gateway.s3_keys, or take "
                    "it out of the bucket's notification configuration");
}

Task<Outcome<Notice::Recipient>> Notifier::admit(Store& store, const EventRule& rule,
                                                 ObjectEvent event) {
  constexpr size_t kLaterFieldsBytes = 200;  // the event's name, the version, the ETag and the size
  event.rule = rule.id;
  if (encodeEvent(event).size() + kLaterFieldsBytes > kMaxSymlinkBytes)
    co_return refuse(kKeyTooLong, "the key is too long for an event; change this file on a mount");
  const auto target = targetFor(event.bucket, rule.target);
  if (!target) co_return refuse(kUnavailable, target.error().message);
  auto root = co_await findRoot_(store);
  CO_TRY(root);
  auto queue = co_await EventQueue::findOrMake(store, *root, rule.target);
  Courier& courier = courierOf(rule.target);
  Notice::Recipient recipient{rule.id, rule.kinds, &courier, target->dropsWhenFull};
  if (!queue && target->dropsWhenFull && noRoom(queue.error())) co_return recipient;
  CO_TRY(queue);
  const bool full = queue->size() >= target->queueLimit;
  if (full && !target->dropsWhenFull) {
    ++courier.probe.refused;
    co_return refuse(kSlowDown, "the event queue of the target " + rule.target +
                                    " is full, so nothing was changed; ask the administrator to "
                                    "repair its webhook or raise its queue_limit");
  }
  if (!full) recipient.queue = *queue;
  co_return recipient;
}

Task<Outcome<Notice>> Notifier::prepare(Bucket& bucket, const EventRules& rules, EventKinds kinds,
                                        ObjectEvent event) {
  Notice notice;
  for (const EventRule& rule : rules.list) {
    // Deleting an impossible key such as "../x" succeeds, but receivers must not see that key.
    if (!rule.matches(kinds, event.key) || !checkPath(event.key)) continue;
    auto recipient = co_await admit(bucket.store(), rule, event);
    CO_TRY(recipient);
    notice.recipients_.push_back(std::move(*recipient));
  }
  if (notice.empty()) co_return notice;
  auto lock = co_await bucket.lockEvents(event.key);
  if (!lock && noRoom(lock.error()) &&
      std::ranges::all_of(notice.recipients_, &Notice::Recipient::dropsWhenFull)) {
    for (Notice::Recipient& to : notice.recipients_) to.queue.reset();
    co_return notice;
  }
  CO_TRY(lock);
  notice.lock_ = std::move(*lock);
  notice.event_ = std::move(event);
  co_return notice;
}

}  // namespace cairn::s3
