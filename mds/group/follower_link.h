// The leader's connection to one follower. Sends *orders* (follower.h) that carry commands,
// heartbeats and mirrored files (mirror.h). If the follower is too far behind, also sends a copy of
// the database. One reactor thread.
#pragma once

#include "common/schema/group.capnp.h"
#include "mds/group/mirror.h"
#include "mds/group/term.h"

namespace cairn::mds {

class FollowerLink {
 public:
  enum class Standing : uint8_t {
    kOut,      // the leader commits without waiting for the follower
    kJoining,  // each commit waits for the follower, unless the follower fails
    kInSync,   // the arbiter may list the follower as in sync; each commit and answer waits for it
  };

  // Starts sending. `term` must outlive this object.
  FollowerLink(Term& term, GroupMember to);
  Task<void> close();
  // Requires: the term has ended.
  Task<void> handOver();

  const GroupMember member;
  Standing standing;
  TimePoint restUntil;  // a follower that was too slow does not join before this time

  // True if the follower's log is durable and equal to the leader's up to `index`.
  [[nodiscard]] bool has(uint64_t index) const { return matched_ && sent_ >= index; }
  [[nodiscard]] uint64_t files(size_t area) const { return files_[area]; }
  [[nodiscard]] bool filesFail(size_t area) const {
    return !fileFailure_[area].empty() || !unreadable_[area].empty();
  }
  // True if the follower stored the last batch, and that batch reached the end of the leader's log.
  [[nodiscard]] bool caughtUp() const { return caughtUp_; }
  // The send time of the newest confirmed order.
  [[nodiscard]] TimePoint confirmedAt() const { return confirmedAt_; }
  // True if the follower did not accept the last order.
  [[nodiscard]] bool down() const { return down_; }
  // Why the follower cannot be in sync; empty if it can.
  [[nodiscard]] std::string failure() const;
  // The oldest entry that the follower needs; UINT64_MAX if the follower has been silent for a
  // minute.
  [[nodiscard]] uint64_t needsFrom() const;

  [[nodiscard]] const MemberStatus& reported() const { return reported_; }
  [[nodiscard]] uint64_t freeBytes() const { return freeBytes_; }
  // True if the follower should take over from a leader whose disk fills: it has ample space, and
  // no problem except a dump that could not be written.
  [[nodiscard]] bool canRelieve() const;
  // Describes a minor problem: the follower can still be in sync.
  [[nodiscard]] std::string problem() const;
  // For how long a preferred follower has been *fit to lead* without a break: connected, in sync,
  // with ample space and without a problem. Zero for any other follower.
  [[nodiscard]] Duration preferredFor() const;

 private:
  using Fill = std::function<void(schema::LeaderOrder::Builder)>;
  Task<Result<InMessage>> order(Fill fill, std::string payload, Duration timeout);
  [[nodiscard]] bool over() const { return closed_.isSet() || term_.ended.isSet(); }
  void noteFailure(std::string& slot, std::string reason);
  void notePreference(bool preferred);
  Task<void> sendCommands();
  Task<Result<void>> sendBatch();
  Result<void> checkHistory(LogPosition applied);
  Task<Result<void>> sendDatabase();
  Task<void> sendFiles(uint8_t area);
  // Returns true if the follower's files already equaled the leader's.
  Task<Result<bool>> sendDifference(uint8_t area);

  Term& term_;
  RpcClient client_;
  uint64_t sent_;  // the next batch follows this entry
  bool matched_ = false, caughtUp_ = false, down_ = false;
  bool diverged_ = false;    // the follower has applied commands that the leader's log never had
  uint64_t toldSerial_ = 0;  // GroupRecord::serial of the follower's copy of the record
  TimePoint confirmedAt_ = TimePoint::min();
  FileVersions files_{};
  std::string logFailure_, problem_;
  std::array<std::string, kFileAreas> fileFailure_, unreadable_;
  std::set<std::string> skipped_;  // old files that the leader cannot read
  TimePoint skippedUntil_;         // when to try them again
  TimePoint copyAgainAt_;          // after a failed copy of the database
  MemberStatus reported_;
  uint64_t freeBytes_ = 0;
  std::optional<TimePoint> preferredSince_;
  Event closed_;
  TaskScope scope_;
};

}  // namespace cairn::mds
