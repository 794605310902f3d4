// Answers the threads that replay the changes of other clients, so that the kernel reports these
// changes to inotify(7). A replay changes nothing in the filesystem. README.md has the rules.
// One reactor thread.
#pragma once

#include <memory>
#include <string_view>
#include <unordered_map>

#include "client/fuse/replay_plan.h"

namespace cairn::client {

class FuseEdge;

class Replays {
 public:
  explicit Replays(FuseEdge& edge) : edge_(edge) {}

  // Sets the plan for the thread's next system calls. `directory` is the number of the OpenDir on
  // which the thread has sent the plan. The thread counts as replaying until end() is called with
  // that number.
  void prepare(uint32_t thread, uint64_t directory, const ReplayPlan& plan);
  void end(uint64_t directory);
  [[nodiscard]] bool has(uint32_t thread) const { return threads_.contains(thread); }
  [[nodiscard]] bool any() const { return !threads_.empty(); }

  // If the request is part of a replay, serves it and returns true.
  bool take(std::string_view request);

 private:
  class Replay;
  FuseEdge& edge_;
  std::unordered_map<uint32_t, std::shared_ptr<Replay>> threads_;
};

}  // namespace cairn::client
