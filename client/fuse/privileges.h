// Decides which requests of the kernel clear a file's set-id bits. One reactor thread.
//
// The mount promises to clear set-id bits and security.capability itself (FUSE_HANDLE_KILLPRIV_V2).
// In return the kernel stops asking for security.capability before every write. It flags the
// writes, truncations and changes of owner that must clear the bits. libfuse 3.14 does not pass the
// flags on, so they are read from the raw request.
//
// If the kernel knows that a file has such privileges, it also sends a SETATTR without fields
// before a write, fallocate or copy. chown(2) with two ids of -1 sends the same request.
#pragma once

#include <cstdint>
#include <span>

namespace cairn::client {

class Privileges {
 public:
  // Call with each request before it is dispatched.
  void asked(std::span<const uint8_t> request);
  // Whether the request that is being dispatched clears the set-id bits.
  [[nodiscard]] bool clearsSuid() const { return clearsSuid_; }
  // Whether that request is an empty SETATTR that follows the removal of the file's capabilities.
  // The kernel then may have sent it for the capabilities alone, and root's write keeps the bits.
  [[nodiscard]] bool followsRemoval() const { return followsRemoval_; }

 private:
  struct Removal {
    uint64_t ino = 0;
    uint32_t thread = 0;
    bool operator==(const Removal&) const = default;
  };
  Removal removal_;  // the last removal of an extended attribute
  bool clearsSuid_ = false, followsRemoval_ = false;
};

}  // namespace cairn::client
