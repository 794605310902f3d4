// A *node* is one simulated process on a simulated host. It provides everything that a real daemon
// gets from main(). SimWorld::addNode creates nodes. Even a killed node is kept until the SimWorld
// is destroyed, because the node's coroutines must still run to their end. Persistent state belongs
// to the host (SimMachine).
//
// A killed node cannot affect anything outside itself. Its operations in flight end with kCanceled,
// and so do the operations that it starts later. An operation that starts after the kill still
// suspends its caller; the reactor then resumes the caller with kCanceled. The code of a killed
// daemon keeps running, so the daemon can end through its normal shutdown path. The test harness
// calls the daemon's stop(), and then waits for the node's tasks to end (SimWorld::drain).
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "common/base/buffer.h"
#include "common/base/env.h"
#include "common/base/result.h"
#include "common/logging/log.h"
#include "common/metrics/metrics.h"
#include "common/reactor/clock.h"
#include "common/reactor/sync.h"
#include "common/sim/sim_reactor.h"

namespace cairn {
class Disk;
class KvFactory;
class Network;
}  // namespace cairn

namespace cairn::sim {

class SimKvEnv;
struct SimMachine;
class SimNode;
class SimWorld;

struct NodeOptions {
  std::string name = {};  // the node's name in logs and messages; empty: the host's name
  Duration wallOffset{};  // offset of the node's wall clock from the world's
  int64_t driftPpm = 0;   // drift of the node's monotonic clock from the world's
  Duration offloadLatency = 50us;
  // The maximum delay of LevelDB's background work. If zero, that work runs at once.
  Duration kvBackgroundDelay = 5ms;
  LogLevel logLevel = LogLevel::kInfo;
  // Each character stands for one disk key, the current one first. For example, "ba" means that the
  // new key "b" replaces the old key "a".
  std::string diskKeys = {};
};

// A running operation of a node. The SimOp lives in the frame of the coroutine that awaits it. A
// simulated event, such as a timer, calls end(). The node's death also calls end(). `co_await op`
// returns the result that was passed to the first call of end().
class SimOp {
 public:
  explicit SimOp(SimNode& node);
  ~SimOp();
  SimOp(const SimOp&) = delete;
  SimOp& operator=(const SimOp&) = delete;

  [[nodiscard]] uint64_t id() const { return id_; }
  // Ends the operation. Only the first call has an effect.
  void end(Result<void> result = {});

  bool await_ready() const { return false; }  // always resumes through the reactor
  void await_suspend(std::coroutine_handle<> h);
  Result<void> await_resume() { return std::move(result_); }

 private:
  SimNode& node_;
  const uint64_t id_;
  std::coroutine_handle<> handle_;
  Result<void> result_;
  bool ended_ = false;
};

class SimNode {
 public:
  SimNode(SimWorld& world, SimMachine& machine, uint64_t id, NodeOptions options);
  ~SimNode();
  SimNode(const SimNode&) = delete;
  SimNode& operator=(const SimNode&) = delete;

  [[nodiscard]] const std::string& name() const { return options_.name; }
  [[nodiscard]] const std::string& host() const;
  [[nodiscard]] uint64_t id() const { return id_; }
  [[nodiscard]] const NodeOptions& options() const { return options_; }
  [[nodiscard]] SimWorld& world() { return world_; }
  [[nodiscard]] SimMachine& machine() { return machine_; }
  [[nodiscard]] bool alive() const { return alive_; }

  [[nodiscard]] Env env();
  [[nodiscard]] SimReactor& reactor() { return reactor_; }
  [[nodiscard]] Random& random() { return random_; }
  [[nodiscard]] Network& network() { return *network_; }
  [[nodiscard]] Disk& disk() { return *disk_; }
  [[nodiscard]] KvFactory& kv() { return *kv_; }
  [[nodiscard]] const DiskKeys* diskKeys() const { return diskKeys_.get(); }
  [[nodiscard]] SimKvEnv& kvEnv() { return *kvEnv_; }
  [[nodiscard]] BufferPool& buffers() { return buffers_; }
  [[nodiscard]] Log& log() { return log_; }
  [[nodiscard]] MetricsRegistry& metrics() { return metrics_; }

  // Starts `task` in this process. All tasks must end before the world is destroyed.
  void spawn(Task<void> task) { tasks_.spawn(std::move(task)); }
  // Like spawn(). The returned optional holds the result once the task has ended.
  template <class T>
  std::shared_ptr<std::optional<T>> start(Task<T> task) {
    auto slot = std::make_shared<std::optional<T>>();
    spawn(storeInto(std::move(task), slot));
    return slot;
  }
  [[nodiscard]] size_t running() const { return tasks_.size(); }

  // ---- For the simulation ----
  // Waits for `duration` by the world's clock, not the node's. Returns kCanceled if the node dies.
  Task<Result<void>> delay(Duration duration);
  // Null if the operation no longer exists.
  [[nodiscard]] SimOp* findOp(uint64_t id);
  [[nodiscard]] Error killedError() const;

 private:
  friend class SimOp;
  friend class SimWorld;
  template <class T>
  static Task<void> storeInto(Task<T> task, std::shared_ptr<std::optional<T>> slot) {
    slot->emplace(co_await std::move(task));
  }
  void die();

  SimWorld& world_;
  SimMachine& machine_;
  const uint64_t id_;
  NodeOptions options_;
  bool alive_ = true;
  SeededRandom random_;
  SimReactor reactor_;
  BufferPool buffers_;
  Log log_;
  MetricsRegistry metrics_;
  std::map<uint64_t, SimOp*> ops_;  // operations in flight, by id (the order of their start)
  uint64_t nextOp_ = 1;
  std::unique_ptr<DiskKeys> diskKeys_;
  std::unique_ptr<Network> network_;
  std::unique_ptr<Disk> disk_;
  std::unique_ptr<SimKvEnv> kvEnv_;
  std::unique_ptr<KvFactory> kv_;
  TaskScope tasks_;
};

}  // namespace cairn::sim
