// Decides when one receiver gets a message, and which alerts it names. There is no queue: after a
// failed delivery, the next message is built anew and includes what the receiver has missed. No
// I/O; one thread.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "common/cluster/history_event.h"

namespace cairn::tools::notify {

// The only kind of alert that does not come from the MDS.
inline constexpr const char* kUnreachable = "mds-unreachable";

struct News {
  std::vector<HistoryEvent> begun = {}, lasting = {}, ended = {};
};

class Tracker {
 public:
  // If `repeat` is 0, there are no reminders.
  Tracker(Duration delay, Duration repeat) : delay_(delay), repeat_(repeat) {}

  // `alerts` lists the current alerts. If `complete` is true, a known alert that the list lacks
  // counts as gone. If `complete` is false, this applies only to kUnreachable; the alerts of the
  // MDS that the list lacks keep their state.
  void observe(TimePoint now, const std::vector<HistoryEvent>& alerts, bool complete);
  // The message that is due after the last observe(). Then call delivered() or failed().
  [[nodiscard]] std::optional<News> due() const;
  void delivered(const News& news);
  void failed(TimePoint now);

 private:
  struct Entry {
    HistoryEvent alert;
    Duration presentFor{};  // in all, so that many short failures add up
    std::optional<TimePoint> goneSince;
    bool told = false;
  };
  [[nodiscard]] bool counts(const Entry& e) const { return e.told || e.presentFor >= delay_; }
  [[nodiscard]] bool isGoneFor(const Entry& e, Duration time) const {
    return e.goneSince && now_ - *e.goneSince >= time;
  }

  const Duration delay_, repeat_;
  std::map<HistoryEvent::Topic, Entry> entries_;
  TimePoint now_, deliveredAt_, notBefore_;
  Duration backoff_{};
};

}  // namespace cairn::tools::notify
