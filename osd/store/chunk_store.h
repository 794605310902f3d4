// Implements osd/store.h on a File and a LevelDB. Its parts:
//  - ChunkMaps: the place and checksum of each block. A *place* is a physical block of the store.
//  - History: the last change of each chunk, by placement group.
//  - Metadata: stores ChunkMaps and History in LevelDB.
//  - Allocator: the free blocks.
//  - BlockGuard: decides when a freed block may be reused.
//  - Discarder: tells the device about free blocks.
//  - SharedPlaces: the reference counts of shared blocks.
//  - BlobTable: the reference counts of compressed blocks.
//  - PoolSpace: the space that each pool takes.
//  - RingLog: makes changes durable.
//  - DeferredWrites: data that is so far durable only in the log.
//
// A mutation allocates places and appends one record to the log. The data of a small write goes
// into that record, and is written to its places later (*deferred* data). The data of a large write
// is made durable in fresh places before the record is appended. Once the record is durable, it is
// applied to ChunkMaps in one step. Records are applied in log order, and a mutation is visible
// only after its record is applied. In the background, a checkpoint writes deferred data to its
// places, updates LevelDB, and trims the log.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/wal/ring_log.h"
#include "osd/bucket/bucket_file.h"
#include "osd/cache/read_cache.h"
#include "osd/store.h"
#include "osd/store/allocator.h"
#include "osd/store/bad_blocks.h"
#include "osd/store/blob_table.h"
#include "osd/store/block_guard.h"
#include "osd/store/chunk_maps.h"
#include "osd/store/deferred.h"
#include "osd/store/discarder.h"
#include "osd/store/group_sync.h"
#include "osd/store/history.h"
#include "osd/store/metadata.h"
#include "osd/store/pool_space.h"
#include "osd/store/record.h"
#include "osd/store/shared_places.h"
#include "osd/store/superblock.h"

namespace cairn::osd {

// The opened files of a store; see store_files.cc.
struct StoreFiles {
  // Null unless the data is on a raw device. With a raw device, the file `block` in the store's
  // directory contains only the path of that device. `record` keeps the file `block` open, in order
  // to hold the lock on that file.
  std::unique_ptr<File> record;
  std::unique_ptr<File> file;      // superblocks and data; on a raw device, also the log
  std::unique_ptr<File> log;       // the log, when it is a file of its own
  std::string path;                // the path of `file`
  BucketFile* inBucket = nullptr;  // set if the data is in a bucket; `file` owns it
  ReadCache* cache = nullptr;      // set if the store has a read cache; `file` owns it
  std::unique_ptr<File> cached;    // reads the contents of `file` through `cache`
  Superblock superblock;
  std::unique_ptr<Kv> kv;
  OsdId osdId;
  Lsn applied = 0;
  std::optional<DamagedSuperblock> damagedSuperblock;  // one copy is bad, the other good

  [[nodiscard]] File& logFile() const { return log ? *log : *file; }
};
Task<Result<StoreFiles>> openStoreFiles(Env& env, StoreOptions options, bool writable);
// Creates a file that the store does not strictly need, such as `cache`. Returns kNoSpace if the
// file would leave too little free space for the metadata (bytesToSpare() in headroom.h).
Task<Result<std::unique_ptr<File>>> createOptionalFile(Env& env, const StoreOptions& options,
                                                       const Superblock& layout, std::string path,
                                                       uint64_t bytes);
std::unique_ptr<File> encryptedLog(Env& env, std::unique_ptr<File> log, const Secret& secret);
inline std::string blockPath(const StoreOptions& o) {
  return o.directory + "/block";
}
inline std::string logPath(const StoreOptions& o) {
  return o.directory + "/log";
}
inline std::string cachePath(const StoreOptions& o) {
  return o.directory + "/cache";
}
inline std::string metaPath(const StoreOptions& o) {
  return o.directory + "/meta";
}
inline std::string ballastPath(const StoreOptions& o) {
  return o.directory + "/ballast";
}

class ChunkStore final : public Store {
 public:
  ChunkStore(Env& env, StoreOptions options, StoreFiles files);

  // Replays the log and rebuilds the free space; see recovery.cc. On failure the object may only be
  // destroyed.
  Task<Result<void>> recover();

  Task<void> close() override;
  Result<void> alive() const override;
  Result<void> reachable(TimePoint since) const override;
  Result<void> upkeep() const override;
  void accepted() override;
  Result<bool> requestPoint(uint64_t record) override;
  Uuid uuid() const override { return files_.superblock.store; }
  Uuid cluster() const override { return files_.superblock.cluster; }
  OsdId osdId() const override { return files_.osdId; }
  Task<Result<void>> recordOsdId(OsdId id) override;

  Task<Result<void>> write(ChunkId chunk, uint32_t offset, Buffer data, std::vector<uint32_t> crcs,
                           Stamp stamp, Charge charge, Packing packing) override;
  Task<Result<void>> fill(ChunkId chunk, uint32_t offset, Buffer data, std::vector<uint32_t> crcs,
                          Stamp stamp, Packing packing) override;
  Task<Result<void>> unfill(ChunkId chunk, uint32_t offset, uint32_t length, Stamp stamp) override;
  Task<Result<void>> noteCommitted(GroupId group, ChunkVersion committed) override;
  Task<Result<void>> zero(ChunkId chunk, uint32_t offset, uint32_t length, Stamp stamp) override;
  Task<Result<void>> allocate(ChunkId chunk, uint32_t offset, uint32_t length,
                              Stamp stamp) override;
  Task<Result<void>> remove(std::vector<ChunkId> chunks, Stamp stamp) override;
  Task<Result<void>> clone(ChunkId source, uint32_t sourceOffset, ChunkId target,
                           uint32_t targetOffset, uint32_t length, Stamp stamp) override;

  Task<Result<ReadData>> read(ChunkId chunk, uint32_t offset, uint32_t length, Via via) override;
  Result<std::optional<uint32_t>> checksum(ChunkId chunk, uint32_t block) override;
  Result<std::vector<std::pair<uint32_t, uint32_t>>> extents(ChunkId chunk, uint32_t offset,
                                                             size_t limit) override;
  Result<bool> isHole(ChunkId chunk, uint32_t offset, uint32_t length) override;
  Result<std::vector<std::pair<uint32_t, uint32_t>>> withoutPlace(ChunkId chunk, uint32_t offset,
                                                                  uint32_t length) override;
  Result<std::optional<ChunkInfo>> stat(ChunkId chunk) override;
  Result<uint32_t> ownBlocks(ChunkId chunk) override;
  Result<std::vector<PlacedRun>> places(ChunkId chunk, uint32_t first, uint32_t count) override;
  Result<std::vector<ListedChunk>> list(ChunkId after, size_t limit) override;
  Result<GroupState> groupState(GroupId group) override { return history_.state(group); }
  Result<std::vector<Changed>> changes(GroupId group, Changed after, size_t limit) override;
  Result<std::optional<Changed>> lastChange(ChunkId chunk) override;
  Result<std::vector<GroupId>> groups() override { return history_.groups(); }
  Result<void> trimRemovals(GroupId group, ChunkVersion upTo) override;
  Task<Result<void>> dropGroup(GroupId group) override;
  Space space() const override;
  PoolBytes stored() const override { return poolSpace_.bytes(); }
  CompressedSizes compressed() const override { return blobs_.sizes(); }
  DiskDamage damage() const override { return {bad_.count(), bad_.lastNs()}; }
  uint64_t logged() const override { return applied_; }
  Result<void> putNote(std::string_view name, std::string value) override;
  Task<Result<void>> keepNote(std::string name, std::string value) override;
  Result<std::string> note(std::string_view name) override;

 private:
  // The number of blocks of each kind in a range.
  struct Occupancy {
    uint64_t holes = 0;
    uint64_t reserved = 0;
    uint64_t written = 0;
  };
  static Occupancy occupancy(const ChunkMap& chunk, uint32_t first, uint32_t count);
  // True if block `i` of the run has several references.
  [[nodiscard]] bool isShared(const ExtentGroup::Run& run, uint32_t i) const {
    if (!run.shared) return false;
    return inBlob(run.phys) ? blobs_.isShared(run.phys + i) : shared_.contains(run.phys + i);
  }
  // True if block `i` of the run cannot be overwritten in place.
  [[nodiscard]] bool isImmutable(const ExtentGroup::Run& run, uint32_t i) const {
    return inBlob(run.phys) || isShared(run, i);
  }
  // Returns isImmutable() for each block of the range; an empty vector if no block is immutable.
  // No further block can become shared while the caller holds the range's lock.
  [[nodiscard]] std::vector<bool> immutableBlocks(const ChunkMap& chunk, uint32_t first,
                                                  uint32_t count) const;

  // ---- Mutations (chunk_store_write.cc) ----
  // Opens the chunk and loads its map for [first, first+count). kInvalid if it is not in `group`.
  Result<ChunkRef> openToChange(ChunkId chunk, uint32_t first, uint32_t count, GroupId group);
  // Makes the store refuse all further mutations. Returns the error for the caller to pass on.
  std::unexpected<Error> stop(const Error& error, const std::string& what);
  // `data` has the bytes for the disk, in the order of the record's pieces.
  Task<Result<void>> writeDirect(Record record, Buffer data, std::vector<PhysRun> fresh);
  Task<Result<void>> writeInline(Record record, Buffer data);
  // Returns kNoSpace if takeBlocks() would fail for lack of space.
  Result<void> checkRoom(uint64_t blocks, uint64_t overwriting, Charge charge) const;
  // The place that follows the data of block `first - 1`; kMaxPhysBlocks if that is unknown.
  static PhysBlock placeAfter(const ChunkMap& chunk, uint32_t first);
  // Allocates `blocks` places, preferably right after the place of block `first - 1`. `overwriting`
  // says how many of the new places replace written blocks. At most `overwriting` places may come
  // from the space kept for overwrites (StoreOptions::reserveBytes). Errors: kNoSpace.
  Task<Result<std::vector<PhysRun>>> takeBlocks(const ChunkMap& chunk, uint32_t first,
                                                uint64_t blocks, uint64_t overwriting,
                                                Charge charge = Charge::kByBlock);
  Task<Result<void>> writeData(const std::vector<Piece>& pieces, Buffer data);
  Task<Result<void>> writePiece(Buffer data, uint64_t offset);
  // Appends the record to the log, and applies it once it is durable.
  Task<Result<void>> commit(Record record, Buffer data);
  void countReferences(const Record& record, const ChunkMaps::Renamed& renamed);
  void applyData(const Record& record, Lsn lsn, Buffer data);

  // ---- Compression (chunk_store_compress.cc) ----
  struct PackedWrite {
    Buffer image;  // the bytes for `places`
    std::vector<Piece> pieces = {};
    std::vector<PhysRun> places = {};
  };
  // For each block of the range, true if the block should be compressed. Empty if the write is not
  // worth compressing.
  [[nodiscard]] std::vector<bool> blocksToCompress(const ChunkMap& chunk, uint32_t first,
                                                   uint32_t count, Packing packing) const;
  // Compresses a write and allocates its places. The first `growth` places count as new data, so
  // they may not use the reserve (StoreOptions::reserveBytes). Returns nullopt if the caller must
  // store the data uncompressed.
  Task<std::optional<PackedWrite>> pack(const ChunkMap& chunk, uint32_t first, Buffer data,
                                        Packing packing, uint64_t growth, Charge charge);
  Task<bool> allowBlobs();

  // ---- Reading (chunk_store_read.cc) ----
  struct DiskRun {
    uint32_t at;  // index of the run's first block in the read result
    uint32_t count;
    PhysBlock phys;
  };
  Task<Result<void>> readRun(const ReadData& out, DiskRun run, ChunkId chunk, uint32_t first,
                             Via via);
  // Reads the compressed blocks of `runs` with one disk operation. Requires: the runs consist of
  // blob addresses (blob.h), and their blobs are adjacent on disk.
  Task<Result<void>> readBlobs(const ReadData& out, std::vector<DiskRun> runs, ChunkId chunk,
                               uint32_t first, Via via);
  [[nodiscard]] std::unexpected<Error> mismatch(ChunkId chunk, uint32_t block, PhysBlock at) const;
  void foundBad(ChunkId chunk, uint32_t block, PhysBlock at);
  Task<void> recordBad();

  // ---- Recovery (recovery.cc) ----
  Task<Result<void>> finishRecovery();
  Result<void> scanMaps();
  Task<Result<void>> startUploader();
  void startDiscarder();

  // ---- Recovery points (chunk_store_point.cc) ----
  Task<void> savePointsRegularly();
  // Does nothing if the last point is current.
  Task<Result<void>> savePoint();

  // ---- The SSD cache (chunk_store_cache.cc) ----
  // Both require that all deferred data is in its place, and that no operation is in flight.
  Task<void> saveCache();
  Task<void> restoreCache();

  // ---- Background ----
  Task<void> closeFiles();
  // True if small writes must slow down. Otherwise they would fill the log, and then all mutations
  // would wait for one long checkpoint.
  [[nodiscard]] bool flushLags() const;
  void startFlush();
  Task<void> flush();
  Task<void> flushRegularly();
  void startCheckpoint();
  Task<void> runCheckpoints();
  Task<Result<void>> checkpoint();
  // Requires: the deferred data of the records up to `upTo` has been flushed.
  Task<Result<void>> trimLog(Lsn upTo);

  Env& env_;
  const StoreOptions options_;
  StoreFiles files_;  // files_.kv has been moved to metadata_
  Metadata metadata_;
  History history_;
  ChunkMaps maps_;
  Allocator allocator_;
  BlockGuard guard_;
  SharedPlaces shared_;
  BlobTable blobs_;
  PoolSpace poolSpace_;
  DeferredWrites deferred_;
  GroupSync dataSync_;
  Semaphore dataWrites_;
  Semaphore compressors_;
  AsyncMutex flagging_;  // held while allowBlobs() writes the superblocks
  bool flaggingFailed_ = false;
  std::unique_ptr<RingLog> log_;
  Lsn applied_ = 0;
  uint64_t reserveBlocks_ = 0;
  std::optional<Error> stopped_;
  BadBlocks bad_;
  bool recordingBad_ = false;
  bool accepted_ = false;
  std::optional<Lsn> inPoint_;  // the last record in the newest recovery point since open()
  int failedPoints_ = 0;        // failed attempts since that point
  int refusedPoints_ = 0;       // those of them since the bucket's last outage
  std::string pointFailure_;    // the cause of the last failed attempt
  bool flushing_ = false;
  bool checkpointing_ = false;
  Event pointWanted_;
  Event closing_;
  std::optional<Discarder> discarder_;
  TaskScope background_;
};

// ---- Shared with the offline checker ----

// Replays log records to restore the chunks' maps, the history and the deferred data. The maps and
// the history in LevelDB already include the records up to `applied`. So for those records, only
// the deferred data is restored.
class Replayer {
 public:
  Replayer(Env& env, const Superblock& superblock, ChunkMaps& maps, DeferredWrites::Map& deferred,
           Lsn applied)
      : env_(env), superblock_(superblock), maps_(maps), deferred_(deferred), applied_(applied) {}
  Result<void> replay(Lsn lsn, Bytes bytes);
  // The newest record applied to the maps.
  [[nodiscard]] Lsn applied() const { return applied_; }

 private:
  void drop(PhysRun run);
  Env& env_;
  const Superblock& superblock_;
  ChunkMaps& maps_;
  DeferredWrites::Map& deferred_;
  Lsn applied_;
};

// Scans the LevelDB entries of all chunks. Checks that the block count in each chunk's header
// agrees with the chunk's map. If a place has several references, checks that each reference is
// flagged as shared.
class MapScanner {
 public:
  // Called for each problem. If it returns false, the scan ends with kCorrupt.
  using Problem = std::function<bool(const std::string&)>;
  using Visit = std::function<void(ChunkId, uint32_t group, const ExtentGroup&)>;
  using VisitHeader = std::function<void(ChunkId, const ChunkHeader&)>;
  MapScanner(Metadata& metadata, const Superblock& superblock, Problem problem,
             VisitHeader visitHeader = {});

  // Scans the next extent groups; `groups` says roughly how many. An extent group is the part of a
  // chunk's map that one LevelDB entry holds; it is unrelated to placement groups. Returns false
  // when the scan is complete. `visit` may be empty.
  Result<bool> next(size_t groups, const Visit& visit);
  [[nodiscard]] uint64_t chunks() const { return chunks_; }
  [[nodiscard]] uint64_t usedBlocks() const { return usedBlocks_; }
  [[nodiscard]] const PoolSpace& poolSpace() const { return poolSpace_; }
  // Adds all unreferenced places to the allocator.
  void addFree(Allocator& allocator) const;
  // The places with several references. Call after the scan.
  SharedPlaces takeShared();
  BlobTable takeBlobs();

 private:
  bool entry(std::string_view key, std::string_view value, const Visit& visit);
  // Both return false if the run conflicts with a run that was scanned before.
  bool usePlaces(PhysRun run, bool shared);
  bool useBlob(const ExtentGroup::Run& run);
  [[nodiscard]] bool isUsed(PhysBlock place) const { return used_[place / 64] >> place % 64 & 1; }
  void finishChunk();
  void report(const std::string& what);

  Metadata& metadata_;
  const Superblock& superblock_;
  Problem problem_;
  VisitHeader visitHeader_;
  std::string from_;
  std::optional<ChunkId> chunk_;  // the chunk whose extent groups are being scanned
  PoolId pool_;                   // of `chunk_`
  uint32_t expected_ = 0, counted_ = 0;
  uint64_t chunks_ = 0;
  uint64_t usedBlocks_ = 0;
  std::vector<uint64_t> used_;  // one bit per data block
  SharedPlaces shared_;         // places flagged as shared, counting all their references
  BlobTable blobs_;
  PoolSpace poolSpace_;
  std::optional<std::string> fatal_;
};

}  // namespace cairn::osd
