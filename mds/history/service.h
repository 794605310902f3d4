// The leader's part of `cairn history` and `cairn notify`: follows the alerts, collects events, and
// stores them (README.md). An event is durable after the next flush(). One reactor thread.
#pragma once

#include <deque>

#include "common/wire/rpc.h"
#include "mds/history/events.h"
#include "mds/history/retention.h"
#include "mds/server/proposer.h"
#include "mds/server/status.h"

namespace cairn::mds {

class HistoryService {
 public:
  // The references must outlive this object.
  HistoryService(Env& env, StateMachine& state, Proposer& proposer, std::function<Health()> judge)
      : env_(env), state_(state), proposer_(proposer), judge_(std::move(judge)) {}

  // Call after the log is replayed. Takes over the alerts of the previous leader.
  void start(uint32_t self, const std::string& host);
  // Call after each successful command.
  void applied(schema::Mutation::Reader mutation);
  // Gives the event its time and id.
  void record(HistoryEvent event);
  // Computes the current alerts, and records an event for each that has begun or ended. Call about
  // once a second. Does nothing if the last computation is too recent (README.md).
  void look();
  Task<void> flush();

  // The answers to MdsRequest.history and MdsRequest.alerts.
  Result<OutMessage> page(uint64_t after);
  OutMessage alerts();

 private:
  struct Open {
    HistoryEvent alert;      // with the time of its beginning, and its latest text
    bool inherited = false;  // only an earlier leader has seen it
  };
  struct Unstored {
    HistoryEvent event;
    std::optional<uint64_t> displaces;
  };
  void compare(std::vector<HistoryEvent> alerts);
  // True if the leader cannot tell whether the problem has ended, so the alert must stay open. For
  // example, an OSD that is down sends no reports about its disk.
  [[nodiscard]] bool isUnknown(const Open& open) const;
  [[nodiscard]] HistoryEvent withDuration(HistoryEvent alert) const;

  Env& env_;
  StateMachine& state_;
  Proposer& proposer_;
  const std::function<Health()> judge_;

  HistoryRetention retention_;
  std::deque<Unstored> unstored_;
  uint64_t lastId_ = 0;
  AsyncMutex flushing_{env_.reactor};

  OsdEntries osds_;  // as of `osdsEpoch_`
  MapEpoch osdsEpoch_, lookedEpoch_;
  TimePoint startedAt_, earliestLook_, latestLook_;
  std::string health_;
  std::vector<HistoryEvent::Topic> undecided_;  // see Health
  std::map<HistoryEvent::Topic, Open> open_;
};

}  // namespace cairn::mds
