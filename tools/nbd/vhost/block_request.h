// The requests and the configuration of a virtio block device (virtio 1.2, section 5.2).
#pragma once

#include <array>

#include "tools/nbd/vhost/virtqueue.h"

namespace cairn::nbd::vhost {

struct BlockRequest {
  enum class Kind : uint8_t { kRead, kWrite, kFlush, kTrim, kWriteZeroes, kSerial };
  // The data of a write follows this many readable bytes.
  static constexpr uint64_t kHeadBytes = 16;

  Kind kind = Kind::kFlush;
  uint64_t offset = 0;
  uint32_t length = 0;
  bool keepSpace = false;  // for kWriteZeroes
};

// The feature bits of the device type.
uint64_t blockFeatures(bool readOnly);
std::array<uint8_t, kMaxConfigBytes> configSpace(uint64_t sizeBytes);

// Does not compare the range with the size of the disk, but its end cannot overflow.
// Errors: kNotSupported; kPermission for a change of a read-only disk; kInvalid.
Result<BlockRequest> parseRequest(const GuestMemory& memory, const Chain& chain, bool readOnly);
// Writes the last byte of the chain. Errors: kInvalid if the chain has no such byte.
Result<void> writeStatus(GuestMemory& memory, const Chain& chain, const Result<void>& outcome);

}  // namespace cairn::nbd::vhost
