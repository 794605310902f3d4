// The on-disk format of a ring log (FORMAT.md). The log's region holds two checkpoint slots,
// followed by a ring of blocks. Records are written to the ring in *batches*, each with a header.
// ring_reader.h reads the slots and batches, and ring_log.cc writes them.
#pragma once

#include <bit>
#include <cstdint>
#include <optional>

#include "common/base/buffer.h"
#include "common/base/units.h"
#include "common/base/uuid.h"
#include "common/wal/ring_log.h"

namespace cairn::wal {

static_assert(std::endian::native == std::endian::little, "the format is little-endian");

inline constexpr uint64_t kSlotMagic = 0x544f4c534c415743;   // "CWALSLOT"
inline constexpr uint64_t kBatchMagic = 0x484354424c415743;  // "CWALBTCH"
inline constexpr uint32_t kRingVersion = 1;
inline constexpr uint64_t kSlots = 2;
inline constexpr uint64_t kMinRegionBytes = kMiB;
inline constexpr uint64_t kLengthBytes = 4;  // size of the length field in front of each record

// A checkpoint slot says where replay starts. It has a block to itself, padded with zeros.
struct Slot {
  uint64_t magic = kSlotMagic;
  uint32_t version = kRingVersion;
  uint32_t reserved = 0;
  Uuid identity;
  uint64_t salt = 0;        // chosen at random by format(); invalidates older logs in the region
  uint64_t sequence = 0;    // if both slots are valid, the higher number marks the current slot
  uint64_t ringBlocks = 0;  // checked against the region given to open()
  // Position (see BatchHeader) of the oldest batch that may still be needed. If no batch is needed,
  // this field holds the position of the next batch to be written (the head).
  uint64_t tailPosition = 0;
  uint64_t tailBatchLsn = 0;  // first Lsn of the batch at `tailPosition`
  uint64_t trimmedLsn = 0;    // records up to this Lsn are not needed
  uint64_t durableLsn = 0;    // records up to this Lsn were durable when the slot was written
  uint32_t reserved2 = 0;
  uint32_t crc = 0;  // checksum of all preceding fields
};
static_assert(sizeof(Slot) == 96);

// The header at the start of a batch. The *position* of a block is the number of blocks ever
// written to the ring before that block. The block lies at index `position % ringBlocks`.
struct BatchHeader {
  uint64_t magic = kBatchMagic;
  uint32_t version = kRingVersion;
  uint32_t blocks = 0;  // length of the whole batch, header included
  Uuid identity;
  uint64_t salt = 0;
  uint64_t position = 0;
  uint64_t firstLsn = 0;
  uint64_t trimmedLsn = 0;
  uint32_t records = 0;
  uint32_t bodyBytes = 0;  // size of the records and their length fields, without padding
  uint32_t bodyCrc = 0;    // checksum of everything after the header, padding included
  uint32_t headerCrc = 0;  // checksum of all preceding fields
};
static_assert(sizeof(BatchHeader) == 80);

// Identifies a log uniquely.
struct RingId {
  Uuid identity;
  uint64_t salt = 0;
};

// Position arithmetic of one region.
struct RingGeometry {
  explicit RingGeometry(RingLog::Region region)
      : offset(region.offset), ringBlocks(region.length / kBlockSize - kSlots) {}
  [[nodiscard]] uint64_t slotOffset(uint64_t slot) const { return offset + slot * kBlockSize; }
  [[nodiscard]] uint64_t blockOffset(uint64_t position) const {
    return offset + (kSlots + position % ringBlocks) * kBlockSize;
  }
  // Of the `blocks` blocks that start at `position`, returns how many lie before the ring wraps.
  [[nodiscard]] uint64_t blocksBeforeWrap(uint64_t position, uint64_t blocks) const {
    uint64_t left = ringBlocks - position % ringBlocks;
    return blocks < left ? blocks : left;
  }
  [[nodiscard]] uint64_t maxBatchBlocks() const { return ringBlocks / 4; }

  uint64_t offset;
  uint64_t ringBlocks;
};

Result<void> checkRegion(RingLog::Region region);

// Writes `slot` to `block`, filling in the CRC.
void encodeSlot(Slot slot, MutBytes block);
// Returns nullopt if the magic or the CRC is wrong. The caller must check version and identity.
std::optional<Slot> decodeSlot(Bytes block);

// Writes `header` to the start of `batch`, filling in `blocks` and both CRCs. Requires: `batch` is
// the whole batch, and its records are already in place after the header.
void sealBatch(BatchHeader header, MutBytes batch);
// Returns the header at the start of `block` if the log `id` wrote it: the magic and the CRC must
// be valid, and the identity and the salt must match `id`. Does not check BatchHeader::position.
std::optional<BatchHeader> decodeBatchHeader(Bytes block, const RingId& id);
bool bodyIntact(const BatchHeader& header, Bytes batch);

}  // namespace cairn::wal
