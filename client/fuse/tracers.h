// Sends a record of each request of the kernel to the running `cairn trace` commands, the
// *tracers* (trace_record.h). Each tracer reads from a pipe of its own:
//   - The mount never waits for a pipe. If the pipe and a limited backlog are full, the mount drops
//     records and counts them.
//   - A pipe is not a file in the mount, so a tracer does not prevent an unmount.
//   - When a tracer dies, the next write to its pipe fails, and the mount forgets the tracer.
//   - The tracer opens the pipe through proc(5). The kernel allows that only to a process that may
//     inspect the mount's process, which excludes root in a container.
// One reactor thread. The process must ignore SIGPIPE.
#pragma once

#include <list>
#include <unordered_map>

#include "client/fuse/processes.h"
#include "client/fuse/traced_request.h"
#include "common/base/owned_fd.h"
#include "common/reactor/sync.h"

namespace cairn::client {

class Tracers {
 public:
  Tracers(Reactor& reactor, TaskScope& scope, Event& unmounted, InodeOfNode inodeOf)
      : reactor_(reactor), scope_(scope), unmounted_(unmounted), inodeOf_(std::move(inodeOf)) {}

  // Makes the pipe for a new tracer. Tracing begins once the tracer has opened the pipe.
  // Errors: kBusy if there are too many tracers.
  Result<TracePipe> add();

  // Call for each request. For the arguments, see TracedRequest::of().
  void asked(std::span<const uint8_t> request, bool longSetxattr) {
    if (!tracers_.empty()) begin(request, longSetxattr);
  }
  // Call when a reply is being written. `reply` begins with the fuse_out_header.
  void answered(uint64_t unique, std::span<const iovec> reply) {
    if (!tracers_.empty()) end(unique, reply);
  }

 private:
  struct Tracer {
    Tracer(int fd, TimePoint now) : pipe(fd), addedAt(now) {}
    [[nodiscard]] bool hasRoom() const;
    // False if the tracer has ended, and only waits for the next tick to be removed.
    [[nodiscard]] bool alive() const;
    // Writes as much of the backlog as fits. Returns false if the pipe has no reader.
    bool flush();

    const OwnedFd pipe;
    const TimePoint addedAt;
    bool attached = false;  // the pipe has had a reader
    bool stalled = false;   // the last write has left a backlog
    std::string backlog;
    uint64_t dropped = 0;
  };
  void begin(std::span<const uint8_t> request, bool longSetxattr);
  void end(uint64_t unique, std::span<const iovec> reply);
  // Returns false if the tracer is gone.
  bool tick(Tracer& tracer);
  Task<void> keepTicking();

  Reactor& reactor_;
  TaskScope& scope_;
  Event& unmounted_;
  const InodeOfNode inodeOf_;
  // While this list is not empty, keepTicking() runs. Only that task removes a tracer.
  std::list<Tracer> tracers_;
  std::unordered_map<uint64_t, TracedRequest> unanswered_;  // by the kernel's request id
  // Separate from FuseEdge::processes. Tracing also describes threads that only read, and those
  // threads would push the others out of the edge's cache.
  Processes processes_;
};

}  // namespace cairn::client
