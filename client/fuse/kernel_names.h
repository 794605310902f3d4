// The directories of which the kernel may keep names. One reactor thread.
//
// The kernel keeps a present name for kTimeout, so that a path costs one request and not one for
// each directory. A name cannot be invalidated safely (edge.h). So before a directory's lease goes
// back, the mount stops giving timeouts and waits until the last has run out.
//
// A timeout starts when the requesting thread consumes ("takes up") the reply, which is late if it
// gets no CPU. It has done so once it sends its next request, sleeps, has used CPU time, or is
// gone.
//
// A wait delays another mount. So the directory's names then get no timeout for 10 s, doubling up
// to 10 min, and no name gets one for 2 s.
#pragma once

#include <functional>
#include <unordered_map>
#include <vector>

#include "client/fuse/thread_state.h"
#include "common/base/ids.h"
#include "common/reactor/sync.h"

namespace cairn::client {

class KernelNames {
 public:
  static constexpr Duration kTimeout = 100ms;
  using Probe = std::function<std::optional<ThreadState>(uint32_t)>;
  KernelNames(Reactor& reactor, TaskScope& scope, Event& unmounted, Probe probe = threadState)
      : reactor_(reactor), scope_(scope), unmounted_(unmounted), probe_(std::move(probe)) {}

  // The timeout for a name of `dir` that is answered to `thread` without a wait in between.
  Duration give(InodeId dir, uint32_t thread);
  // The thread has sent a request that it waits for.
  void asked(uint32_t thread);
  // The kernel moves a name with its timeout to another directory.
  void moved(InodeId from, InodeId to);
  // Completes when the kernel keeps no name of the directory.
  Task<void> runOut(InodeId dir);

 private:
  struct Directory {
    uint32_t untaken = 0;  // replies not yet consumed
    TimePoint until{};     // when the consumed ones expire
  };
  struct Untaken {
    std::vector<InodeId> dirs;
    TimePoint givenAt{};
    std::optional<Duration> cpuTime;  // at the first look
  };
  struct Pause {
    TimePoint until{};
    Duration length{};
  };
  void add(Untaken& answer, InodeId dir);
  [[nodiscard]] bool kept(InodeId dir) const;
  [[nodiscard]] bool hasRun(uint32_t thread, Untaken& answer) const;
  Task<void> sweep();

  Reactor& reactor_;
  TaskScope& scope_;
  Event& unmounted_;
  const Probe probe_;
  std::unordered_map<InodeId, Directory> dirs_;
  std::unordered_map<uint32_t, Untaken> untaken_;  // by thread
  std::unordered_map<InodeId, Pause> pauses_;
  TimePoint pausedUntil_{};
  uint32_t waiting_ = 0;
  bool sweeping_ = false;
};

}  // namespace cairn::client
