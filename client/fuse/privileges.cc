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

bool flaggedToClearSuid(std::span<const uint8_t> request) {
  constexpr size_t kBody = sizeof(fuse_in_header);
  switch (partAt<fuse_in_header>(request, 0).opcode) {
    case FUSE_WRITE:
      return (partAt<fuse_write_in>(request, kBody).write_flags & FUSE_WRITE_KILL_SUIDGID) != 0;
    case FUSE_OPEN:
      return (partAt<fuse_open_in>(request, kBody).open_flags & FUSE_OPEN_KILL_SUIDGID) != 0;
    case FUSE_SETATTR:
      return (partAt<fuse_setattr_in>(request, kBody).valid & FATTR_KILL_SUIDGID) != 0;
    default:
      return false;
  }
}

}  // namespace cairn::client
