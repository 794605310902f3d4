// Tracks which thread waits for which request, so that a process can be killed while a daemon is
// unreachable. Linux cancels a request only if the FUSE server has not read it; otherwise the
// process waits for the reply. So if a process is being killed, or is closing its files on exit,
// its request gets EINTR. The real reply is discarded ("swallowed").
//
// The operation is notified (FuseEdge::onGivenUp) and makes no further change, because a late
// change could undo the work of a later process. The operation may already have taken effect, as
// when a machine crashes between request and reply. The dead caller cannot notice that.
//
// Non-fatal signals are ignored: programs do not expect EINTR from unlink(2). The requests of a
// thread that has already exited get no EINTR either: they come from io_submit(2) or read-ahead,
// and other threads wait for them.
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
  // Call swallowed() before writing a reply. It returns a value if the reply must be discarded.
  // `changed`: true for a mutation. Any attribute or name in the kernel may then be stale.
  // `files`: the files whose pages may be stale. An unused element is 0.
  struct Swallowed {
    bool changed = false;
    std::array<InodeId, 2> files;
  };
  [[nodiscard]] std::optional<Swallowed> swallowed(uint64_t unique);
  // Returns the requests that arrived at or before `cutoff` and whose callers are dying. Reply to
  // them with EINTR at once.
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
