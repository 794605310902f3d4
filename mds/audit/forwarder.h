// Sends every audit record, in order, to the receiver given in the setting mds.audit_forward. The
// forwarder reads the records back from the stored audit trail. So changes to the filesystem never
// wait for the receiver, even if it is slow or unreachable. Records may be sent twice. One reactor
// thread.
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

  // Runs until stop(). `last` is the number of the newest record that the trail had when the MDS
  // started. Sending resumes after `last` or after the number in `positionFile`, whichever is
  // lower.
  Task<void> run(uint64_t last);
  void stop();

  [[nodiscard]] uint64_t sent() const { return sent_; }
  [[nodiscard]] const std::string& problem() const { return problem_; }

 private:
  // Sends the next records. Returns true if none are left to send.
  Task<Result<bool>> step();
  // Assumes that a record has arrived if it was sent at least `age` ago. Updates the position file.
  Task<Result<void>> confirm(Duration age);

  Env& env_;
  audit::Sink sink_;
  const bool acknowledges_;
  const std::string positionFile_;
  const Search search_;
  uint64_t arrived_ = 0, sent_ = 0;
  // One entry for each send that is not yet confirmed: the time of the send, and the value of
  // `sent_` after the send.
  std::deque<std::pair<TimePoint, uint64_t>> underWay_;
  std::string problem_;
  Event stopped_;
};

}  // namespace cairn::mds
