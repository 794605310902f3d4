// Tracks the directories in which the kernel may have names cached. One reactor thread.
//
// The kernel may cache an existing name for kTimeout. Resolving a path then costs one request,
// instead of one for each directory. A cached name cannot be invalidated safely (edge.h). So the
// mount takes two steps before it gives a directory's lease back to the MDS. First, it turns off
// the caching of further names. Then it waits until the directory's cached names expire.
//
// A name's timeout starts when the requesting thread *consumes* the lookup's reply, that is, runs
// again and processes the reply in the kernel. If the thread gets no CPU, this can happen long
// after the reply was sent. The reply counts as consumed once the thread has sent its next request,
// is sleeping, has used a few ms of CPU time, or is gone. After 10 s it counts as consumed in any
// case.
//
// Waiting for names to expire delays any other mount that wants the directory's lease. To make such
// waits rare, name caching pauses after each wait: for 2 s in this whole mount, and for 10 s in
// that directory. Each further wait for the same directory doubles that directory's pause, up to
// 10 min.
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

  // Call when a reply to `thread` gives the kernel a name in `dir`. Returns how long the kernel may
  // cache the name: kTimeout or 0. The caller must then send the reply at once.
  Duration give(InodeId dir, uint32_t thread);
  // Call when the thread has sent a synchronous request. Such a request proves that the thread has
  // consumed the replies to its earlier requests.
  void asked(uint32_t thread);
  // Call before replying to a rename from directory `from` to directory `to`. The kernel moves a
  // cached name to `to`, where the name stays cached for the rest of its timeout.
  void moved(InodeId from, InodeId to);
  // Waits until all names that the kernel has cached in `dir` have expired.
  Task<void> runOut(InodeId dir);
  // Call when a reply to `thread` has a size of `file` that the kernel will apply on consuming the
  // reply, as with SETATTR (edge.h). The caller must then send the reply at once.
  void giveSize(InodeId file, uint32_t thread);
  // Waits until all such replies for `file` are consumed.
  Task<void> sizeConsumed(InodeId file);
  // While suspended, give() returns 0.
  void suspend(bool on) { suspended_ = on; }
  // Whether the kernel may have any name cached.
  [[nodiscard]] bool any() const { return !dirs_.empty(); }

 private:
  struct Directory {
    uint32_t untaken = 0;  // replies not yet consumed
    TimePoint until{};     // when the names of the consumed replies expire
  };
  struct Untaken {
    std::vector<InodeId> dirs;
    InodeId sized;  // see giveSize()
    TimePoint givenAt{};
    std::optional<Duration> cpuTime;  // the thread's CPU time, as first measured after the reply
  };
  struct Pause {
    TimePoint until{};
    Duration length{};
  };
  Untaken& replyTo(uint32_t thread);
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
  bool sweeping_ = false, suspended_ = false;
};

}  // namespace cairn::client
