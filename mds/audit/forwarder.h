// Sends every record to mds.audit_forward, in order. The trail itself is the queue: a slow or
// unreachable receiver delays no change. Records may be sent twice. One reactor thread.
#pragma once

#include <deque>

#include "common/audit/sink.h"
#include "common/reactor/sync.h"
#include "mds/audit/archive.h"

namespace cairn::mds {

class AuditForwarder {
 public:
  using Search = std::function<Task<Result<bool>>(AuditSearch&)>;  // as Auditor::search
  // `positionFile` stores the number of the last record that has reached the receiver.
  AuditForwarder(Env& env, const audit::Destination& to, std::string positionFile, Search search);

  // Runs until stop(). Records after `last` count as unsent, even if `positionFile` has a higher
  // number.
  Task<void> run(uint64_t last);
  void stop();

  [[nodiscard]] uint64_t sent() const { return sent_; }
  [[nodiscard]] const std::string& problem() const { return problem_; }

 private:
  // True: all records are sent.
  Task<Result<bool>> step();
  // Counts records that were sent at least `age` ago as arrived, and stores the new position.
  Task<Result<void>> confirm(Duration age);

  Env& env_;
  audit::Sink sink_;
  const bool acknowledges_;
  const std::string positionFile_;
  const Search search_;
  uint64_t arrived_ = 0, sent_ = 0;
  std::deque<std::pair<TimePoint, uint64_t>> underWay_;  // `sent_` over time, above `arrived_`
  std::string problem_;
  Event stopped_;
};

}  // namespace cairn::mds
