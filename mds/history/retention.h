// Chooses the events that leave the history. Each *topic* (a kind of event with one subject) has
// its own limit. So an OSD that goes down and up again and again pushes out its own older events,
// and cannot fill the history. One thread.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "common/cluster/history_event.h"

namespace cairn::mds {

class HistoryRetention {
 public:
  static constexpr size_t kEvents = 20'000, kPerOsdTopic = 100, kPerOtherTopic = 1000;

  // Counts the event. Returns the id of the event that must make room for it, if any.
  std::optional<uint64_t> add(const HistoryEvent& event);

 private:
  using Topics = std::map<HistoryEvent::Topic, std::set<uint64_t>>;
  uint64_t drop(uint64_t id);

  Topics topics_;
  std::map<uint64_t, Topics::iterator> topicOf_;
};

}  // namespace cairn::mds
