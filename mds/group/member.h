// A metadata server in a group; the counterpart of Mds (mds/server/mds.h). A member alternates
// between following and leading, and runs a new Server for each *term* (period as the leader).
// README.md has the rules. One reactor thread.
//
// Connections whose Hello has the role `mds` (common/schema/group.capnp) are served whether this
// member leads or follows. All other connections belong to the Server, and close when its term
// ends.
#pragma once

#include "common/wire/rpc.h"
#include "mds/group/follower.h"
#include "mds/group/leader.h"

namespace cairn::mds {

// The remedy for a member with damaged data.
inline constexpr const char* kReplaceMember =
    "check that another member is in sync (cairn mds ls), move this data directory away, and start "
    "again; without such a member, restore a backup";

class Member final : private RpcHandler {
 public:
  // Opens a data directory that has a MemberFile, and listens. Does not wait for the arbiter or for
  // other members. A failure leaves nothing running. The references must outlive the member.
  static Task<Result<std::unique_ptr<Member>>> start(Env& env, MemberOptions options,
                                                     Arbiter& arbiter);
  // Stops the member. If the member leads, it hands over to a follower. Call once, before the
  // member is destroyed.
  Task<void> stop();

  // Set when this member cannot go on. failure() gives the reason.
  [[nodiscard]] Event& failed() { return replica_.failed(); }
  [[nodiscard]] const Error& failure() const { return replica_.failure(); }
  // For /healthz. Succeeds if this member serves clients. Also succeeds if it is in sync and has
  // recently heard from the leader.
  [[nodiscard]] Result<void> health() const;

  [[nodiscard]] const std::string& address() const { return options_.address; }
  [[nodiscard]] Replica& replica() { return replica_; }
  // True if this member leads, and may answer mounts at this moment.
  [[nodiscard]] bool answers() const { return serving_ && leader_->roster().mayAnswer(); }

 private:
  Member(Env& env, MemberOptions options, Arbiter& arbiter);
  Task<void> run();
  Task<void> lead();
  Task<void> serve();
  Task<void> closeTerm();
  void setServing(bool serving);
  void addGauges();
  [[nodiscard]] std::vector<std::string> problems() const;
  [[nodiscard]] uint64_t stamp() const { return 2 * replica_.record().serial + (serving_ ? 2 : 1); }
  Task<Result<OutMessage>> answerGroup(const InMessage& message, const RpcPeer& peer);
  OutMessage view();

  Identity identity() override;
  Result<void> screen(const RpcPeer& peer, ScreenMemo& memo) override;
  Task<Result<void>> onHello(const Identity& peer) override;
  Task<Result<OutMessage>> handle(const InMessage& request, RpcPeer& peer) override;
  bool maySend(const RpcPeer& peer) override;
  void onConnected(RpcPeer& peer) override;
  void onClosing(RpcPeer& peer) override;
  void onDisconnected(RpcPeer& peer) override;

  Env& env_;
  const MemberOptions options_;
  Arbiter& arbiter_;
  Replica replica_;
  Follower follower_;
  HandoverBackoff backoff_;
  std::shared_ptr<Leader> leader_;
  std::unique_ptr<Server> server_;
  RpcServer rpc_;
  bool serving_ = false, stopping_ = false;
  size_t served_ = 0;  // the connections of `server_`
  uint64_t& takeovers_;
  Pulse changed_;  // wakes serve()
  Pulse viewChanged_;
  TaskScope scope_;
};

}  // namespace cairn::mds
