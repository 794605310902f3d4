#include "mds/history/retention.h"

namespace cairn::mds {

std::optional<uint64_t> HistoryRetention::add(const HistoryEvent& event) {
  const auto topic = topics_.try_emplace(event.topic()).first;
  std::set<uint64_t>& ids = topic->second;
  ids.insert(event.id);
  topicOf_[event.id] = topic;
  if (ids.size() > (event.osd ? kPerOsdTopic : kPerOtherTopic)) return drop(*ids.begin());
  if (topicOf_.size() > kEvents) return drop(topicOf_.begin()->first);
  return std::nullopt;
}

uint64_t HistoryRetention::drop(uint64_t id) {
  const auto topic = topicOf_.extract(id).mapped();
  topic->second.erase(id);
  if (topic->second.empty()) topics_.erase(topic);
  return id;
}

}  // namespace cairn::mds
