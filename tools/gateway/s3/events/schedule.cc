#include "tools/gateway/s3/events/schedule.h"

#include <algorithm>
#include <utility>

namespace cairn::s3 {

void DeliverySchedule::plan(std::vector<std::string> names, TimePoint now) {
  auto earlier = std::exchange(*this, {}).retries_;
  for (std::string& name : names) {
    if (auto retry = earlier.extract(name)) {
      if (retry.mapped().due <= now) due_.emplace(retry.mapped().due, std::move(name));
      retries_.insert(std::move(retry));
    } else {
      untried_.push_back(std::move(name));
    }
  }
}

std::optional<std::string> DeliverySchedule::next() {
  if (!untried_.empty()) {
    std::string name = std::move(untried_.front());
    untried_.pop_front();
    return name;
  }
  if (due_.empty()) return std::nullopt;
  return std::move(due_.extract(due_.begin()).mapped());
}

void DeliverySchedule::failed(const std::string& name, TimePoint now) {
  Retry& retry = retries_[name];
  retry.delay = std::clamp(2 * retry.delay, kFirstDelay, kLongestDelay);
  retry.due = now + retry.delay;
}

}  // namespace cairn::s3
