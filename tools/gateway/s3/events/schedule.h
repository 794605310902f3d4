// Chooses the next event of a queue to post. New events come first, and each failed event has a
// delay of its own. So an event that always fails does not hold up the others. Pure; one thread.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/units.h"

namespace cairn::s3 {

class DeliverySchedule {
 public:
  static constexpr Duration kFirstDelay = 250ms, kLongestDelay = 1min;

  // True if the caller should list the queue and call plan(). False while next() has not returned
  // all new events of the last plan(). So the MDS need not list the long queue of a dead target
  // again and again.
  [[nodiscard]] bool needsPlan() const { return untried_.empty(); }
  // `names` is the whole queue, oldest first.
  void plan(std::vector<std::string> names, TimePoint now);
  std::optional<std::string> next();
  void failed(const std::string& name, TimePoint now);

 private:
  struct Retry {
    Duration delay = {};
    TimePoint due = {};
  };
  std::deque<std::string> untried_;
  std::multimap<TimePoint, std::string> due_;
  std::map<std::string, Retry> retries_;
};

}  // namespace cairn::s3
