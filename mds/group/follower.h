// A member while it does not lead. Carries out the leader's orders, and takes over if the leader is
// silent. One reactor thread.
//
// Invariants
//   - After it has confirmed an order, or has started, the member does not try to lead for
//     GroupTiming::promise(). Only the leader's handOver ends this promise early.
//   - It confirms no order of an epoch below the one that it has stored.
//   - It leads only if the arbiter has answered its swap, and it confirmed nothing meanwhile.
#pragma once

#include <array>

#include "common/reactor/pulse.h"
#include "common/schema/group.capnp.h"
#include "mds/group/arbiter.h"
#include "mds/group/replica.h"

namespace cairn::mds {

class Follower {
 public:
  // The references must outlive this object.
  Follower(Env& env, const MemberOptions& options, Replica& replica, Arbiter& arbiter);

  // Follows until this member has taken over. Orders are then refused until the next call. Returns
  // false after stop(), or if the replica has failed.
  Task<bool> follow();
  void stop();

  // The message of `order` must outlive the task.
  Task<Result<OutMessage>> obey(schema::LeaderOrder::Reader order, Buffer payload);

  // True if no leader was heard for the time of a promise.
  [[nodiscard]] bool leaderIsSilent() const { return env_.reactor.now() >= promiseEnd(); }
  // Why this member could not take over or join, or a problem with its dumps. May be empty.
  [[nodiscard]] std::string problem() const;

 private:
  [[nodiscard]] TimePoint promiseEnd() const;
  void renewPromise();
  // Reads the record, and acts on it. Returns true after a takeover.
  Task<Result<bool>> consult();
  Task<Result<bool>> takeOver(std::string stored, GroupRecord record);
  Task<Result<void>> askToJoin();
  // Requires: `turn_` is held.
  Task<Result<void>> accept(schema::LeaderOrder::Reader order);
  Task<Result<bool>> append(schema::LeaderOrder::Append::Reader args, Buffer payload);
  Task<Result<void>> changeFiles(schema::LeaderOrder::Reader order, Buffer payload,
                                 schema::FollowerReply::Builder reply);

  Env& env_;
  const MemberOptions& options_;
  Replica& replica_;
  Arbiter& arbiter_;
  AsyncMutex usingFiles_;  // taken before `turn_`
  AsyncMutex turn_;        // held to change the replica
  TimePoint promisedUntil_;
  uint64_t resignedEpoch_ = UINT64_MAX;  // the epoch whose leader has handed over to this member
  bool leading_ = false, stopped_ = false;
  std::array<bool, kFileAreas> filesSynced_{};
  std::string problem_;
  Event wake_;
};

// Sends one request to the member at `address`.
Task<Result<InMessage>> askMember(Env& env, std::string address, Uuid cluster,
                                  std::function<void(schema::GroupRequest::Builder)> fill);

}  // namespace cairn::mds
