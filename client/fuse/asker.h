// The credentials of the process that made a request, for permission decisions. A kernel that
// supports id-mapped FUSE mounts (Linux 6.12) sends the uid and gid only in requests that create an
// inode. If a request lacks these ids, Asker reads them from proc(5). The requesting process is
// still waiting for its reply at that time.
#pragma once

#include <linux/capability.h>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/fuse/edge.h"

namespace cairn::client {

class Asker {
 public:
  explicit Asker(fuse_req_t request)
      : uid_(fuse_req_ctx(request)->uid),
        gid_(fuse_req_ctx(request)->gid),
        pid_(fuse_req_ctx(request)->pid) {}
  // True if the uid is 0. False if neither the request nor proc(5) gives the uid. A request does
  // not carry capabilities. Callers therefore use isRoot() in place of a check for CAP_FSETID (the
  // right to keep a file's set-id bits when changing the file).
  [[nodiscard]] bool isRoot() const { return is(0); }
  [[nodiscard]] bool is(uint32_t uid) const;
  [[nodiscard]] bool inGroup(uint32_t gid) const;  // always true for root
  // True if the process has the capability in the mount's user namespace. If proc(5) does not show
  // the process, the request's uid decides: the result is true if that uid is 0 or missing.
  [[nodiscard]] bool mayHave(int capability) const;

 private:
  static constexpr uint32_t kUnsaid = UINT32_MAX;
  [[nodiscard]] std::string procDirectory() const { return "/proc/" + std::to_string(pid_); }
  uint32_t uid_, gid_;
  pid_t pid_;
};

// The supplementary groups of `caller`, which must be waiting for a reply. They are read from a
// thread of that process that has the caller's uid. Returns nullopt if proc(5) shows no such
// thread.
std::optional<std::vector<uint32_t>> supplementaryGroups(const Caller& caller);

}  // namespace cairn::client
