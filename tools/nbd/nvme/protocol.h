// The commands and statuses of NVMe over Fabrics, and this target's limits. The names follow the
// NVM Express Base Specification 2.0. libnvme's header supplies the opcodes and the larger
// structures. All numbers are little-endian, like the machines that Cairn runs on.
#pragma once

#include <nvme/types.h>

#include <cstring>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/units.h"

namespace cairn::nbd::nvme {

inline constexpr uint32_t kVersion = 0x10400;  // 1.4
inline constexpr uint32_t kSectorBytes = 512;
inline constexpr uint16_t kAnyController = 0xffff;
inline constexpr uint32_t kNamespace = 1, kAllNamespaces = UINT32_MAX;
inline constexpr uint32_t kMaxTransferBytes = kMiB;
inline constexpr uint32_t kMaxInCapsuleBytes =
    16 * kKiB;  // a larger write costs one round trip more
inline constexpr uint16_t kMaxQueueEntries = 128, kMaxIoQueues = 8;

struct Command {
  uint8_t opcode = 0, flags = 0;
  uint16_t id = 0;
  uint32_t nsid = 0;  // in a Fabrics command, its low byte is the type
  uint64_t reserved = 0, metadata = 0;
  // The SGL descriptor, which says where the command's data is.
  uint64_t dataOffset = 0;
  uint32_t dataBytes = 0;
  uint8_t unused[3] = {}, dataType = 0;
  uint32_t dw10 = 0, dw11 = 0, dw12 = 0, dw13 = 0, dw14 = 0, dw15 = 0;

  static constexpr uint8_t kInCapsule = 0x01, kInTransport = 0x5a;  // values of `dataType`

  [[nodiscard]] bool isFabrics() const { return opcode == nvme_admin_fabrics; }
  [[nodiscard]] uint8_t fabricsType() const { return static_cast<uint8_t>(nsid); }
  [[nodiscard]] bool carriesData() const { return ((isFabrics() ? nsid : opcode) & 1) != 0; }
};
static_assert(sizeof(Command) == 64);

// The high byte is the status code's type.
enum class Status : uint16_t {
  kOk = 0,
  kInvalidOpcode = NVME_SC_INVALID_OPCODE,
  kInvalidField = NVME_SC_INVALID_FIELD,
  kInvalidNamespace = NVME_SC_INVALID_NS,
  kOutOfSequence = NVME_SC_CMD_SEQ_ERROR,
  kInvalidDataLength = NVME_SC_SGL_INVALID_DATA,
  kInvalidDataType = NVME_SC_SGL_INVALID_TYPE,
  kWriteProtected = NVME_SC_NS_WRITE_PROTECTED,
  kDamagedInTransit = NVME_SC_TRAN_TPORT_ERROR,  // the only status after which a host may retry
  kOutOfRange = NVME_SC_LBA_RANGE,
  kNoSpace = NVME_SC_CAP_EXCEEDED,
  kTooManyEventRequests = 0x100 | NVME_SC_ASYNC_LIMIT,
  kInvalidLogPage = 0x100 | NVME_SC_INVALID_LOG_PAGE,
  kNotSaveable = 0x100 | NVME_SC_FEATURE_NOT_SAVEABLE,
  kInvalidConnect = 0x100 | NVME_SC_CONNECT_INVALID_PARAM,
  kAuthenticationRequired = 0x100 | NVME_SC_AUTH_REQUIRED,
  kWriteFault = 0x200 | NVME_SC_WRITE_FAULT,
  kReadError = 0x200 | NVME_SC_READ_ERROR,
};

struct Answer {
  Status status = Status::kOk;
  uint64_t result = 0;
  std::vector<Buffer> data = {};
};

// Requires: `bytes` holds a T at `offset`.
template <class T>
T load(Bytes bytes, size_t offset = 0) {
  T value;
  std::memcpy(&value, bytes.subspan(offset, sizeof value).data(), sizeof value);
  return value;
}

template <class T>
std::string bytesOf(const T& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}

inline Bytes asBytes(std::string_view text) {
  return {reinterpret_cast<const uint8_t*>(text.data()), text.size()};
}

}  // namespace cairn::nbd::nvme
