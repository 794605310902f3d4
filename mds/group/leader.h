// The command log of a Server that leads a group, for one term (term.h). One reactor thread.
//
// Invariants
//   - A command is applied only when it is durable on this member and on all members in sync.
//   - A batch is written only when all earlier entries are committed. So the uncommitted end of any
//     member's log is short, and cannot fill that member's RingLog.
#pragma once

#include "mds/group/handover_backoff.h"
#include "mds/group/roster.h"

namespace cairn::mds {

class Leader final : public CommandLog {
 public:
  // Requires: `replica.record()` names this member as the leader. `onConfirmed` is called when
  // Roster::mayAnswer() may have become true. The references must outlive this object.
  Leader(Env& env, const MemberOptions& options, Replica& replica, Arbiter& arbiter,
         HandoverBackoff& backoff, std::function<void()> onConfirmed);

  // Commits and applies the log entries of earlier leaders. If those leaders granted longer leases
  // than this leader does, inherit() first waits for the difference between the two lease times,
  // plus a margin. Waiting for this leader's own lease time is left to the Server. Returns false if
  // the term ends first.
  Task<bool> inherit();
  // Call after inherit() and before append().
  void attach(OnCommitted onCommitted) { onCommitted_ = std::move(onCommitted); }

  [[nodiscard]] Term& term() { return term_; }
  [[nodiscard]] Roster& roster() { return roster_; }

  Task<Result<LogIndex>> append(Buffer command) override;
  Task<Result<void>> shareFiles(FileArea area) override;
  Duration takeMutedTime() override;
  [[nodiscard]] GroupStatus group() const override { return roster_.status(); }
  void trim(LogIndex upTo) override { log_.trim(upTo); }
  [[nodiscard]] double fullness() const override { return log_.fullness(); }
  // Requires: the term has ended.
  Task<void> close() override;

 private:
  Task<void> commitAll();
  Task<Result<void>> writeBatch();
  Result<void> applyBatch();
  Task<void> watchDisk();
  Task<void> yieldToPreferred(HandoverBackoff& backoff);
  void countMutedTime();

  Term term_;
  MemberLog& log_;
  Roster roster_;
  OnCommitted onCommitted_;
  uint64_t assigned_;            // the index of the last append
  std::deque<LogEntry> queued_;  // not written yet
  std::deque<Event*> waiting_;   // one for each append that is not applied yet
  std::optional<TimePoint> writingSince_;
  Duration muted_{};
  // From this time on, the leader is *muted*: it must not answer. The time since `mutedFrom_` is
  // not yet added to `muted_`.
  TimePoint mutedFrom_ = TimePoint::max();
  TaskScope scope_;
};

}  // namespace cairn::mds
