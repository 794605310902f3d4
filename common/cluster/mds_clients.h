// The connection of a mount, an OSD or a tool to the metadata server that leads.
//
// Calls go to one address. After a failure, they go to the next address. If a server is a member of
// an MDS group (mds/group/README.md), this object *watches* the group: it keeps a request open at
// each member. A member answers when its role changes, and lists all members in its answer. So one
// address is enough to find the others. Calls switch to a new leader at once, even if the
// connection to the old leader hangs.
//
// One reactor thread. Call close() before the object is destroyed.
#pragma once

#include <deque>

#include "common/reactor/pulse.h"
#include "common/wire/rpc.h"

namespace cairn {

class MdsClients {
 public:
  // `options` apply to the connection to each address. Only one of these connections is open at a
  // time. Requires: `addresses` is not empty when a call is made.
  MdsClients(Env& env, const std::vector<Endpoint>& addresses, RpcClient::Options options);

  // One attempt, like RpcClient::call(). After kTimeout the connection is closed, so that a retry
  // cannot overtake the request (see Hello.peer in rpc.capnp).
  Task<Result<InMessage>> call(OutMessage message, Duration timeout,
                               const bool* withdrawn = nullptr);
  // For tools. Tries each address once. If the servers form a group, keeps trying for up to 5 s
  // while the group finds a leader. `make` builds the request of each attempt. If the connection to
  // a group's leader ends during a mutation, the leader may have made the change. The call then
  // fails with kIo instead of sending the mutation again.
  Task<Result<InMessage>> callAny(std::function<OutMessage()> make, Duration timeout);
  // The RpcClient that carried the most recently completed call.
  [[nodiscard]] const RpcClient& asked() const { return servers_[asked_].calls; }

  // The number of connections made so far for calls. Connections for watching do not count.
  [[nodiscard]] uint64_t connections() const { return connections_; }

  void setIdentity(Identity self);  // for the next connection
  void disconnect();
  Task<void> close();

 private:
  struct Server {
    Server(Env& env, const RpcClient::Options& options);
    RpcClient calls, watch;
    uint64_t leadsIn = 0;  // the epoch in which the server claims to lead; 0 if it does not
    bool watched = false;
    // True if the server has left the group. Set only for an address that was learned from a
    // member, never for one that was given to the constructor.
    bool retired = false;
  };
  void add(const Endpoint& address);
  void watchAll();
  void forgetGroup(size_t single);
  Task<void> watch(size_t server);
  // Processes a member's answer to a watch. Returns GroupView.stamp, for the next watch request.
  Result<uint64_t> noteView(size_t server, const InMessage& reply);
  void disconnectOthers(const RpcClient* kept);
  Task<Result<void>> onConnect(RpcClient& client);

  Env& env_;
  RpcClient::Options options_;
  // The number of configured addresses. They come first in `servers_`, before the learned ones.
  const size_t configured_;
  std::deque<Server> servers_;  // only grows
  size_t current_ = 0, asked_ = 0;
  Uuid cluster_;  // of the first member that answered a watch
  uint64_t connections_ = 0;
  bool watching_ = false;  // true while the servers are known to be a group
  Pulse announced_;
  Event closed_;
  TaskScope scope_;
};

}  // namespace cairn
