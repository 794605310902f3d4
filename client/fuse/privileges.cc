#include "client/fuse/privileges.h"

#include <fcntl.h>
#include <linux/fuse.h>

#include <cstring>

#include "client/fuse/request_parts.h"
#include "common/base/assert.h"

namespace cairn::client {

bool flaggedToClearSuid(std::span<const uint8_t> request, std::span<const uint8_t> init) {
  constexpr size_t kBody = sizeof(fuse_in_header);
  const auto header = partAt<fuse_in_header>(request, 0);
  const bool implied =
      (partAt<fuse_init_in>(init, kBody).flags & FUSE_HANDLE_KILLPRIV_V2) == 0 && header.uid != 0;
  switch (header.opcode) {
    case FUSE_WRITE: {
      const uint32_t flags = partAt<fuse_write_in>(request, kBody).write_flags;
      return (flags & FUSE_WRITE_KILL_SUIDGID) != 0 || (implied && (flags & FUSE_WRITE_CACHE) == 0);
    }
    case FUSE_OPEN: {
      const auto open = partAt<fuse_open_in>(request, kBody);
      return (open.open_flags & FUSE_OPEN_KILL_SUIDGID) != 0 ||
             (implied && (open.flags & O_TRUNC) != 0);
    }
    case FUSE_SETATTR:
      return (partAt<fuse_setattr_in>(request, kBody).valid & FATTR_KILL_SUIDGID) != 0;
    default:
      return false;
  }
}

bool offersLongSetxattr(std::span<const uint8_t> init) {
  return (partAt<fuse_init_in>(init, sizeof(fuse_in_header)).flags & FUSE_SETXATTR_EXT) != 0;
}

ShortSetxattr shortenSetxattr(std::span<uint8_t> request) {
  constexpr size_t kShortName = sizeof(fuse_in_header) + FUSE_COMPAT_SETXATTR_IN_SIZE;
  constexpr size_t kLongName = sizeof(fuse_in_header) + sizeof(fuse_setxattr_in);
  CAIRN_ASSERT(request.size() > kLongName, "the kernel sends the long form");
  const auto body = partAt<fuse_setxattr_in>(request, sizeof(fuse_in_header));
  auto header = partAt<fuse_in_header>(request, 0);
  header.len -= kLongName - kShortName;
  std::memcpy(request.data(), &header, sizeof header);
  std::memmove(request.data() + kShortName, request.data() + kLongName, request.size() - kLongName);
  return {header.len, (body.setxattr_flags & FUSE_SETXATTR_ACL_KILL_SGID) != 0};
}

}  // namespace cairn::client
