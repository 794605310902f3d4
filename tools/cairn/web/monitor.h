// Asks the MDS for its status every 2 s, and keeps one report for all viewers.
//
// One reactor thread. Call close() before the monitor is destroyed.
#pragma once

#include <cstdint>
#include <deque>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <vector>

#include "common/cluster/history_event.h"
#include "common/reactor/sync.h"
#include "tools/cairn/command.h"
#include "tools/cairn/top.h"

namespace cairn::tools::web {

struct Report {
  bool answered = false;
  bool needsAttention = true;
  std::string health = "unreachable";
  std::string json;  // the body of /api/cluster; see cairn-web(7)
};

class Monitor {
 public:
  Monitor(Env& env, std::vector<Endpoint> servers);
  void start();
  Task<void> close();

  // Waits briefly if the first request to the MDS is still running.
  Task<void> warmUp();
  // Returns the stored report without asking the MDS. If the last request failed, or the last
  // answer is older than 5 s, the report has an error message instead of the cluster's status. The
  // reference is valid until the caller suspends.
  const Report& report();

 private:
  // Rates per second, summed over the cluster. Empty if unknown.
  struct Sample {
    TimePoint at;
    std::optional<uint64_t> readBytes, writtenBytes, mdsOps, osdOps;
  };
  Task<void> poll();
  Task<void> fetchEvents();
  void noteAnswer(const ClusterView& v);
  void noteFailure(const std::string& reason);
  [[nodiscard]] nlohmann::json historyJson() const;

  Env& env_;
  const std::string silence_;  // the error message while a request hangs
  MdsConnection mds_;
  Report report_;
  TimePoint answeredAt_;
  std::string answerTime_;  // empty before the first answer
  AllLooks looks_;
  std::deque<Sample> history_;
  std::deque<HistoryEvent> events_;  // the newest first
  // The peak sizes of the recovery backlog and the scrub backlog. A peak is reset when its backlog
  // is empty. Progress is shown relative to these peaks.
  uint64_t mostChunks_ = 0, mostScrubGroups_ = 0;
  Event warm_, closed_;
  TaskScope tasks_;
};

}  // namespace cairn::tools::web
