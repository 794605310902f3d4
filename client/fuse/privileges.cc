#include "client/fuse/privileges.h"

#include <linux/fuse.h>

#include <algorithm>
#include <cstring>

namespace cairn::client {

namespace {
// The structure at `offset` of a request. Missing bytes are zeros.
template <typename T>
T partAt(std::span<const uint8_t> request, size_t offset) {
  T part{};
  const auto rest = request.subspan(std::min(offset, request.size()));
  std::memcpy(&part, rest.data(), std::min(sizeof part, rest.size()));
  return part;
}
}  // namespace

void Privileges::asked(std::span<const uint8_t> request) {
  const auto header = partAt<fuse_in_header>(request, 0);
  const Removal here{header.nodeid, header.pid};
  clearsSuid_ = followsRemoval_ = false;
  switch (header.opcode) {
    case FUSE_WRITE:
      clearsSuid_ = (partAt<fuse_write_in>(request, sizeof header).write_flags &
                     FUSE_WRITE_KILL_SUIDGID) != 0;
      break;
    case FUSE_OPEN:
      clearsSuid_ =
          (partAt<fuse_open_in>(request, sizeof header).open_flags & FUSE_OPEN_KILL_SUIDGID) != 0;
      break;
    case FUSE_REMOVEXATTR:
      removal_ = here;
      break;
    case FUSE_SETATTR: {
      const uint32_t valid = partAt<fuse_setattr_in>(request, sizeof header).valid;
      const bool empty = (valid & ~uint32_t{FATTR_FH}) == 0;
      clearsSuid_ = empty || (valid & FATTR_KILL_SUIDGID) != 0;
      followsRemoval_ = empty && removal_ == here;
      if (removal_ == here) removal_ = {};
      break;
    }
    default:
      break;
  }
}

}  // namespace cairn::client
