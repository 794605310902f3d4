// The messages of vhost-user that a block device needs. The *front end* is the hypervisor, and the
// *back end* is this daemon. Source: docs/interop/vhost-user.rst of QEMU.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>

namespace cairn::nbd::vhost {

// Messages have the byte order of the host, and virtio's structures are little-endian.
static_assert(std::endian::native == std::endian::little);

enum class Request : uint32_t {
  kGetFeatures = 1,
  kSetFeatures = 2,
  kSetOwner = 3,
  kResetOwner = 4,
  kSetMemTable = 5,
  kSetLogBase = 6,
  kSetVringNum = 8,
  kSetVringAddr = 9,
  kSetVringBase = 10,
  kGetVringBase = 11,
  kSetVringKick = 12,
  kSetVringCall = 13,
  kSetVringErr = 14,
  kGetProtocolFeatures = 15,
  kSetProtocolFeatures = 16,
  kGetQueueNum = 17,
  kSetVringEnable = 18,
  kSetBackendReqFd = 21,
  kGetConfig = 24,
  kSetConfig = 25,
  kGetInflightFd = 31,
  kSetInflightFd = 32,
};
// The one request that the back end sends.
inline constexpr uint32_t kConfigChanged = 2;

struct Header {
  uint32_t request = 0, flags = 0, size = 0;
};
inline constexpr uint32_t kVersion = 1, kVersionMask = 3, kIsReply = 4, kNeedsReply = 8;

constexpr uint64_t bit(unsigned number) {
  return uint64_t{1} << number;
}

// Features beside those of virtio.
inline constexpr uint64_t kLogWrites = bit(26), kHasProtocolFeatures = bit(30);
// Protocol features.
inline constexpr uint64_t kManyQueues = bit(0), kSharedLog = bit(1), kReplyAck = bit(3),
                          kBackendRequests = bit(5), kConfig = bit(9), kInflight = bit(12);

inline constexpr size_t kMaxRegions = 8;
inline constexpr size_t kMaxConfigBytes = 256;
// kSetVringKick, kSetVringCall and kSetVringErr have the queue's index in their lowest byte.
inline constexpr uint32_t kMaxQueues = 256;

struct MemoryTable {
  uint32_t regions = 0, padding = 0;  // that many Regions follow
};
struct Region {
  uint64_t guestAddress = 0, size = 0, frontendAddress = 0, fileOffset = 0;
};
struct LogArea {
  uint64_t size = 0, fileOffset = 0;
};
struct VringState {
  uint32_t index = 0, value = 0;
};
struct VringAddresses {
  uint32_t index = 0, flags = 0;
  uint64_t descriptors = 0, used = 0, available = 0;  // addresses of the front end
  uint64_t log = 0;
};
struct ConfigRange {
  uint32_t offset = 0, size = 0, flags = 0;  // `size` bytes follow
};
struct InflightArea {
  uint64_t size = 0, fileOffset = 0;
  uint16_t queues = 0, queueSize = 0;
  uint32_t padding = 0;
};
static_assert(sizeof(Header) == 12 && sizeof(Region) == 32 && sizeof(VringAddresses) == 40 &&
              sizeof(ConfigRange) == 12 && sizeof(InflightArea) == 24);

}  // namespace cairn::nbd::vhost
