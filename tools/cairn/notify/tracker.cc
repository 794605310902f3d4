#include "tools/cairn/notify/tracker.h"

#include <algorithm>
#include <set>

namespace cairn::tools::notify {

void Tracker::observe(TimePoint now, const std::vector<HistoryEvent>& alerts, bool complete) {
  const Duration passed = now - std::exchange(now_, now);
  std::set<HistoryEvent::Topic> present;
  for (const HistoryEvent& alert : alerts) {
    const auto known = entries_.find(alert.topic());
    // A maintenance hides new alerts, but does not end those that were reported.
    if (alert.planned && (known == entries_.end() || !counts(known->second))) continue;
    present.insert(alert.topic());
    Entry& entry = entries_[alert.topic()];
    // A poll after a pause counts too, or failures that last for one poll would never add up.
    if (known != entries_.end()) entry.presentFor += passed;
    entry.goneSince.reset();
    entry.alert = alert;
  }
  for (auto& [topic, entry] : entries_)
    if (!entry.goneSince && !present.contains(topic) && (complete || topic.first == kUnreachable))
      entry.goneSince = now;
  std::erase_if(entries_,
                [this](const auto& e) { return !counts(e.second) && isGoneFor(e.second, delay_); });
}

// One alert that has waited for the whole delay causes a message. Those that have waited for half
// of it go along, because the OSDs of a host do not fail or return in the same instant.
std::optional<News> Tracker::due() const {
  if (now_ < notBefore_) return std::nullopt;
  News news;
  bool send = false;
  for (const auto& [topic, e] : entries_) {
    if (counts(e) && isGoneFor(e, delay_ / 2)) {
      news.ended.push_back(e.alert);
      send |= isGoneFor(e, delay_);
    } else if (e.told) {
      news.lasting.push_back(e.alert);
      send |= repeat_ > 0s && !e.goneSince && now_ - deliveredAt_ >= repeat_;
    } else if (!e.goneSince && e.presentFor >= delay_ / 2) {
      news.begun.push_back(e.alert);
      send |= counts(e);
    }
  }
  if (!send) return std::nullopt;
  return news;
}

void Tracker::delivered(const News& news) {
  for (const HistoryEvent& alert : news.begun) entries_.at(alert.topic()).told = true;
  for (const HistoryEvent& alert : news.ended) entries_.erase(alert.topic());
  deliveredAt_ = now_;
  notBefore_ = now_ + delay_;
  backoff_ = {};
}

void Tracker::failed(TimePoint now) {
  backoff_ = std::clamp<Duration>(2 * backoff_, 1s, 5min);
  notBefore_ = now + backoff_;
}

}  // namespace cairn::tools::notify
