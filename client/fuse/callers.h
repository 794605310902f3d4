// Tracks which thread waits for which request, so that a process can be killed while an MDS or OSD
// is unreachable. Once the mount has read a request, Linux does not cancel the request: even a
// killed process waits for the reply. So if a process is being killed, or is closing its files on
// exit, the mount answers that process's request with EINTR. The real reply is discarded
// ("swallowed").
//
// The operation that serves the request is notified of the EINTR (FuseEdge::onGivenUp), and then
// makes no further change. A late change could overwrite the work of another process, which may
// change the same file after the EINTR. The operation may already have taken effect before the
// EINTR, as when a machine crashes between request and reply. The EINTR is then a false error, but
// the dying process never sees it.
//
// A non-fatal signal causes no EINTR, because programs do not expect one from calls like unlink(2).
// There is also no EINTR if the request's thread has already exited. Such a request comes from
// io_submit(2) or read-ahead, and other threads wait for its reply.
// One reactor thread.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <unordered_map>
#include <vector>

#include "common/base/ids.h"
#include "common/base/units.h"
#include "common/reactor/reactor.h"

namespace cairn::client {

class Callers {
 public:
  // Records a request. `request` holds the bytes read from the kernel.
  void asked(std::span<const uint8_t> request, TimePoint now);
  // Describes a request that was answered with EINTR.
  // `changed`: true if the request may have changed a file or a name. The kernel has seen only the
  // EINTR, so its cached attributes and names may then be stale.
  // `files`: the files whose cached pages may be stale. An unused element is 0.
  struct Swallowed {
    bool changed = false;
    std::array<InodeId, 2> files;
  };
  // Call with the kernel's request id (`unique`) before writing a reply. If the result has a value,
  // the request was already answered with EINTR, and the reply must be discarded.
  [[nodiscard]] std::optional<Swallowed> swallowed(uint64_t unique);
  // Returns the ids of the requests that arrived at or before `cutoff` and whose processes are
  // dying. Reply to these requests with EINTR at once.
  [[nodiscard]] std::vector<uint64_t> abandoned(TimePoint cutoff);

 private:
  struct Request {
    uint32_t thread = 0;
    uint32_t opcode = 0;
    InodeId ino, target;  // the request's inode, and the target of a copy
    TimePoint at{};
    bool given = false;  // EINTR was sent in place of the real reply
  };
  std::unordered_map<uint64_t, Request> requests_;  // by the kernel's request id
};

}  // namespace cairn::client
