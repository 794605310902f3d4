// Tracks the directories in which the kernel may have names cached. One reactor thread.
//
// The kernel caches an existing name for kTimeout. Resolving a path then costs one request, instead
// of one for each directory. A name cannot be invalidated safely (edge.h). So before the mount
// returns a directory's lease, it stops letting the kernel cache names, and waits until the cached
// ones expire.
//
// A name's timeout starts when the requesting thread consumes ("takes up") the lookup's reply. That
// can be late if the thread gets no CPU. The reply counts as consumed once the thread sends its
// next request, sleeps, has used CPU time, or is gone.
//
// Waiting for names to expire delays the other mount, which wants the lease. So after such a wait,
// name caching pauses for 2 s in this whole mount, and for 10 s in that directory. The directory's
// pause doubles with each wait, up to 10 min.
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

  // Returns the timeout for a name in `dir`. The caller must then reply to `thread` at once.
  Duration give(InodeId dir, uint32_t thread);
  // Call when the thread has sent a synchronous request. The thread has then consumed its earlier
  // replies.
  void asked(uint32_t thread);
  // Call when the kernel is about to move a name, with its timeout, to another directory.
  void moved(InodeId from, InodeId to);
  // Completes when the kernel keeps no name of the directory.
  Task<void> runOut(InodeId dir);

 private:
  struct Directory {
    uint32_t untaken = 0;  // replies not yet consumed
    TimePoint until{};     // when the names of the consumed replies expire
  };
  struct Untaken {
    std::vector<InodeId> dirs;
    TimePoint givenAt{};
    std::optional<Duration> cpuTime;  // the thread's CPU time at the first probe after the reply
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
