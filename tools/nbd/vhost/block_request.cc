#include "tools/nbd/vhost/block_request.h"

#include <linux/virtio_blk.h>

#include <algorithm>
#include <cstring>

#include "common/base/units.h"

namespace cairn::nbd::vhost {

namespace {
constexpr uint32_t kSectorBytes = 512, kSectorsPerBlock = kBlockSize / kSectorBytes;
constexpr uint32_t kMaxZeroedSectors = kGiB / kSectorBytes;
static_assert(sizeof(virtio_blk_outhdr) == BlockRequest::kHeadBytes);

template <class T>
Result<T> readPart(const GuestMemory& memory, const Chain& chain, uint64_t offset) {
  T value;
  TRY(memory.read(chain.readable, offset, {reinterpret_cast<uint8_t*>(&value), sizeof value}));
  return value;
}

Result<BlockRequest> onSectors(BlockRequest::Kind kind, uint64_t sector, uint64_t length,
                               bool readOnly) {
  if (kind != BlockRequest::Kind::kRead && readOnly)
    return fail(Errc::kPermission, "the export is read-only");
  if (length % kSectorBytes != 0 || length > UINT32_MAX)
    return fail(Errc::kInvalid, "the length is not a multiple of 512, or not below 4 GiB");
  if (sector > INT64_MAX / kSectorBytes) return fail(Errc::kInvalid, "beyond the end of any disk");
  return BlockRequest{kind, sector * kSectorBytes, static_cast<uint32_t>(length)};
}

Result<BlockRequest> parseZeroing(const GuestMemory& memory, const Chain& chain,
                                  BlockRequest::Kind kind, bool readOnly) {
  using Range = virtio_blk_discard_write_zeroes;
  const auto range = readPart<Range>(memory, chain, BlockRequest::kHeadBytes);
  TRY(range);
  const bool trims = kind == BlockRequest::Kind::kTrim;
  if (lengthOf(chain.readable) != BlockRequest::kHeadBytes + sizeof(Range) ||
      (range->flags & ~(trims ? 0U : VIRTIO_BLK_WRITE_ZEROES_FLAG_UNMAP)) != 0)
    return fail(Errc::kNotSupported, "several ranges, or an unknown flag");
  auto request =
      onSectors(kind, range->sector, uint64_t{range->num_sectors} * kSectorBytes, readOnly);
  if (request) request->keepSpace = !trims && range->flags == 0;
  return request;
}
}  // namespace

uint64_t blockFeatures(bool readOnly) {
  return bit(VIRTIO_BLK_F_SEG_MAX) | bit(VIRTIO_BLK_F_BLK_SIZE) | bit(VIRTIO_BLK_F_TOPOLOGY) |
         bit(VIRTIO_BLK_F_MQ) | bit(VIRTIO_BLK_F_FLUSH) | bit(VIRTIO_BLK_F_DISCARD) |
         bit(VIRTIO_BLK_F_WRITE_ZEROES) | (readOnly ? bit(VIRTIO_BLK_F_RO) : 0);
}

std::array<uint8_t, kMaxConfigBytes> configSpace(uint64_t sizeBytes) {
  virtio_blk_config config{};
  config.capacity = sizeBytes / kSectorBytes;
  config.seg_max = 126;  // with head and status, that fills a queue of QEMU's default size
  config.blk_size = kSectorBytes;
  config.physical_block_exp = std::countr_zero(kSectorsPerBlock);
  config.min_io_size = kSectorsPerBlock;
  config.wce = 1;
  config.num_queues = kMaxQueues;
  config.max_discard_sectors = config.max_write_zeroes_sectors = kMaxZeroedSectors;
  config.max_discard_seg = config.max_write_zeroes_seg = 1;
  config.discard_sector_alignment = kSectorsPerBlock;
  config.write_zeroes_may_unmap = 1;
  std::array<uint8_t, kMaxConfigBytes> space{};
  static_assert(sizeof config <= sizeof space);
  std::memcpy(space.data(), &config, sizeof config);
  return space;
}

Result<BlockRequest> parseRequest(const GuestMemory& memory, const Chain& chain, bool readOnly) {
  using enum BlockRequest::Kind;
  const auto head = readPart<virtio_blk_outhdr>(memory, chain, 0);
  TRY(head);
  const uint64_t writable = lengthOf(chain.writable);
  if (writable == 0) return fail(Errc::kInvalid, "a request has no room for its status");
  switch (head->type) {
    case VIRTIO_BLK_T_IN:
      return onSectors(kRead, head->sector, writable - 1, readOnly);
    case VIRTIO_BLK_T_OUT:
      return onSectors(kWrite, head->sector, lengthOf(chain.readable) - sizeof *head, readOnly);
    case VIRTIO_BLK_T_FLUSH:
      return BlockRequest{kFlush};
    case VIRTIO_BLK_T_GET_ID:
      return BlockRequest{
          kSerial, 0, static_cast<uint32_t>(std::min<uint64_t>(writable - 1, VIRTIO_BLK_ID_BYTES))};
    case VIRTIO_BLK_T_DISCARD:
      return parseZeroing(memory, chain, kTrim, readOnly);
    case VIRTIO_BLK_T_WRITE_ZEROES:
      return parseZeroing(memory, chain, kWriteZeroes, readOnly);
    default:
      return fail(Errc::kNotSupported, "an unknown type of request");
  }
}

Result<void> writeStatus(GuestMemory& memory, const Chain& chain, const Result<void>& outcome) {
  const uint64_t writable = lengthOf(chain.writable);
  if (writable == 0) return fail(Errc::kInvalid, "a request has no room for its status");
  uint8_t status = VIRTIO_BLK_S_OK;
  if (!outcome)
    status = outcome.error().code == Errc::kNotSupported ? VIRTIO_BLK_S_UNSUPP : VIRTIO_BLK_S_IOERR;
  return memory.write(chain.writable, writable - 1, {&status, 1});
}

}  // namespace cairn::nbd::vhost
