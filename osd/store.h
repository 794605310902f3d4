// The chunk store of one OSD: one raw block device, one large preallocated file or one bucket, with
// its metadata in a local LevelDB. Format and recovery: osd/FORMAT.md. One reactor thread.
//
// Contract
//  - A completed mutation is durable: it survives a kill and power loss. A mutation is not visible
//    before it completes. If a crash interrupts a mutation, each 4 KiB block has either its old or
//    its new contents.
//  - Every 4 KiB block has a CRC32C, which is kept in the metadata. read() verifies the CRC and
//    returns kCorrupt rather than wrong bytes.
//  - An operation that fails with kNoSpace has changed nothing.
//  - remove(), zero(), clone() and overwrites work on a full store. As an exception, an overwrite
//    needs free space if the blocks are compressed or shared with a clone. See also Store::Charge.
//  - A mutation must not run concurrently with an overlapping read or mutation of the same chunk.
//    The caller must ensure this with locks (see osd/service). All other operations may run
//    concurrently.
//  - kIo or kCorrupt from the store's own metadata or log stops the store: every later mutation
//    fails with kIo. Reads continue. The store also stops if the host refuses a write, for example
//    because its file system is full or read-only.
//  - While a bucket fails, reads may return kBusyTryLater, and mutations may wait.
//  - The Env outlives the store.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/env.h"
#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/base/units.h"
#include "common/base/uuid.h"
#include "common/cluster/compression.h"
#include "common/crc/crc32c.h"
#include "common/disk/disk.h"
#include "common/reactor/task.h"

namespace cairn::osd {

class ObjectStore;

// See osd/bucket/README.md.
struct BucketOptions {
  ObjectStore* objects = nullptr;  // must outlive the store; null if the data is on a local disk
  uint64_t spoolBytes = kGiB;      // used by create()
  Duration delay = 30s;            // the setting osd.bucket_delay
  // The setting osd.bucket_point_interval. If unset, the store saves no recovery points.
  std::optional<Duration> pointInterval = {};
  size_t partBytes = 512 * kKiB;  // the average size of a part of a recovery point
};

struct RebuiltStore {
  // Store::rebuild() sets the note with this name (Store::note()). While the note is set, the OSD
  // registers in such a way that the MDS treats the store as an old copy. The note is cleared after
  // that registration (service/held_map.h).
  static constexpr std::string_view kNote = "rebuilt";
  OsdId osd;
  WallNs pointNs = 0;           // the store has all changes up to this time
  uint64_t missingObjects = 0;  // their blocks are unreadable
};

struct StoreOptions {
  std::string directory;  // holds `block`, `log`, `meta/`, `ballast` (osd/FORMAT.md)
  // A raw block device that holds the log and the data, instead of the files `block` and `log`.
  // open() needs this option only if the device has moved.
  std::optional<std::string> device;
  uint64_t sizeBytes = 0;            // total size of the files `block` and `log`
  uint64_t walBytes = 256 * kMiB;    // size of the log, at least 4 MiB; used by create()
  uint64_t cacheBytes = 256 * kMiB;  // memory limit for cached chunk maps
  // The *reserve*: free space that is kept for overwrites. New data may not use it. The reserve is
  // limited to an eighth of the store. It is unrelated to the blocks that allocate() reserves for a
  // chunk.
  uint64_t reserveBytes = 64 * kMiB;
  // A callback that describes the existing contents of a device, such as a filesystem. create()
  // accepts the device only if the description is empty.
  std::function<Result<std::string>(const std::string& device)> signatureOf = {};
  // open() calls this outside the reactor's thread, for each preallocated file of the store. The
  // contract is that of reserveAgain() in common/disk/open_direct.h. If the callback fails, open()
  // only logs the error.
  std::function<Result<void>(const std::string& path, uint64_t bytes, uint64_t spareBytes)>
      reserveAgain = {};
  BucketOptions bucket = {};
  // If set, the store discards its free space (the setting osd.discard). The value is the pause
  // between two sweeps over the device, during which freed blocks accumulate.
  std::optional<Duration> discardPause = {};
  // For a store on a device. If true, open() moves the log from the device to the file `log`. If
  // false, open() moves the log back to the device.
  bool logInDirectory = false;
  // The sizes of the read cache (osd/cache/README.md). A store in a bucket has no such cache.
  uint64_t memoryCacheBytes = 0;
  uint64_t ssdCacheBytes = 0;  // of the file `cache`; only for a store on a device
  // If true, open() enlarges the store. A store on a device grows to fill the device. Any other
  // store grows to `sizeBytes`, but only if `sizeIsChosen` is true: osd.size was given explicitly,
  // and is not just the default. Growing a file needs `reserveAgain`.
  bool grow = false;
  bool sizeIsChosen = false;
};

// Reads for clients may use the cache. Scrubs and repairs must see the disk's own contents.
enum class Via : uint8_t { kDisk, kCache };

struct Space {
  uint64_t totalBytes = 0;     // capacity for chunk data
  uint64_t reservedBytes = 0;  // the part of totalBytes that new data may not use
  uint64_t usedBytes = 0;      // shared blocks count once
  uint64_t chunks = 0;
  // True if free space, not counting the reserve, is low; used to warn writers. The threshold is 2%
  // of the store or 1 GiB, whichever is more, but at most 25% of the store.
  bool nearlyFull = false;
};

using PoolBytes = std::map<PoolId, uint64_t>;

// If no member of the group has a valid copy of a block, the block is stored as zeros with this
// deliberately wrong checksum, so that reads fail. Such a block does not count in DiskDamage.
inline uint32_t lostBlockCrc() {
  return ~crc32cZeroBlock();
}

// Counts the disk blocks found unreadable or corrupt since the store was created.
struct DiskDamage {
  uint64_t badBlocks = 0;
  WallNs lastNs = 0;  // when the last one was found; 0: never
};

// A placement group. A chunk never changes its group.
struct GroupId {
  PoolId pool;
  PgIndex pg;
  constexpr auto operator<=>(const GroupId&) const = default;
};

// The position of a mutation in its group's history. A group numbers its mutations, and `version`
// is this mutation's number. That number becomes the chunk's version, unless the chunk already has
// a greater version.
struct Stamp {
  GroupId group;
  ChunkVersion version;
  // Every mutation of the group up to this number is durable on every in-sync OSD. The store keeps
  // the greatest `committed` that it has seen for the group, and makes that value durable together
  // with the mutation. 0 means that the stamp gives no such number.
  ChunkVersion committed;
};

// A write into holes that is not yet known to be on every in-sync OSD.
struct Fill {
  ChunkVersion version;
  ChunkId chunk;
  uint32_t first = 0, count = 0;  // the range within the chunk, in blocks
  constexpr auto operator<=>(const Fill&) const = default;
};

// The state of a placement group in this store.
struct GroupState {
  ChunkVersion committed;
  ChunkVersion last;     // the greatest number of any mutation here
  ChunkVersion trimmed;  // removals up to this number may have been forgotten; at most `last`
  std::vector<Fill> fills = {};  // the fills with numbers above `committed`, ascending
};

// The last change of a chunk. A removed chunk has no blocks, but the store keeps this entry for it
// until trimRemovals().
struct Changed {
  ChunkVersion version;
  ChunkId chunk;
  bool removed = false;
  constexpr auto operator<=>(const Changed&) const = default;
};

struct ChunkInfo {
  GroupId group;
  ChunkVersion version;
  uint32_t blocks = 0;  // the number of written or reserved blocks
};

struct ReadData {
  ChunkVersion version;
  bool hole = false;           // true if the whole range is a hole; `data` and `crcs` are empty
  Buffer data;                 // the range, holes as zeros
  std::vector<uint32_t> crcs;  // one per block
};

// Consecutive written blocks of a chunk that are also contiguous on disk.
struct PlacedRun {
  uint32_t first = 0, count = 0;
  uint64_t place = 0;   // the physical block that holds block `first`
  bool shared = false;  // true if other blocks reference the same physical blocks
  // If true, `place` is a blob address (osd/store/blob.h) instead of a physical block.
  bool compressed = false;
};

// Asks a write to compress its data. The store leaves data uncompressed if the gain is too small.
struct Packing {
  Compression method = Compression::kNone;
  uint32_t skippedBlocks = 0;  // this many blocks at the start of the write stay uncompressed
};

struct ListedChunk {
  ChunkId id;
  ChunkInfo info;
};

class Store {
 public:
  virtual ~Store() = default;  // requires: close() was called

  // Creates a store for `cluster`, including its directory. A failure leaves nothing behind.
  // kExists if the directory or the device already holds a store.
  static Task<Result<void>> create(Env& env, StoreOptions options, Uuid cluster);
  // Like create(), but makes the store `store` again from the newest recovery point in its bucket.
  // Changes nothing in the bucket. kExists if the directory holds any part of a store.
  static Task<Result<RebuiltStore>> rebuild(Env& env, StoreOptions options, Uuid store);
  // Opens the store and recovers it from its log. Errors:
  //  - kNotFound: the directory holds no store.
  //  - kUnavailable: the store's raw device is missing.
  //  - kVersion: the store's format is too new or too old.
  //  - kBusy: a running daemon uses the store.
  //  - kCorrupt: the store is damaged.
  static Task<Result<std::unique_ptr<Store>>> open(Env& env, StoreOptions options);
  // Saves a recovery point if the store has a bucket, checkpoints and closes.
  // Requires: no other operation is running.
  virtual Task<void> close() = 0;
  // Fails with the cause if the store has stopped. Background work can stop it too.
  [[nodiscard]] virtual Result<void> alive() const = 0;
  // kUnavailable while the store's bucket fails. The message gives the cause. If the last failure
  // was before `since`, the bucket counts as reachable.
  [[nodiscard]] virtual Result<void> reachable(TimePoint since = {}) const { return {}; }
  // Fails while the bucket is reachable, but keeps refusing recovery points or removals. Also fails
  // for bad blocks in the spool. The message continues a sentence that begins with the OSD's name.
  [[nodiscard]] virtual Result<void> upkeep() const { return {}; }
  // Call when the MDS has accepted this store. Until then, the store saves no recovery point and
  // removes no object. The reason is that this store might be a copy of another store that still
  // needs the objects.
  virtual void accepted() {}
  // Asks for a recovery point that includes the log record `record` (see logged()). Returns true
  // while that point is pending; the caller must then ask again. Returns false if the store saves
  // no points. Errors: kUnavailable, with the cause, after several failed attempts in a row, while
  // the bucket fails, or for bad blocks in the spool.
  virtual Result<bool> requestPoint(uint64_t /*record*/) { return false; }

  [[nodiscard]] virtual Uuid uuid() const = 0;
  [[nodiscard]] virtual Uuid cluster() const = 0;
  // The id that the MDS assigned; 0 until recordOsdId() is called.
  [[nodiscard]] virtual OsdId osdId() const = 0;
  // Durable when it completes.
  virtual Task<Result<void>> recordOsdId(OsdId id) = 0;

  // Says whether a write may use the reserve (StoreOptions::reserveBytes).
  //  - kByBlock: writing into holes needs space outside the reserve. Overwriting written blocks may
  //    use the reserve. If no space is free, written blocks are overwritten in place, in steps of
  //    512 KiB. A crash can occur between two steps.
  //  - kGrowth: the whole range needs space outside the reserve, even if it holds data.
  //  - kReplacement: the whole range may use the reserve. Requires: the caller soon frees as much
  //    space as the write takes.
  // With kGrowth and kReplacement, the write is done in a single step or returns kNoSpace.
  enum class Charge : uint8_t { kByBlock, kGrowth, kReplacement };

  // Below, a comment that begins with "Whole blocks" states a requirement: offsets and lengths,
  // which are in bytes, must be multiples of 4 KiB.

  // Whole blocks. Stores `data`. `crcs` has one CRC per block; the caller must have verified them.
  // Creates the chunk if it does not exist, even if it was removed earlier. All mutations of a
  // chunk must name the same group; kInvalid otherwise.
  virtual Task<Result<void>> write(ChunkId chunk, uint32_t offset, Buffer data,
                                   std::vector<uint32_t> crcs, Stamp stamp,
                                   Charge charge = Charge::kByBlock, Packing packing = {}) = 0;
  // Like write(), but only into holes: if any block holds data, returns kExists and changes
  // nothing. The fill is listed in GroupState::fills until GroupState::committed reaches the fill's
  // number. While the fill is listed, unfill() can roll it back. The caller must keep that list
  // short, because the store rewrites the whole list with each change of the group.
  virtual Task<Result<void>> fill(ChunkId chunk, uint32_t offset, Buffer data,
                                  std::vector<uint32_t> crcs, Stamp stamp,
                                  Packing packing = {}) = 0;
  // Rolls back the fill with number `stamp.version`: its blocks become holes again. Does nothing if
  // there is no such fill.
  virtual Task<Result<void>> unfill(ChunkId chunk, uint32_t offset, uint32_t length,
                                    Stamp stamp) = 0;
  // Durably records that the group's mutations up to `committed` are on every in-sync OSD,
  // including this one. Changes no chunk.
  virtual Task<Result<void>> noteCommitted(GroupId group, ChunkVersion committed) = 0;
  // Whole blocks. Turns the range into a hole: it reads as zeros and its space is free. If the
  // chunk does not exist, nothing happens, and nothing is recorded.
  virtual Task<Result<void>> zero(ChunkId chunk, uint32_t offset, uint32_t length, Stamp stamp) = 0;
  // Whole blocks. Reserves space for the holes in the range. The *reserved* blocks still read as
  // zeros until they are written.
  virtual Task<Result<void>> allocate(ChunkId chunk, uint32_t offset, uint32_t length,
                                      Stamp stamp) = 0;
  // The removal of chunks[i] gets the number stamp.version + i. It is recorded even if the chunk is
  // absent.
  virtual Task<Result<void>> remove(std::vector<ChunkId> chunks, Stamp stamp) = 0;
  // Whole blocks. Gives the target range the contents of the source range without copying data. A
  // target block and its source block then reference the same *place* (physical block) until one of
  // the two is changed. Creates the target chunk if it is missing. Space reserved by allocate() is
  // not cloned. For locking, a clone is a read of the source and a mutation of the target. Both
  // ranges may be in one chunk. Errors: kInvalid if the ranges overlap; kNotFound if the source
  // chunk does not exist.
  virtual Task<Result<void>> clone(ChunkId source, uint32_t sourceOffset, ChunkId target,
                                   uint32_t targetOffset, uint32_t length, Stamp stamp) = 0;

  // Whole blocks. A chunk that does not exist reads as a hole.
  virtual Task<Result<ReadData>> read(ChunkId chunk, uint32_t offset, uint32_t length,
                                      Via via = Via::kDisk) = 0;
  // The CRC32C that the block was written with, even if the block is damaged. nullopt for a hole.
  virtual Result<std::optional<uint32_t>> checksum(ChunkId chunk, uint32_t block) = 0;
  // The written ranges from `offset` on: merged (offset, length) pairs, at most `limit`. Reserved
  // but unwritten blocks count as holes.
  virtual Result<std::vector<std::pair<uint32_t, uint32_t>>> extents(ChunkId chunk, uint32_t offset,
                                                                     size_t limit) = 0;
  // Whole blocks. True if the range holds no data. Reserved blocks count as holes. The cost depends
  // on the range, not on the whole chunk.
  virtual Result<bool> isHole(ChunkId chunk, uint32_t offset, uint32_t length) = 0;
  // Whole blocks. The parts of the range that are neither written nor reserved, as merged (offset,
  // length) pairs.
  virtual Result<std::vector<std::pair<uint32_t, uint32_t>>> withoutPlace(ChunkId chunk,
                                                                          uint32_t offset,
                                                                          uint32_t length) = 0;
  virtual Result<std::optional<ChunkInfo>> stat(ChunkId chunk) = 0;
  // Counts the chunk's blocks whose places are not shared. A compressed block counts in full.
  virtual Result<uint32_t> ownBlocks(ChunkId chunk) = 0;
  // The places of the written blocks in [first, first + count), in block order. A block keeps its
  // place until it is changed.
  virtual Result<std::vector<PlacedRun>> places(ChunkId chunk, uint32_t first, uint32_t count) = 0;
  virtual Result<std::vector<ListedChunk>> list(ChunkId after, size_t limit) = 0;

  // ---- The history of a placement group: the last change of each of its chunks ----

  // All zero for an unknown group.
  virtual Result<GroupState> groupState(GroupId group) = 0;
  // The entries that follow `after` in the order of (version, chunk); at most `limit` of them. The
  // cost depends on the size of the result, not of the group.
  virtual Result<std::vector<Changed>> changes(GroupId group, Changed after, size_t limit) = 0;
  // The chunk's history entry; nullopt if the chunk never existed or its removal was trimmed.
  virtual Result<std::optional<Changed>> lastChange(ChunkId chunk) = 0;
  // All known groups, ascending.
  virtual Result<std::vector<GroupId>> groups() = 0;
  // Forgets (*trims*) the removals with numbers up to `upTo`. If remove() is later called with such
  // a number, the chunk is removed but gets no entry in the history. The work per call is bounded,
  // so a call may stop early. Repeat the call until GroupState::trimmed has reached `upTo` or
  // GroupState::last. Idempotent. The result is not necessarily durable when the call returns.
  virtual Result<void> trimRemovals(GroupId group, ChunkVersion upTo) = 0;
  // Removes the group's chunks and its history. Durable when it completes. After a failure or
  // crash, some chunks are gone, the rest are unchanged, and the group's `committed` is 0.
  // Requires: no other operation runs on the group.
  virtual Task<Result<void>> dropGroup(GroupId group) = 0;

  [[nodiscard]] virtual Space space() const = 0;
  // The share of each pool in Space::usedBytes. Mutations that are still running do not count.
  // Pools that take no space are not listed. The numbers are exact only if each clone() stays
  // within one pool.
  [[nodiscard]] virtual PoolBytes stored() const = 0;
  // Lists the pools that have compressed data here.
  [[nodiscard]] virtual CompressedSizes compressed() const = 0;
  [[nodiscard]] virtual DiskDamage damage() const = 0;
  // The number of durable log records since the store was created or rebuilt. It grows with each
  // mutation. A crash does not lower it, and opening the store does not raise it.
  [[nodiscard]] virtual uint64_t logged() const = 0;

  // Notes are short named texts that other components keep in the store. They are written with the
  // next checkpoint, so a crash may lose the latest value. A missing note reads as empty.
  virtual Result<void> putNote(std::string_view name, std::string value) = 0;
  // Like putNote(), but durable when it completes. Costs a sync, so use it rarely.
  virtual Task<Result<void>> keepNote(std::string name, std::string value) = 0;
  virtual Result<std::string> note(std::string_view name) = 0;
};

// checkStore() is the offline checker. It reads the whole store of a stopped OSD and changes
// nothing. It verifies the superblock, the log, the metadata and every block's checksum. It also
// checks that:
//  - the block count in each chunk's header agrees with the blocks that the chunk has;
//  - a physical block has several references only if it is flagged as shared;
//  - each group's history agrees with the group's chunks.
// Progress messages and findings are passed to `report`, one line per call.
struct CheckResult {
  uint64_t chunks = 0, blocks = 0, badBlocks = 0, otherErrors = 0;
  [[nodiscard]] bool clean() const { return badBlocks == 0 && otherErrors == 0; }
};
Task<Result<CheckResult>> checkStore(Env& env, StoreOptions options,
                                     std::function<void(const std::string&)> report);

}  // namespace cairn::osd
