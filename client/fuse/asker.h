// The credentials behind a request, for permission decisions. With support for id-mapped mounts
// (Linux 6.12), the kernel sends ids only in requests that create an inode. For other requests the
// ids are read from proc(5) while the process waits for the reply.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "client/fuse/edge.h"

namespace cairn::client {

class Asker {
 public:
  explicit Asker(fuse_req_t request)
      : uid_(fuse_req_ctx(request)->uid),
        gid_(fuse_req_ctx(request)->gid),
        pid_(fuse_req_ctx(request)->pid) {}
  // Requests do not carry CAP_FSETID, so root is assumed to have it. An unknown process has no
  // privileges.
  [[nodiscard]] bool isRoot() const { return is(0); }
  [[nodiscard]] bool is(uint32_t uid) const;
  [[nodiscard]] bool inGroup(uint32_t gid) const;

 private:
  static constexpr uint32_t kUnsaid = UINT32_MAX;
  // The numbers that follow `key` in /proc/PID/status.
  [[nodiscard]] std::vector<uint32_t> status(std::string_view key) const;
  uint32_t uid_, gid_;
  pid_t pid_;
};

}  // namespace cairn::client
