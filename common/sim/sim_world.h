// A world of simulated hosts and processes (*nodes*). It runs on one thread, in simulated time, and
// takes all randomness from one seed. The same seed and the same calls give the same run, event by
// event. To verify that two runs were the same, compare their traceHash().
//
//   SimWorld world(seed);
//   SimNode& node = world.addNode("host1");
//   auto got = world.await(node, doSomething(node.env()));   // runs until the task has ended
//   world.kill(node);                                        // or powerOff("host1")
//   SimNode& again = world.addNode("host1");                 // finds the host's disk and database
//
// Everything runs inside run(), runUntil(), await(), drain() and step(), on the caller's thread. A
// task spawned on a node must not outlive the world or any object that the task uses. Call drain()
// to wait until a node's tasks have ended.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/reactor/clock.h"
#include "common/sim/faults.h"
#include "common/sim/sim_machine.h"
#include "common/sim/sim_network.h"
#include "common/sim/sim_node.h"

namespace cairn::sim {

// The start of simulated time. The monotonic clock starts at one hour, so that code can subtract
// durations from it. The wall clock starts at 2025-01-01 00:00 UTC.
inline constexpr TimePoint kWorldStart{std::chrono::hours(1)};
inline constexpr WallNs kWorldWallStart = 1'735'689'600'000'000'000;

// The kinds of events that trace() adds to traceHash().
enum class TraceKind : uint8_t {
  kRun = 1,
  kNode,
  kKill,
  kPower,
  kSegment,
  kDisk,
  kKv,
  kUser,
};

struct WorldOptions {
  // A connection's capacity per direction. It covers bytes in transit, and bytes that have arrived
  // but are not read yet.
  size_t pipeBytes = 256u << 10;
  bool logToStderr = false;  // if true, nodes log to standard error, not into logText()
};

class SimWorld {
 public:
  explicit SimWorld(uint64_t seed, WorldOptions options = {});
  ~SimWorld();
  SimWorld(const SimWorld&) = delete;
  SimWorld& operator=(const SimWorld&) = delete;

  [[nodiscard]] uint64_t seed() const { return seed_; }
  [[nodiscard]] TimePoint now() const { return now_; }
  [[nodiscard]] Duration elapsed() const { return now_ - kWorldStart; }
  // The world's only source of randomness.
  [[nodiscard]] Random& random() { return random_; }
  [[nodiscard]] bool chance(double probability);
  // Returns true with this probability. A test uses it to decide when to do something unusual.
  [[nodiscard]] bool buggify(double probability = 0.05) { return chance(probability); }
  [[nodiscard]] const WorldOptions& options() const { return options_; }

  // ---- Hosts and processes ----
  // Returns the host with this name. The first use creates the host, powered on.
  SimMachine& machine(const std::string& host);
  // Null if the host does not exist yet.
  [[nodiscard]] SimMachine* findMachine(const std::string& host);
  // Creates a process on `host`. Powers the host on if it was off.
  SimNode& addNode(const std::string& host, NodeOptions options = {});
  [[nodiscard]] const std::vector<std::unique_ptr<SimNode>>& nodes() const { return nodes_; }
  // SIGKILL. Does nothing to a node that is dead.
  void kill(SimNode& node);
  // Kills every process of the host and simulates the loss of unsynced data. The host answers no
  // network traffic until addNode() powers it on again.
  void powerOff(const std::string& host);
  void crash(SimNode& node, Crash how);
  // Makes the node crash once, just before a change to its database's files takes effect.
  // `mutations` selects the change: 1 is the next change, 2 is the change after it, and so on.
  void crashDuringKv(SimNode& node, uint64_t mutations, Crash how);
  void pause(SimNode& node);  // like SIGSTOP: code stops, but I/O in flight continues
  void resume(SimNode& node);
  [[nodiscard]] SimFabric& network() { return *fabric_; }

  // ---- Running ----
  // Runs one event; false when there is none.
  bool step();
  void run(Duration duration);
  // Runs until `predicate` holds, checking it after every event. Returns false if `limit` passes
  // first.
  bool runUntil(const std::function<bool()>& predicate, Duration limit);
  // Runs `task` on `node` until the task ends. Returns nullopt if `limit` passes first; the task
  // then keeps running.
  template <class T>
  std::optional<T> await(SimNode& node, Task<T> task, Duration limit = std::chrono::minutes(10));
  bool await(SimNode& node, Task<void> task, Duration limit = std::chrono::minutes(10));
  // Runs until every task that was spawned on the node has ended.
  bool drain(SimNode& node, Duration limit = std::chrono::minutes(10));
  // Calls `f` after `delay`. Tests use this for actions such as a fault or a kill. If the world is
  // destroyed first, `f` is not called.
  void after(Duration delay, std::function<void()> f);

  // ---- Trace and logs ----
  // Adds an event to the trace hash.
  void trace(TraceKind kind, uint64_t a, uint64_t b = 0);
  [[nodiscard]] uint64_t traceHash() const { return traceHash_; }
  [[nodiscard]] uint64_t events() const { return nextEvent_; }
  // The log output of all nodes.
  [[nodiscard]] std::string logText() const;

  // ---- For the simulator's own components ----
  void schedule(Duration delay, std::function<void()> f) { scheduleAt(now_ + delay, std::move(f)); }
  void scheduleAt(TimePoint at, std::function<void()> f) { push(at, std::move(f), false); }
  [[nodiscard]] int logFd() const { return logFd_; }
  // Returns `base` plus a random duration of up to `jitter`.
  [[nodiscard]] Duration jittered(Duration base, Duration jitter);

 private:
  struct Queued {
    TimePoint at;
    uint64_t order;
    std::function<void()> f;
    bool harness;
    // Puts the earliest event on top of the heap. Events with equal times run in insertion order.
    bool operator<(const Queued& o) const { return at != o.at ? at > o.at : order > o.order; }
  };
  void push(TimePoint at, std::function<void()> f, bool harness);
  void noteTimers();
  void runNext();

  const uint64_t seed_;
  const WorldOptions options_;
  TimePoint now_ = kWorldStart;
  SeededRandom random_;
  uint64_t traceHash_ = 0;
  uint64_t nextEvent_ = 0;
  uint64_t eventsAtNow_ = 0;
  int logFd_ = -1;
  std::vector<Queued> queue_;  // a heap
  std::map<std::string, std::unique_ptr<SimMachine>> machines_;
  std::unique_ptr<SimFabric> fabric_;
  std::vector<std::unique_ptr<SimNode>> nodes_;
};

template <class T>
std::optional<T> SimWorld::await(SimNode& node, Task<T> task, Duration limit) {
  auto slot = node.start(std::move(task));
  runUntil([&slot] { return slot->has_value(); }, limit);
  return std::move(*slot);
}

}  // namespace cairn::sim
