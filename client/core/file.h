// This client's state of one regular file: attributes, chunk map, dirty data, errors. All handles
// of the inode share one File, which is kept for a while after the last handle was released. One
// reactor thread; `core` outlives the File.
//
// To *flush* is to store dirty data on the OSDs. To *commit* is to report stored changes, such as a
// new size and mtime, to the MDS.
//
// A read needs a read lease on the inode, and a change of size or data needs a write lease
// (lease_table.h). Each operation first calls enter() to begin using the lease. From then on, the
// operation must not wait for an MDS request that another client could block. That client may
// itself be waiting for the lease, and the two clients would deadlock. Two kinds of MDS requests
// are allowed: chunk lookups, and requests that only the lease holder may send, such as
// commitWrite.
//
// Order of locks, outermost first:
//   the lease
//   appending_  lets only one append run at a time.
//   gate_       is held shared by writes, and exclusively by truncate, fallocate (including hole
//               punching), cloneFrom() and protect(). So no write runs during those operations.
//   reserving_  lets only one request for quota run at a time.
//   onDisk_     locks the byte ranges that are being changed on the OSDs. So no two overlapping
//               changes are in flight, and retrying a change is safe (see chunk_io.h).
//   committing_ lets only one commit run at a time.
// An operation may wait for a flush while it holds gate_, or while it uses or returns the lease. To
// avoid a deadlock, a flush therefore never takes gate_ and never calls enter(). A flush does not
// need enter(), because the write lease is kept until all dirty data is flushed and committed.
//
// Data is stored before its size is committed: commit() reports only bytes that are durable.
//
// Mappings: the kernel does not tell this client when a process modifies a mapped page. So the
// client must already hold the write lease when it gives the kernel such a page. Any O_RDWR handle
// allows writable mappings. So while the file has such a handle, every read that fills the kernel's
// page cache takes the write lease. The pages are dropped when that lease is returned
// (lease_table.h). A writable page thus exists in one mount at a time, and mappings are as coherent
// across mounts as on one machine.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <span>
#include <utility>

#include "client/core/block_cache.h"
#include "client/core/chunk_map.h"
#include "client/core/client_stats.h"
#include "client/core/dirty_map.h"
#include "client/core/error_seq.h"
#include "client/core/filesystem.h"
#include "client/core/flush_rate.h"
#include "client/core/inode_state.h"
#include "client/core/kernel_state.h"
#include "client/core/lease_table.h"
#include "client/core/loss_warnings.h"
#include "client/core/losses.h"
#include "client/core/read_pattern.h"
#include "client/core/wide_reads.h"
#include "client/disk_cache/summary.h"
#include "common/base/interval_set.h"
#include "common/base/uuid.h"

namespace cairn::client {

class DiskCache;
class File;

// A chunk counts as lost when an OSD has reported it as missing this many times in a row, although
// the MDS still lists it.
inline constexpr int kMaxStale = 3;

// No data depends on a count of blocks. So a count waits only this long for an OSD that is down,
// and an unmount waits only this long for the counts.
inline constexpr Duration kCountPatience = 2s;

// The services shared by all files of a mount.
struct Core {
  Env& env;
  const Options& options;
  Event& stop;
  MdsOps& mds;
  LeaseTable& leases;
  ChunkIo& io;
  BlockCache& cache;
  DiskCache& diskCache;
  DirtyBudget& budget;
  Throttle& throttle;
  Losses& losses;
  LossWarnings& warnings;
  TaskScope& scope;
  KernelFiles& kernel;                           // only the hooks are used
  std::function<void(File&)> onPending;          // called when a file has new changes
  std::function<void(PoolId)> onScarceRoom;      // flushes the data buffered for this pool
  std::function<Task<void>(InodeId)> dropPages;  // drops the file's pages in the kernel
  std::function<WallNs()> mdsTimeNs;             // see MapCache::mdsTimeNs()
  // Counts this client's requests that change a file's attributes without returning the new ones,
  // such as unlink, rename and setxattr. The counter is incremented both before and after each such
  // request. If the counter has grown since a file's attributes were requested, those attributes
  // may be stale.
  uint64_t nameChanges = 0;
  Uuid cluster = {};      // set when a session is opened
  uint64_t timeline = 0;  // likewise; see Filesystem::timeline()
  FlushRate flushRate{options.writeBufferBytes};
  WideReaders wideReaders{options.cacheBytes / 8 * 7};
  ClientStats stats = {};
  size_t backgroundCounts = 0;    // see File::countInBackground()
  Event allCounted{env.reactor};  // set when the last of them ends
};

class Handle {
 public:
  Handle(std::shared_ptr<File> f, int openFlags, ErrorSeq::Seen seenErrors)
      : file(std::move(f)), flags(openFlags), seen(seenErrors) {}
  const std::shared_ptr<File> file;
  const int flags;
  ErrorSeq::Seen seen;
  ReadPattern pattern;
  WideWindow wide;
  bool followsRange = false;  // a read began at File::lastStop_
  Caller opener;
  // The end of the last write with Writing::maybePart; see File::earlierError.
  std::optional<uint64_t> partEnd;
  std::optional<uint64_t> wroteIn;  // LeaseTable::session(); see File::noteWriter
  bool filledPages = false;         // the kernel has read into its page cache through this handle
  bool released = false;
  bool lockedByView = false;  // see LockRequest::ofView
  bool broken = false;        // set once locks taken through this handle are lost, see FileLocks
  uint32_t relocks = 0;       // grows when Relocker clears `broken`
  // Fails if the handle's file locks were lost. Call under a lease. The locks belong to the
  // session, and a valid lease shows that the session is alive. Success then means that no other
  // client has taken over the locks.
  [[nodiscard]] Result<void> usable() const {
    if (broken) return fail(Errc::kIo, "the file locks of this handle were lost");
    return {};
  }
  // These two also update the crash notes.
  void setOpener(Caller caller);
  void setBroken(bool lost);
  [[nodiscard]] CrashNote noteLock() const;
  // Call at the last close. The lost locks of this handle then no longer stop changes.
  void forgetLostLocks() { lostLock_.reset(); }

 private:
  CrashNote openNote_, brokenNote_;
  Losses::LockEntry lostLock_;
};

class File : public std::enable_shared_from_this<File> {
 public:
  File(Core& core, InodeId ino);
  File(const File&) = delete;
  File& operator=(const File&) = delete;

  [[nodiscard]] InodeId ino() const { return ino_; }
  [[nodiscard]] bool loaded() const { return state_.loaded(); }
  [[nodiscard]] uint64_t size() const { return state_.size(dirty_.end()); }
  // The attributes, including this client's unflushed size and times.
  [[nodiscard]] Attr attr() const;
  // The values of Core::nameChanges and ChunkMap::version() when a request was sent. learn() uses
  // them to detect that this client made a change while the request was in flight.
  struct Asked {
    uint64_t nameChanges, chunkVersion;
  };
  [[nodiscard]] Asked asking() const { return {core_.nameChanges, chunks_.version()}; }
  // Applies a reply of the MDS. Call it as soon as the reply arrives, before any other task runs.
  void learn(const ServerAttr& a);
  void learn(const ServerAttr& a, Asked asked);
  // Applies the reply to an open, create or lease request. Returns true if the file's data is
  // unchanged since this client last saw that data.
  bool learn(const ServerEntry& entry, Asked asked);
  // Applies attributes that the NameCache has just returned.
  void learnCached(ServerAttr a);
  // Applies the reply to `delegate`, which grants a write lease without a chunk map.
  void learnDelegated(const ServerAttr& a);
  // Call for a file that was created under a delegation. The usage of its quota is then far below
  // the limit. So for a short time, the file may grow to a small size without reserving quota.
  void skipFirstReservation();
  // Call when the MDS has stored this atime.
  void accessed(int64_t atNs) { state_.accessed(atNs); }
  // Call when the MDS has an atime that this client does not know, so attr() is stale.
  void doubtAccess() { learnedAt_ = UINT64_MAX; }
  // Call when this client may have set security.capability on the file.
  void doubtCapability() { incapableUnder_ = 0; }
  // Call when the MDS has said, under the current lease, that the file has no security.capability.
  void noCapability() { incapableUnder_ = core_.leases.since(ino_); }
  // Notes that an expired client may have changed the data on the OSDs, although the file's data
  // version at the MDS is unchanged. Does nothing if this client has a lease on the file.
  void doubtData() {
    if (core_.leases.since(ino_) == 0) state_.doubtData();
  }
  void forgetVersions() { state_.forgetVersions(); }
  [[nodiscard]] uint64_t foreignWrites() const { return state_.foreignWrites(); }
  [[nodiscard]] SessionId expiredWriter() const { return state_.server().expiredWriter; }
  // Whether attr() is up to date with the MDS.
  [[nodiscard]] bool current() const;
  // Whether a request that removes chunks has timed out under the current lease, and may still take
  // effect (file_doubt.cc).
  [[nodiscard]] bool changeInDoubt() const {
    return doubtedUnder_ != 0 && doubtedUnder_ == core_.leases.since(ino_);
  }
  // Whether current() is true and a lease of `mode` is held. Both stay true until the caller
  // suspends.
  [[nodiscard]] bool currentUnder(LeaseMode mode) const;

  Task<Result<std::vector<Buffer>>> read(Handle& handle, uint64_t offset, uint32_t length,
                                         Reading how = {});
  // Starts to read a small file into the BlockCache, unless the kernel may already have pages of
  // the file cached.
  void prefetch();
  Task<Result<void>> write(Handle& handle, uint64_t offset, Buffer data, Writing how = {});
  // Whether the lease is shared with other writers (file_share.cc).
  [[nodiscard]] bool shared() const {
    return core_.options.parallelWrites && core_.leases.shared(ino_);
  }
  // Whether the kernel may keep the pages that a write(2) has just filled. If not, call
  // dropWritten() right after write() returns, with the write's range [from, to).
  [[nodiscard]] bool keepsWritten() const { return !shared() && !core_.leases.dropping(ino_); }
  Task<void> dropWritten(uint64_t from, uint64_t to);
  // See LeaseTable::Hooks::writeInTheWay.
  [[nodiscard]] bool writeInTheWay() const {
    return !acquiring_.locked() && kernel_.writeInTheWay();
  }
  // Makes all earlier writes durable. With `sizeOnly` (fdatasync), commits at the MDS only in these
  // cases:
  //   - The file has grown.
  //   - A spare has replaced a frozen chunk.
  //   - A process that wrote the file has not been reported to the audit trail yet.
  //   - No write has been committed under the current lease.
  Task<Result<void>> sync(bool sizeOnly);
  // Changes any attributes. A new size truncates or extends the file, under the write lease.
  Task<Result<Attr>> setattr(AttrChange change);
  Task<Result<void>> protect(Protection protection, Caller caller);
  // True if the file lay below a read-only directory when it got its last write lease.
  [[nodiscard]] bool readOnly() const { return state_.server().readOnly; }
  // Fails if the file's protection forbids these flags of open(2).
  [[nodiscard]] Result<void> allowsOpen(int flags) const;
  // Defers the change: attr() shows it at once, but it is sent to the MDS only after the buffered
  // data is stored (file_held.cc). Returns false and does nothing if the file is not pending(), or
  // if the change cannot be deferred (a new size, for example). `nowNs` is the estimated time on
  // the MDS's clock (MapCache::mdsTimeNs()).
  bool hold(const AttrChange& change, int64_t nowNs);
  [[nodiscard]] bool holds() const { return state_.holds(); }
  // Whether close(2) may return before the file is stored.
  [[nodiscard]] bool closesEarly() const;
  Task<Result<void>> fallocate(Handle& handle, int mode, uint64_t offset, uint64_t length,
                               bool clearSuid);
  Task<Result<uint64_t>> seek(uint64_t offset, int whence);
  // The next two functions are for block devices (file_ranges.cc). Filesystem describes them.
  Task<Result<void>> zeroRange(Handle& handle, uint64_t offset, uint64_t length, bool keepSpace);
  Task<Result<Filesystem::DataRanges>> dataRanges(uint64_t offset, uint64_t length);

  // The two steps of a copy that shares blocks (file_copy.h), each under the lease of one file.
  // Step 1, on the source: makes the whole blocks of [from, to) durable and returns their chunks.
  // Lowers `to` if it lies past the file's last whole block. If the remaining range is shorter than
  // kMinCloned (128 KiB), sets `to = from` and returns no chunks.
  Task<Result<std::vector<std::optional<ChunkAddr>>>> lookToClone(const Handle& handle,
                                                                  uint64_t from, uint64_t& to);
  // Step 2, on the target: clones `sources[0]` into [offset, offset + length), which must be whole
  // blocks of one chunk. The blocks keep their offsets within the chunk. `sources[1]` and later
  // entries are the source file's next chunks. This call does not clone them. It uses them only to
  // choose the placement groups of this file's next chunks. An empty entry of `sources` stands for
  // a hole. Returns false and clones nothing if the target chunk is not in the group of
  // `sources[0]`. Errors: kStale if `sources[0]` was removed or never written.
  Task<Result<bool>> cloneFrom(Handle& handle, uint64_t offset, uint64_t length,
                               std::span<const std::optional<ChunkAddr>> sources, bool clearSuid);
  // Call when an OSD reports the chunk as missing; see ChunkMap::doubt().
  void doubtChunk(uint32_t index, ChunkAddr chunk) { chunks_.doubt(index, chunk); }

  // Call at close(2). Counts the file's stored blocks, and sends the count to the MDS. Does so only
  // if the file may have holes and the MDS lacks that count. If this client lacks the write
  // lease, it counts only if it was the file's last writer. It then counts later, in the
  // background.
  Task<void> countBlocks();
  // Starts such a count in the background, if this client was the file's last writer.
  void countInBackground();
  // Whether any change still has to be flushed, or sent to the MDS.
  [[nodiscard]] bool pending() const {
    return !dirty_.empty() || state_.uncommitted() || chunks_.anyReplaced() || state_.holds();
  }
  [[nodiscard]] bool flushed() const { return dirty_.empty(); }
  // When the file became pending, or when the last background flush began.
  [[nodiscard]] TimePoint pendingSince() const { return pendingSince_; }
  // The time of the last write.
  [[nodiscard]] TimePoint writtenAt() const { return writtenAt_; }
  // Flushes and commits in the background. Errors go to errors(), so the handles report them later.
  Task<void> settle();
  [[nodiscard]] bool settling() const { return settling_; }
  // True while a commit is unanswered. Its changes no longer count as pending().
  [[nodiscard]] bool committing() const { return committing_.locked(); }
  [[nodiscard]] PoolId pool() const { return state_.server().pool; }
  // Starts flushing all dirty data. Returns the bytes of memory that this will free.
  uint64_t pushOut();
  // Call before the write lease is returned. Flushes and commits everything. Errors go to errors().
  Task<void> writeBack();
  // Drops uncommitted changes and records an error for the handles. If the file is open, the caller
  // must make the kernel drop its pages. After a session loss, LeaseTable::sessionLost() does that.
  void loseUnflushed(const std::string& why);
  // True if every change that has returned to its caller would survive a crash of this client.
  [[nodiscard]] bool allDurable() const { return synced_ == unsynced_ && !holds(); }
  // After this call, the loss of the current session records no error for this file.
  // Requires: allDurable().
  void excuseLoss() { excused_ = core_.leases.session() + 1; }
  // Acquires a lease, so that attr() and foreignWrites() include the changes of all other clients.
  Task<Result<void>> catchUp();
  KernelState& kernel() { return kernel_; }
  [[nodiscard]] bool mapped() const { return mappable != 0; }
  // Acquires the write lease. While mapped() is true, the kernel's pages may be filled only under
  // that lease.
  Task<Result<void>> holdToMap();
  // True if a mapping may have stores that the kernel has not written back. Ignores pages that only
  // write(2) has filled, or it would be true for most new files.
  [[nodiscard]] bool mayHideStores() const { return mapped() && filledPages_ && size() != 0; }
  // Call before handing out the first handle that allows writable mappings. Ensures that all cached
  // pages were filled under the write lease.
  Task<void> readyToMap();
  void noneMaps() { readyToMap_ = false; }
  // Call at the end of the mount. Afterwards the file does not need `core`.
  void abandon() { dirty_.drop(); }
  // For a reload; see succession.h.
  void save(schema::Handover::File::Builder out) const;
  void restore(schema::Handover::File::Reader in);
  // Call on a new File after a crash. `unstored`: the crash has lost acknowledged writes.
  void recover(bool unstored);
  // Removes the crash note of unstored writes, unless it is still needed.
  void dropUnstoredNote();
  [[nodiscard]] CrashNotes* crashNotes() const { return core_.options.crashNotes; }
  [[nodiscard]] Losses& losses() const { return core_.losses; }

  ErrorSeq& errors() { return errors_; }
  // Call before data changes through the handle. The first call for a handle makes the next commit
  // report Handle::opener to the audit trail. Later calls for that handle do nothing.
  void noteWriter(Handle& handle);
  void protectAppend(const Handle& handle, uint64_t asked, uint64_t offset, Bytes data);

  // Counts that FileTable maintains:
  //   opens     the handles given out, plus the open calls in progress
  //   mappable  those of `opens` that allow writable mappings
  //   handles   the handles given out
  uint32_t opens = 0, mappable = 0, handles = 0;

 private:
  // Begins an operation under a lease, and requests the lease if necessary. `request` describes the
  // pages that the kernel keeps locked until the operation ends.
  Task<Result<LeaseTable::Use>> enter(LeaseMode mode, Urgency urgency = Urgency::kCanWait,
                                      PageRequest* request = nullptr);
  [[nodiscard]] LeaseTable::Use tryEnter(LeaseMode mode, Urgency urgency);
  // Like these two, but they ignore changeInDoubt().
  Task<Result<LeaseTable::Use>> acquire(LeaseMode mode, Urgency urgency, PageRequest* request);
  [[nodiscard]] LeaseTable::Use tryAcquire(LeaseMode mode, Urgency urgency);
  // Whether an operation failed because it lost its lease, and must call enter() again.
  [[nodiscard]] static bool leaseWent(const Error& e) {
    return e.code == Errc::kLeaseLost || e.code == Errc::kSessionExpired;
  }
  [[nodiscard]] bool lossExcused() const {
    return excused_ != 0 && excused_ == core_.leases.session() && allDurable();
  }
  // Lets a read check whether its lease is being recalled.
  [[nodiscard]] ChunkIo::Recalled recalled() const {
    return [this] { return core_.leases.givingUp(ino_); };
  }
  // Call when [from, to) of the file has changed on the OSDs. Drops that range from the BlockCache.
  void changedOnDisk(uint64_t from, uint64_t to);
  void foreignChange();
  void pagesUntrue() { kernel_.pagesUntrue(opens != 0); }
  void notePending();
  // Call before a change returns without being durable.
  void countUnsynced();
  void noteUnstored();
  // Call if acknowledged changes cannot be stored. The handles then report `why`.
  void recordLoss(Error why) {
    ++core_.stats.lostWrites;
    errors_.record(std::move(why));
    core_.warnings.add(lastWriter_, ino_, core_.env.reactor.now());
  }

  // file.cc: flushing and committing
  void kick();
  static Task<void> flush(std::shared_ptr<File> self, DirtyMap::Run run, SessionId session);
  Task<Result<void>> storeRun(const DirtyMap::Run& run, SessionId session);
  Task<void> drain(uint64_t from, uint64_t to);
  // Growth past `maxSize` is left to a later commit.
  Task<Result<void>> commit(bool sizeOnly, uint64_t maxSize = UINT64_MAX);
  // Like commit(), but fails if `session` has ended.
  Task<Result<void>> commitIn(SessionId session, bool sizeOnly);
  Task<Result<void>> sendHeld(uint64_t upTo);
  // `session` is the session in which the write was accepted. Stores nothing once that session has
  // ended.
  Task<Result<void>> store(uint64_t offset, std::vector<Buffer> parts, SessionId session);
  // Call when an OSD has returned the error `why` for the chunk at `index`. Returns true if the
  // caller must look `index` up again and retry. `tries` counts the kStale errors; pass 0 at first.
  //   - If `why` is not kStale, returns false.
  //   - If `why` is kStale, some client may have removed the chunk. Returns true.
  //   - But once `tries` reaches kMaxStale, the chunk counts as lost. Sets `why` to kCorrupt and
  //     returns false.
  bool lookAgain(uint32_t index, ChunkAddr chunk, Error& why, int& tries);

  // file_write.cc
  // Fails if the session in which the bytes were accepted has ended. The bytes must not be stored
  // in another session.
  [[nodiscard]] Result<void> stillIn(SessionId accepted) const;
  // Fails a write with an error of the background flushes (ErrorSeq::atWrite). If the write
  // `continues` the previous one, the handle's next write gets that error too.
  Result<void> earlierError(Handle& handle, bool continues);
  // Records for the next commit that data was changed on the OSDs without being buffered. A failed
  // change is recorded too, because part of it may be stored.
  void changedThrough(const Result<void>& outcome, uint64_t end);
  Result<void> checkMapping(const Handle& handle, uint64_t lossesBefore);
  Task<Result<void>> clearPrivileges(const Writing& how, SessionId session);
  Task<Result<void>> uncount(SessionId session);
  // Sets the mtime. Call for each change of data that a program has asked for, before it is stored.
  void dateChange();
  // Call before each change of data on the OSDs. `from` is the offset of its first byte.
  Task<Result<void>> announceChange(uint64_t from, SessionId session);
  Task<Result<void>> commitOnly(CommitRequest request, SessionId session);
  [[nodiscard]] bool tailInTheWay(uint64_t end) const;
  Task<Result<void>> cleanTail(SessionId session);
  Task<Result<void>> writeThrough(uint64_t offset, Buffer data, SessionId session);
  static Task<Result<void>> storePiece(std::shared_ptr<File> self, uint64_t offset, Buffer data,
                                       SessionId session);

  // file_share.cc
  [[nodiscard]] bool mayShare(int flags, const Writing& how) const;
  // Like enter(), for a write of [from, to). Uses a shared lease if that is enough.
  Task<Result<LeaseTable::Use>> enterShared(uint64_t from, uint64_t to, Urgency urgency,
                                            PageRequest* request);

  // file_pace.cc
  // Whether a write need not wait for room in the buffer.
  [[nodiscard]] bool passesFullBuffer(bool fromMapping) const;
  // The next two require the write lease.
  // Waits until a write may add to the buffer without exceeding the allowance (flush_rate.h).
  Task<void> awaitAllowance();
  // Call when data was stored. During a long recall, tells the MDS that the flush makes progress.
  Task<void> reportProgress(SessionId session);

  // file_protect.cc
  // Requires: a write lease.
  [[nodiscard]] Protection protection() const;
  // Fails if the file's protection forbids a write at `offset`. If the refused data is already in
  // the kernel's page cache, also drops the file's pages.
  Result<void> allowsWrite(uint64_t offset, const Writing& how);

  // file_quota.cc
  // True if reserveQuota() must be called before the file grows to `end`.
  [[nodiscard]] bool needsQuota(uint64_t end) const;
  // True if the quota of a user or a group may refuse the change.
  [[nodiscard]] bool needsQuota(const AttrChange& change) const;
  // Requires: the caller has a Use of the write lease, and holds gate_ until the file has grown.
  Task<Result<void>> reserveQuota(uint64_t end, SessionId session);
  static Task<void> returnQuota(std::shared_ptr<File> self);

  // file_read.cc
  void reachedEnd(Duration took);
  Task<Result<std::vector<Buffer>>> readHeld(Handle& handle, uint64_t offset, uint32_t length,
                                             Reading how, SessionId session);
  // Ends `use`, and waits until the primaries of [from, to) answer.
  Task<Result<void>> awaitOsds(LeaseTable::Use use, uint64_t from, uint64_t to, SessionId session);
  Task<Result<std::vector<Buffer>>> collect(std::vector<Task<Result<Buffer>>> reads);
  void readAhead(uint64_t from, uint64_t to, SessionId session);
  // Fetches from several chunks at once, ahead of the read of [offset, position), up to `stop`.
  void readWide(WideWindow& window, uint64_t offset, uint64_t position, uint64_t stop,
                SessionId session);
  [[nodiscard]] uint64_t mostFills() const;
  std::shared_ptr<BlockCache::Fill> startFill(uint64_t index, uint64_t need, SessionId session);
  static Task<void> fillPiece(std::shared_ptr<File> self, std::shared_ptr<BlockCache::Fill> fill,
                              uint64_t length, SessionId session);
  Task<Result<Buffer>> readStored(uint64_t offset, uint64_t length, SessionId session);
  static Task<Result<Buffer>> readPiece(std::shared_ptr<File> self, uint64_t from, uint64_t to,
                                        SessionId session, bool keep, bool fresh);

  // file_disk_cache.cc
  // Returns nullopt if this file must bypass the disk cache at the moment.
  [[nodiscard]] std::optional<disk_cache::Key> diskKey(uint64_t piece) const;
  // Like readStored(), but tries the disk cache first, and adds whole pieces to that cache.
  Task<Result<Buffer>> readCached(uint64_t offset, uint64_t length, SessionId session);

  // file_own.cc: returns a writable chunk for `index`, allocated if missing.
  Task<Result<ChunkAddr>> ownChunk(uint32_t index, SessionId session);
  Task<Result<void>> copyChunk(ChunkAddr from, ChunkAddr& to, SessionId session);
  Task<Result<void>> moveChunk(ChunkAddr from, ChunkAddr to, SessionId session);

  // file_copy.cc
  Task<Result<std::optional<ChunkAddr>>> cloneTarget(
      uint32_t index, std::span<const std::optional<ChunkAddr>> sources, SessionId session);
  Task<Result<void>> tookData(uint32_t index, ChunkAddr chunk, bool sourceWritten,
                              SessionId session);

  // file_doubt.cc
  // Call when a request that removes chunks has failed. Requires: a Use of the write lease.
  void doubtChange(const Error& why);
  // Makes the outcome of that request final, and learns it. An operation that changes data calls
  // this again after it has waited for gate_.
  Task<Result<void>> resolveDoubt(SessionId session);
  static Task<void> keepResolving(std::shared_ptr<File> self, LeaseTable::Use use);
  void endDoubt();
  // Records a loss if the doubt has stopped the write-back of a mapped page. Returns `why`.
  Error refusedInDoubt(const Writing& how, Error why);

  // file_space.cc. `session` is the session that had the lease when the operation began. Once that
  // session has ended, these functions neither read nor change anything.
  Task<Result<uint64_t>> seekHeld(uint64_t offset, bool data, SessionId session);
  Task<Result<Attr>> resize(AttrChange change, SessionId session);
  Task<Result<void>> cleanTailEarly(SessionId session);
  Task<Result<void>> punch(uint64_t from, uint64_t to, SessionId session);
  Task<Result<void>> punchStored(uint64_t from, uint64_t to, SessionId session);
  Task<Result<void>> zeroStored(uint64_t from, uint64_t to, SessionId session);
  Task<Result<void>> zeroLocked(uint64_t from, uint64_t to, SessionId session);
  Task<Result<void>> zeroRefused(Errc why, uint64_t from, uint64_t to, SessionId session);
  Task<Result<void>> removeWhole(uint32_t first, uint32_t count, SessionId session);
  static Task<Result<void>> zeroPart(std::shared_ptr<File> self, uint64_t from, uint64_t to,
                                     SessionId session);
  Task<Result<Filesystem::DataRanges>> rangesHeld(uint64_t from, uint64_t to, SessionId session);
  Task<Result<void>> checkMayFit(uint64_t length);
  Task<Result<void>> reserve(uint64_t from, uint64_t to, SessionId session);
  Task<Result<void>> unreserve(uint64_t from, uint64_t to, SessionId session);
  Task<Result<void>> unreserveEmpty(SessionId session);
  // True if the file has reserved space past its end. If the file has holes, or its blocks are not
  // counted (uncounted()), the check can miss space that another mount has reserved.
  [[nodiscard]] bool reservesPastEnd() const;
  Task<Result<void>> unreserveRest(uint64_t from, uint64_t to, SessionId session);
  Task<Result<void>> unreserveTail(SessionId session);
  Task<Result<void>> extendTo(uint64_t size, SessionId session, Caller caller);
  Task<Result<Attr>> mutateAttr(AttrChange change, SessionId session = {});
  [[nodiscard]] bool uncounted() const;
  static Task<void> countLater(std::shared_ptr<File> self);
  Task<Result<void>> countHeld();

  Core& core_;
  const InodeId ino_;
  InodeState state_;
  ChunkMap chunks_;
  DirtyMap dirty_;
  uint64_t lastStop_ = UINT64_MAX;  // Reading::stopsAt of the last read
  ErrorSeq errors_;
  CrashNote unstored_;
  KernelState kernel_;
  uint32_t lastWriter_ = 0;      // the process that opened the handle of the last write
  std::vector<Caller> writers_;  // writers that no commit has reported to the audit trail yet
  RangeLock gate_;
  // A lock on ranges of blocks, which keeps a read from seeing half of a write. A write holds the
  // lock exclusively. A read holds the lock in shared mode if it combines dirty bytes with stored
  // data. A read that bypasses the page cache also holds the lock if it spans two 1 MiB pieces.
  RangeLock mixing_;
  RangeLock onDisk_;
  AsyncMutex committing_;
  AsyncMutex acquiring_;
  AsyncMutex tail_;
  AsyncMutex appending_;
  AsyncMutex dropping_;
  AsyncMutex owning_;
  AsyncMutex reserving_;
  Pulse flushed_;  // fires when a flush ends, or dirty data is lost with the session
  size_t flushesInFlight_ = 0;
  uint64_t flushBytesInFlight_ = 0;
  // The end of the space that this mount has reserved with FALLOC_FL_KEEP_SIZE. 0 after a reload.
  uint64_t allocatedEnd_ = 0;
  TimePoint pendingSince_{}, writtenAt_{}, progressReportedAt_{};
  TimePoint unreservedUntil_{};  // see skipFirstReservation()
  MapEpoch dataFence_;           // ServerAttr::dataFence when the lease began
  uint64_t learnedUnder_ = 0;    // LeaseTable::since() when the state was learned
  uint64_t learnedAt_ = 0;       // Core::nameChanges when the state was requested
  uint64_t incapableUnder_ = 0;  // LeaseTable::since() when security.capability was absent
  uint64_t announcedUnder_ = 0;  // LeaseTable::since() at announceChange(); 0 after writeBack()
  uint64_t unsynced_ = 0;        // counts the changes that returned before they were durable
  uint64_t synced_ = 0;          // how many of them a sync has covered
  uint64_t excused_ = 0;  // LeaseTable::session() after the loss that excuseLoss() was called for
  uint64_t datedUnder_ = 0;     // LeaseTable::since() at an mtime's commit; 0 after writeBack()
  uint64_t freshUnder_ = 0;     // the same, but also set by announceChange(); see dateChange()
  uint64_t reservedSize_ = 0;   // the quota lets the file grow to this size under this write lease
  uint64_t grantedSize_ = 0;    // the last reservation, under any lease; 0 after returnQuota()
  uint64_t endsMoved_ = 0;      // how often reachedEnd() has found `grewElsewhere_` set
  bool grewElsewhere_ = false;  // since the last read that reached the end
  bool writtenElsewhere_ = false;  // ever, between two leases of this mount
  uint64_t doubtedUnder_ = 0;      // LeaseTable::since() at doubtChange(); 0 once that is resolved
  bool learnedShared_ = false;     // the lease `learnedUnder_` is or was shared
  bool sizeUntold_ = false;        // replies under a shared lease may have raised size()
  bool mayExtend_ = false;         // ServerAttr::mayExtend when that lease began
  bool wasPending_ = false;
  bool settling_ = false;
  bool readyToMap_ = false;
  bool filledPages_ = false;  // Handle::filledPages may have been set for some handle
  // True if the file may have holes, or space reserved past its end. The MDS may not know that yet.
  bool holes_ = false;
  bool counting_ = false;
};

}  // namespace cairn::client
