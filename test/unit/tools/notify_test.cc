// When `cairn notify` sends a message.
#include <doctest/doctest.h>

#include "tools/cairn/notify/tracker.h"

namespace cairn::tools::notify {
namespace {

struct Night {
  // Polls for `time`. Returns the delivered messages, each as its numbers of new (+), lasting (=)
  // and ended (-) alerts.
  std::string pass(Duration time, const std::vector<HistoryEvent>& alerts, bool complete = true) {
    std::string sent;
    for (const TimePoint end = now + time; now < end; now += 5s) {
      tracker.observe(now, alerts, complete);
      const auto news = tracker.due();
      if (!news) continue;
      ++attempts;
      if (!receiverWorks) {
        tracker.failed(now);
        continue;
      }
      tracker.delivered(*news);
      sent += "[+" + std::to_string(news->begun.size()) + " =" +
              std::to_string(news->lasting.size()) + " -" + std::to_string(news->ended.size()) +
              "]";
    }
    return sent;
  }
  static std::vector<HistoryEvent> down(int osds, bool planned = false) {
    std::vector<HistoryEvent> alerts;
    for (int i = 0; i < osds; ++i)
      alerts.push_back({.kind = "osd-down", .subject = std::to_string(i), .planned = planned});
    return alerts;
  }

  Tracker tracker{1min, 2h};
  TimePoint now;
  bool receiverWorks = true;
  int attempts = 0;
};

TEST_CASE_FIXTURE(Night, "notify: rare blips are hidden, and flapping is reported once") {
  const auto flap = [this](Duration pause) {
    std::string sent;
    for (int i = 0; i < 20; ++i) {
      sent += pass(20s, down(1));
      sent += pass(pause, {});
    }
    return sent;
  };
  CHECK(flap(2min) == "");
  CHECK(flap(40s) == "[+1 =0 -0]");
  CHECK(pass(3h, {}) == "[+0 =0 -1]");
}

TEST_CASE_FIXTURE(Night,
                  "notify: a dead host gives one message, reminders, and one for its return") {
  CHECK(pass(10s, down(7)) == "");
  CHECK(pass(1h, down(20)) == "[+20 =0 -0]");
  CHECK(pass(4h, down(20)) == "[+0 =20 -0][+0 =20 -0]");
  CHECK(pass(20s, down(9)) == "");
  CHECK(pass(3h, {}) == "[+0 =0 -20]");
}

TEST_CASE_FIXTURE(Night, "notify: a receiver that was down learns what it has missed") {
  receiverWorks = false;
  pass(30min, down(2));
  pass(30min, down(1));
  CHECK(attempts < 25);
  receiverWorks = true;
  CHECK(pass(6min, down(1)) == "[+1 =0 -1]");
}

TEST_CASE_FIXTURE(Night, "notify: failures that last for one poll add up") {
  std::string sent;
  for (int i = 0; i < 13; ++i) {
    CHECK(sent == "");
    sent += pass(5s, down(1));
    sent += pass(20s, {});
  }
  CHECK(sent == "[+1 =0 -0]");
  CHECK(pass(5min, {}) == "[+0 =0 -1]");
}

TEST_CASE_FIXTURE(Night, "notify: a silent MDS ends no alert") {
  CHECK(pass(5min, down(1)) == "[+1 =0 -0]");
  CHECK(pass(5min, {HistoryEvent{kUnreachable}}, false) == "[+1 =1 -0]");
  CHECK(pass(5min, down(1)) == "[+0 =1 -1]");
}

TEST_CASE_FIXTURE(Night, "notify: a maintenance neither begins nor ends an alert") {
  CHECK(pass(5min, down(1)) == "[+1 =0 -0]");
  CHECK(pass(1h, down(3, true)) == "");
  CHECK(pass(5min, down(3)) == "[+2 =1 -0]");
}

}  // namespace
}  // namespace cairn::tools::notify
