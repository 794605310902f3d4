// A group of metadata servers in a simulated world, each on its own host. The *arbiter* stores the
// record that says which members are in sync. The simulated arbiter is a string on host "etcd".
// A cut in the network also affects requests to the arbiter. An unanswered compare-and-swap may
// still take effect later.
//
// Call these functions from the body of the test, never from a coroutine (see SimCluster).
#pragma once

#include <deque>
#include <set>

#include "common/sim/sim_world.h"
#include "mds/group/member.h"

namespace cairn::sim::test {

class SimGroup {
 public:
  static constexpr const char* kArbiterHost = "etcd";

  // All members use `options`, but each has its own directory and host. The clocks of odd-numbered
  // members drift by `node.driftPpm`, and the other clocks by `-node.driftPpm`.
  SimGroup(SimWorld& world, size_t members, mds::MdsOptions options, NodeOptions node);

  static std::string host(size_t i) { return "mds" + std::to_string(i); }
  [[nodiscard]] Endpoint address(size_t i) const { return {host(i), options_.listen.port}; }
  [[nodiscard]] size_t size() const { return members_.size(); }

  void start(size_t i);
  void end(size_t i);  // stops it cleanly, or cleans up after a crash
  // The next start(i) has an empty data directory.
  void loseDisk(size_t i);
  // Starts the members that are not running, and waits until all are in sync with a leader.
  void settle();

  [[nodiscard]] bool running(size_t i) const { return members_[i].daemon != nullptr; }
  [[nodiscard]] SimNode& node(size_t i) { return *members_[i].node; }
  [[nodiscard]] mds::Member& member(size_t i) const { return *members_[i].daemon; }
  // The index of the member that is allowed to answer requests, if there is one.
  [[nodiscard]] std::optional<size_t> leader() const;
  [[nodiscard]] mds::GroupRecord record() const;

  // Like SimWorld::runUntil(). After each event, checks that at most one member is allowed to
  // answer requests. Also checks that this member and all members in sync have every command that
  // was ever applied.
  bool runUntil(const std::function<bool()>& done, Duration limit);
  // Checks that the databases are equal, and that each member has the whole audit trail.
  void checkCopies();

  std::string stored;          // the arbiter's value
  double arbiterErrors = 0;    // the probability that the arbiter does not answer a request
  std::set<size_t> preferred;  // these members get mds.preferred at their next start
  std::map<size_t, std::string> advertised;  // mds.advertise at the next start; default: address()
  // Faults of the members' directory mds.backup. In a hanging one, a listing takes 2 to 4 min.
  std::set<size_t> backupHangs, backupFails;
  std::set<size_t> dumpsFail;  // from their next start, these members try to dump, and fail

 private:
  class Link;
  class Files;
  struct Process {
    SimNode* node = nullptr;
    std::unique_ptr<KvFactory> files;
    std::optional<Env> env;
    std::unique_ptr<mds::Arbiter> arbiter;
    std::unique_ptr<mds::Member> daemon;
    std::string directory = "mds";
    bool enrolled = false;
  };
  void enroll(size_t i);
  // Returns the invariant that is broken, or null.
  const char* observe();
  void checkTrail(Process& process);

  SimWorld& world_;
  const mds::MdsOptions options_;
  const NodeOptions nodeOptions_;
  std::deque<Process> members_;
  std::optional<mds::GroupRecord> founding_;
  std::pair<std::string, mds::GroupRecord> observed_;  // `stored`, and what it decodes to
  std::map<uint64_t, uint64_t> epochs_;  // by log index: epochs of the applied commands seen so far
};

}  // namespace cairn::sim::test
