// The simulated network: TCP-like byte streams between processes. Bytes arrive in order, after the
// link's latency, in pieces of random size. Buffers are bounded, so a stalled reader blocks the
// writer.
//
// A cut link loses no data and reports no error. Traffic waits until the link heals; this models
// TCP's retransmissions. If LinkOptions::resetAfter is set and traffic has waited that long, the
// connection breaks at the sender's end.
//
// A host that has lost power sends nothing. Once it is up again, it answers data on its old
// connections with a reset. So a process learns that its peer has lost power only from such a
// reset, or from a timeout at its own end.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/net/network.h"
#include "common/sim/faults.h"

namespace cairn::sim {

class SimNode;
class SimOp;
class SimWorld;
struct SimMachine;
struct Connection;

// All links and connections of a SimWorld. The test harness controls them through this class.
class SimFabric {
 public:
  explicit SimFabric(SimWorld& world);
  ~SimFabric();
  SimFabric(const SimFabric&) = delete;
  SimFabric& operator=(const SimFabric&) = delete;

  // The options of the link from one host to another. They start as a copy of `defaults`, made when
  // the link is first used.
  LinkOptions& link(const std::string& from, const std::string& to);
  LinkOptions defaults;
  // The options of the link from a host to itself.
  LinkOptions loopback{.latency = 5us, .jitter = 3us, .bytesPerSec = 4'000'000'000};

  void cutOneWay(const std::string& from, const std::string& to);
  void healOneWay(const std::string& from, const std::string& to);
  void cut(const std::string& a, const std::string& b);   // both ways
  void heal(const std::string& a, const std::string& b);  // both ways
  // Cuts every link between a host in `a` and a host in `b`, both ways.
  void partition(const std::vector<std::string>& a, const std::vector<std::string>& b);
  void healAll();
  [[nodiscard]] bool isCut(const std::string& from, const std::string& to) const {
    return !cut_.empty() && cut_.contains({from, to});
  }
  // Resets the connections between two hosts, at both ends.
  void reset(const std::string& a, const std::string& b);
  [[nodiscard]] size_t openConnections() const;

  // ---- For the simulation ----
  std::shared_ptr<Connection> makeConnection(SimNode& client, const Endpoint& to, SimNode& server);
  void nodeDied(SimNode& node, Crash how);
  void poweredOn(SimMachine& machine);
  // Queues `bytes` bytes on the link, behind its earlier traffic. Returns the time until they
  // arrive.
  Duration transit(const std::string& from, const std::string& to, size_t bytes);

 private:
  using Way = std::pair<std::string, std::string>;
  struct Link {
    LinkOptions options;
    TimePoint busyUntil{};
  };
  Link& linkOf(const std::string& from, const std::string& to);
  template <class F>
  void eachConnection(F f);

  SimWorld& world_;
  std::unordered_map<std::string, std::unordered_map<std::string, Link>> links_;  // [from][to]
  std::set<Way> cut_;
  std::vector<std::weak_ptr<Connection>> connections_;
};

class SimListener final : public Listener {
 public:
  SimListener(SimNode& node, Endpoint at);
  ~SimListener() override;
  Task<Result<std::unique_ptr<Stream>>> accept() override;
  void close() override;
  [[nodiscard]] uint16_t port() const override { return at_.port; }

  // False if the backlog has no room for another connection.
  [[nodiscard]] bool hasRoom() const { return backlog_.size() < kBacklog; }
  void push(std::unique_ptr<Stream> stream);
  [[nodiscard]] SimNode& node() { return node_; }

 private:
  static constexpr size_t kBacklog = 128;
  SimNode& node_;
  const Endpoint at_;
  std::deque<std::unique_ptr<Stream>> backlog_;
  SimOp* acceptor_ = nullptr;
  bool closed_ = false;
};

// The network as one process sees it. Hosts are named as in SimWorld::addNode; "127.0.0.1",
// "localhost" and "::1" mean the process's own host.
class SimNetwork final : public Network {
 public:
  explicit SimNetwork(SimNode& node) : node_(node) {}
  Task<Result<std::unique_ptr<Stream>>> connect(Endpoint to, Duration timeout) override;
  Result<std::unique_ptr<Listener>> listen(Endpoint at) override;

 private:
  SimNode& node_;
};

}  // namespace cairn::sim
