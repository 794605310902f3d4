// The superblock lies at the start of a store, and records the store's format, identity and layout.
// Store::create() writes two copies of it. The copies change only when the store is upgraded to a
// newer format version, gets a new disk key, stores its first compressed data, moves its log, or
// grows.
#pragma once

#include <optional>
#include <string>

#include "common/base/env.h"
#include "common/base/uuid.h"
#include "common/crypto/disk_keys.h"
#include "common/disk/disk.h"
#include "common/wal/ring_log.h"
#include "osd/store/layout.h"

namespace cairn::osd {

struct Superblock {
  Uuid store;
  Uuid cluster;
  uint64_t sizeBytes = 0;  // the part of the file or device that the store uses
  uint64_t walOffset = 0;  // 0: the log is a file of its own
  uint64_t walBytes = 0;
  uint64_t dataOffset = 0;
  uint64_t dataBlocks = 0;
  // True if the copies on disk need rewriting: a copy has format version 2, or the two copies
  // differ in their size, `key`, `hasBlobs` or `logMoved` (below). This field is not stored.
  bool old = false;
  std::optional<KeyHeader> key = {};  // set if the store is encrypted
  bool hasBlobs = false;              // true if the store may hold compressed data
  bool inBucket = false;  // true if the data blocks are in a bucket (osd/bucket/README.md)
  bool logMoved = false;  // true if the log is a file, and its region on the device is unused

  [[nodiscard]] bool ownLogFile() const { return walOffset == 0 || logMoved; }
  [[nodiscard]] RingLog::Region wal() const { return {logMoved ? 0 : walOffset, walBytes}; }
  [[nodiscard]] uint64_t offsetOf(PhysBlock block) const { return dataOffset + block * kBlockSize; }
  bool operator==(const Superblock&) const = default;
};

// Plans a store with a total size of `sizeBytes`, of which the log takes `walBytes`. With
// `onDevice` the log lies between the superblocks and the data; otherwise it is a separate file.
// The caller must fill in the uuids. kInvalid if no room is left for data.
Result<Superblock> planLayout(uint64_t sizeBytes, uint64_t walBytes, bool onDevice);

// Encodes the superblock into one block, including the CRC.
void encodeSuperblock(const Superblock& superblock, MutBytes block);
// Errors: kNotFound if `block` is not a superblock; kCorrupt if it is damaged; kVersion if its
// format version is not supported. `where` names the copy in messages.
Result<Superblock> decodeSuperblock(Bytes block, const std::string& where);

// Writes both copies. Durable when it completes.
Task<Result<void>> writeSuperblocks(Env& env, File& file, const Superblock& superblock);
// Writes one of the two copies.
Task<Result<void>> writeSuperblock(Env& env, File& file, const Superblock& superblock,
                                   uint64_t copy);
struct DamagedSuperblock {
  Error error;
  uint64_t copy = 0;
};
// Returns the first intact copy. If the other copy is damaged, describes that copy in `damage`.
Task<Result<Superblock>> readSuperblock(Env& env, File& file, const std::string& path,
                                        std::optional<DamagedSuperblock>* damage);

// A store normally keeps its data in a file named "block". If the data is on a raw device, that
// file holds only a *device record*: a 4 KiB block with the device's path.
void encodeDeviceRecord(const std::string& device, MutBytes block);
// nullopt if `block` is not a device record.
std::optional<std::string> decodeDeviceRecord(Bytes block);

}  // namespace cairn::osd
