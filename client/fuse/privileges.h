// Tells whether a FUSE request asks the mount to clear a file's set-id bits.
//
// The mount promises to clear set-id bits and security.capability itself (FUSE_HANDLE_KILLPRIV_V2).
// In return the kernel stops asking for security.capability before every write. If a write, a
// truncation or a change of owner must clear the bits, the kernel sets a flag in the request.
// libfuse 3.14 does not pass this flag on, so the function below reads it from the raw request.
// FALLOCATE and COPY_FILE_RANGE have no such flag. For these requests the mount clears the bits
// unless the caller is root.
//
// overlayfs forwards a request with the rights of the user that mounted the overlay. The kernel
// checks those rights instead of the caller's rights, so the flag can be missing. The mount
// therefore looks up the caller's capabilities itself: for each truncation, and for writes to a
// file with set-id bits. The mount recognizes those writes because the kernel first sends a SETATTR
// that sets no attribute.
//
// A new access ACL can clear the setgid bit. Since Linux 5.13 the kernel can flag that too, in a
// longer form of SETXATTR (FUSE_SETXATTR_EXT) that libfuse 3.14 cannot parse.
#pragma once

#include <cstdint>
#include <span>

namespace cairn::client {

// `init` is the INIT request. Linux 5.10 does not support FUSE_HANDLE_KILLPRIV_V2, and sets no flag
// for buffered writes or O_TRUNC. On such a kernel, the function returns true for these requests
// unless the caller is root.
[[nodiscard]] bool flaggedToClearSuid(std::span<const uint8_t> request,
                                      std::span<const uint8_t> init);

// Requires: `init` is the INIT request.
[[nodiscard]] bool offersLongSetxattr(std::span<const uint8_t> init);
// Converts a SETXATTR of the long form to the short form, in place.
struct ShortSetxattr {
  size_t sizeBytes = 0;
  bool clearsSgid = false;
};
[[nodiscard]] ShortSetxattr shortenSetxattr(std::span<uint8_t> request);

}  // namespace cairn::client
