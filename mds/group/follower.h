// The role of a member that does not lead. The follower carries out the leader's requests, called
// *orders*. A successful reply *confirms* an order. If the leader is silent, the follower takes
// over. One reactor thread.
//
// Invariants
//   - The *promise*: after the member has started, and after each order that it confirms, it waits
//     for GroupTiming::promise() before it tries to lead. Only the leader's handOver order ends the
//     promise early.
//   - The member refuses an order if the order's epoch is older than the member's stored epoch.
//   - To take over, the member names itself as the leader in the group's record, with a
//     compare-and-swap at the arbiter (arbiter.h). The member confirms no order during that swap,
//     and leads only after the arbiter has acknowledged the swap.
//   - The work on the files of one FileArea runs one order at a time. It may outlast its order. The
//     member does not take over while such work runs.
#pragma once

#include <array>
#include <set>

#include "common/reactor/pulse.h"
#include "common/schema/group.capnp.h"
#include "common/wire/rpc.h"
#include "mds/group/arbiter.h"
#include "mds/group/replica.h"

namespace cairn::mds {

class Follower {
 public:
  // The references must outlive this object.
  Follower(Env& env, const MemberOptions& options, Replica& replica, Arbiter& arbiter);

  // Follows until this member has taken over. Orders are then refused until follow() is called
  // again. Returns false after stop(), or if the replica has failed.
  Task<bool> follow();
  // Call when a term of this member has ended. After each term that could not begin to serve, the
  // member waits longer before its next takeover. An order of a leader ends that wait.
  void noteTermEnded(bool served);
  void stop();
  // Waits for the work on files. Requires: no order is running, and none will come.
  Task<void> close() { return fileTasks_.join(); }

  // The message of `order`, and `from`, must outlive the task.
  Task<Result<OutMessage>> obey(schema::LeaderOrder::Reader order, Buffer payload,
                                const RpcPeer& from);
  // As in RpcHandler. The orders of a closing connection stop waiting for files.
  void onClosing(const RpcPeer& peer);
  void onDisconnected(const RpcPeer& peer) { closing_.erase(&peer); }

  // True if this member's promise has ended, and no order has renewed it.
  [[nodiscard]] bool leaderIsSilent() const { return env_.reactor.now() >= promiseEnd(); }
  // Describes this member's problem with taking over, with joining, or with its dumps. May be
  // empty.
  [[nodiscard]] std::string problem() const;

 private:
  struct FileWork;

  void followSettings(schema::FollowerReply::Builder reply);
  [[nodiscard]] TimePoint promiseEnd() const;
  void renewPromise();
  // Reads the group's record from the arbiter, and acts on the record. Returns true after a
  // takeover.
  Task<Result<bool>> consult();
  Task<Result<bool>> takeOver(std::string stored, GroupRecord record);
  // This member's entry in the record, if that has another address than the settings; else null.
  [[nodiscard]] const GroupMember* movedFrom() const;
  Task<Result<void>> askToJoin();
  // Requires: `turn_` is held.
  Task<Result<void>> accept(schema::LeaderOrder::Reader order);
  Task<Result<bool>> append(schema::LeaderOrder::Append::Reader args, Buffer payload);
  Task<Result<void>> changeFiles(schema::LeaderOrder::Reader order, Buffer payload,
                                 const RpcPeer& from, schema::FollowerReply::Builder reply);
  Task<void> runFileWork(std::shared_ptr<FileWork> work);
  // Errors: kIo if the work hangs, kCanceled if the connection `from` is closing.
  Task<Result<void>> awaitFileWork(std::shared_ptr<FileWork> work, const RpcPeer& from);

  Env& env_;
  const MemberOptions& options_;
  Replica& replica_;
  Arbiter& arbiter_;
  AsyncMutex turn_;  // held to change the replica, and to start work on files
  TimePoint promisedUntil_;
  Duration takeoverPause_{};  // see noteTermEnded()
  TimePoint pausedUntil_{};
  uint64_t resignedEpoch_ = UINT64_MAX;  // the epoch whose leader has handed over to this member
  bool leading_ = false, stopped_ = false;
  bool takenForCopy_ = false;  // the leader refuses this member's new address
  std::array<bool, kFileAreas> filesSynced_{};
  std::array<std::shared_ptr<FileWork>, kFileAreas> fileWork_;  // null: none is running
  std::set<const RpcPeer*> closing_;
  Pulse fileWaits_;  // wakes awaitFileWork()
  std::string problem_;
  Event wake_;
  TimePoint settingsDue_{};
  TaskScope fileTasks_;
};

// Sends one request to the member at `address`.
Task<Result<InMessage>> askMember(Env& env, std::string address, Uuid cluster,
                                  std::function<void(schema::GroupRequest::Builder)> fill);

}  // namespace cairn::mds
