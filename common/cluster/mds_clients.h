// The connection of a mount, an OSD or a tool to the metadata server that leads.
//
// Calls go to one address, and to the next after a failure. If a server turns out to be a member of
// a group (mds/group/README.md), this object *watches* the group: it keeps a request open at each
// member, which the member answers when its role changes. So it learns all addresses from any one,
// and turns to a new leader at once, even if the connection to the old leader hangs.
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
  Task<Result<InMessage>> call(OutMessage message, Duration timeout);
  // For tools: tries each address once, and waits up to 5 s for a group to find a leader. `make`
  // builds the request of each attempt. A mutation that a group's leader may have got is not sent
  // again, and fails with kIo.
  Task<Result<InMessage>> callAny(std::function<OutMessage()> make, Duration timeout);
  // The client of the call that completed last.
  [[nodiscard]] const RpcClient& asked() const { return servers_[asked_].calls; }

  // Counts the connections that were made for calls.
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
    bool retired = false;  // the address was learned from the group, and has left it
  };
  void add(const Endpoint& address);
  void watchAll();
  void forgetGroup(size_t single);
  Task<void> watch(size_t server);
  // Returns the view's stamp.
  Result<uint64_t> noteView(size_t server, const InMessage& reply);
  void disconnectOthers(const RpcClient* kept);
  Task<Result<void>> onConnect(RpcClient& client);

  Env& env_;
  RpcClient::Options options_;
  const size_t configured_;     // the first servers; the others were learned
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
