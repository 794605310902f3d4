// A mounted Cairn filesystem as a library. client/fuse, client/views and client/api are built on
// it. One reactor thread; every operation is a coroutine and many run at once. Metadata goes
// to the MDS, data to the placement group's primary OSD. After a transient failure of a daemon, the
// request is retried. The application sees such a failure only if Options::requestTimeout is set
// and runs out.
//
// Durability
//   - Namespace operations are durable when they complete, unless Options::batches is set.
//   - A write() that only puts its data into the write-behind buffer is not durable. After fsync(),
//     the data is on every in-sync copy, and size and times are in the MDS log.
//   - If storing buffered data in the background fails, that data is lost, but never silently.
//     fsync() reports the error once on each open handle of the inode (like errseq_t in Linux).
//     Until fsync() has reported the error on a handle, the next write() and every flush() on that
//     handle report it too.
// Coherence: once a mount has written, created, renamed or changed something, every other mount
// sees the change. Access times are the only exception. All caches are under leases
// (common/schema/LEASES.md).
// Audit: the audit trail attributes each change to a Caller. A change of data is attributed to the
// Caller that opened the file.
#pragma once

#include <sys/stat.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/core/caller.h"
#include "client/core/crash_notes.h"
#include "client/core/location.h"
#include "client/core/rate_limits.h"
#include "common/base/buffer.h"
#include "common/base/env.h"
#include "common/base/ids.h"
#include "common/base/protection.h"
#include "common/base/result.h"
#include "common/base/units.h"
#include "common/locks/lock_ranges.h"
#include "common/net/network.h"
#include "common/reactor/sync.h"
#include "common/reactor/task.h"

namespace cairn::client {

struct Attr {
  InodeId ino;
  uint32_t generation = 0, mode = 0, nlink = 0, uid = 0, gid = 0;
  uint64_t rdev = 0, size = 0, blocks512 = 0;
  int64_t atimeNs = 0, mtimeNs = 0, ctimeNs = 0, btimeNs = 0;
  PoolId pool;
  InodeId parent;  // set only for directories
  uint64_t dataVersion = 0;
  uint64_t changeVersion = 0;  // grows with every change of the inode at the MDS
  bool view = false;           // the directory is a view (client/views)
  bool watched = false;        // if true, the audit trail records even opens for reading
  Protection protection = {};
  bool writeOnce = false;  // at or below a write-once directory (cairn-worm(7))
};

struct DirEntry {
  std::string name;
  InodeId ino;
  uint8_t type = 0;
  uint64_t cookie = 0;
  // Set only if readdir() was called with `plus`. Empty if another mount is writing the file.
  std::optional<Attr> attr;
};

struct DirPage {
  std::vector<DirEntry> entries;
  bool end = false;
};

// A lock request (common/schema/LOCKS.md).
struct LockRequest {
  LockSpace space = LockSpace::kRange;
  uint64_t owner = 0;  // the kernel's lock owner id
  LockPiece piece;     // type kNone unlocks; for flock(2), the range is the whole file
  // True for the locks that views take for themselves. Views cope with their loss, so
  // Options::strictLocks ignores them.
  bool ofView = false;
};

// An open file whose locks were lost.
struct LostLock {
  InodeId ino;
  uint64_t pid = 0;  // of the process that opened the file; 0: unknown
};

// The reasons for which a mount refuses all changes (losses.h).
struct Loss {
  uint64_t changes = 0;  // an upper bound on the lost batched changes
  LostLock lock = {};    // the oldest; inode 0: none

  // Errors: kIo, with the reason.
  [[nodiscard]] Result<void> allowChange() const;
};

// Lets the caller interrupt a lock request. An interrupted unlock is still carried out, before any
// later request of the same lock owner. One reactor thread.
class LockWait {
 public:
  // `patient`: the request waits for conflicting locks to be released.
  explicit LockWait(Reactor& reactor, bool patient = true) : changed_(reactor), patient_(patient) {}
  void interrupt() {
    interrupted_ = true;
    changed_.set();
  }

 private:
  friend class FileLocks;
  // Set when the request is interrupted, when it is granted, when it must be repeated, and when the
  // mount ends.
  Event changed_;
  const bool patient_;
  bool interrupted_ = false;
};

// An open file, from open() or create() until release(). With O_DIRECT, writes are durable when
// they complete.
class Handle;
// The file's attributes as this client last knew them. They may be stale: no server is asked.
Attr lastKnownAttr(const Handle& handle);

struct ClientStats;
struct DiskCacheStats;
class KernelCache;
struct QuotaUsage;
class Succession;
class Throttle;
class Trash;

// The changes for setattr(). An attribute whose field is unset keeps its value.
struct AttrChange {
  std::optional<uint32_t> mode, uid, gid;
  std::optional<uint64_t> size;
  struct Time {
    bool now = false;
    int64_t ns = 0;
  };
  std::optional<Time> atime, mtime;
  bool clearSuid = false;
  Caller caller = {};
  std::shared_ptr<Handle> through = {};  // the open file of an ftruncate(2)
  bool onlyGrows = false;                // fail with kBusy if the file is larger than `size`
};

// The creator of a new inode. The umask applies unless the directory has a default ACL.
struct Maker {
  uint32_t uid = 0, gid = 0, umask = 0;
  Caller caller = {};
};

struct Capacity {
  uint64_t bytesTotal = 0, bytesFree = 0, inodes = 0, inodesFree = 0;
  uint64_t roomIfPurged = 0;  // for these two, see StatfsReply in mds.capnp
  bool readOnly = false;
};

struct MountInfo {
  std::string mountPoint;  // shown in `cairn status`
  std::string host;
  uint32_t pid = 0;
};

// Selects which reads update the atime. The values of `When` stand for the mount(8) options
// noatime, relatime and strictatime, in that order.
struct AccessPolicy {
  enum class When : uint8_t { kNever, kRelative, kAlways };
  When when = When::kRelative;
  bool directories = true;  // false with nodiratime
  bool operator==(const AccessPolicy&) const = default;
};

struct Options {
  std::vector<Endpoint> mds;
  uint64_t cacheBytes = 256 * kMiB;          // clean data read ahead or just read
  uint64_t metadataCacheBytes = 128 * kMiB;  // names and attributes that are kept while unused
  // Limit on the dirty data of all files. Writers wait when it is reached.
  uint64_t writeBufferBytes = 128 * kMiB;
  // Dirty data is flushed when it reaches this age. A file is also flushed if it has not been
  // written for a sixth of this time (0.5 s by default).
  Duration flushAge = 3s;
  // For each sequential reader. A value below the default also turns wide reads off (README.md).
  static constexpr uint64_t kDefaultReadahead = 16 * kMiB;
  uint64_t readaheadBytes = kDefaultReadahead;
  // A request to a dead daemon fails with kIo after this time; 0 = never.
  Duration requestTimeout = 0s;
  AccessPolicy access{};
  // If false, two operations may return before they are durable (cairn-posix(7)):
  //   - flush() of a small file only starts to store the data.
  //   - If a file has buffered data, a change of its mode, owner or times is held back. The change
  //     is sent to the MDS after that data is stored.
  bool closeWaits = true;
  // If true, changes of names may return before they are durable (common/schema/BATCHES.md).
  // Requires: requestTimeout is 0.
  bool batches = false;
  // If true, this mount may write a file at the same time as others. If two of them buffer the same
  // bytes, either write can win (cairn-parallel(7)).
  bool parallelWrites = false;
  bool relocks = false;      // see relocker.h
  bool strictLocks = false;  // see losses.h. Requires: `relocks` is false.
  Duration connectTimeout = 10s;
  // If true, mount() succeeds even if no MDS answers within connectTimeout. Operations then wait
  // for the MDS.
  bool connectsLater = false;
  // If true, mount() opens no session and does not wait. The caller must continue with
  // Succession::restore() or Succession::recover().
  bool resumes = false;
  // Optional; outlives the mount and its handles. Requires: closeWaits, and not batches.
  CrashNotes* crashNotes = nullptr;
  std::function<void(SessionId)> onSession = {};  // called when a session has been opened
  // Reports progress. Called when the OSDs have acknowledged written data, and several times a
  // second while such data waits for a rate limit.
  std::function<void()> onStored = {};
  // The session of a dead process that served the same mount point on this host. The MDS expires
  // that session at once, without waiting for its leases to lapse. So the caller must be sure that
  // the process is dead.
  struct Predecessor {
    SessionId session;
    uint32_t pid = 0;
  };
  Predecessor replaces{};
  std::string diskCache = {};  // the directory of the disk cache; empty if there is none
  uint64_t diskCacheBytes = 0;
  std::shared_ptr<const DiskKeys> diskCacheKeys = {};  // null: the disk cache is not encrypted
  bool makesSnapshots = true;  // if false, mkdir() in `.snap` fails with kPermission
  // The local account that stands for the user of a user key (user_map.h). A program that needs the
  // rights of root leaves this empty; mount() then refuses a user key.
  std::optional<LocalUser> localUser = {};
  RateLimits limits = {};      // at the start; Filesystem::throttle() changes them
  uint64_t metadataLimit = 0;  // requests a second; 0: no limit
  bool obeysClusterLimits = false;
  // If true, and the key has the role admin, this client may change read-only directories.
  bool ignoresReadOnly = false;
  // If set, the data of reads comes from the copy that is nearest to this location.
  std::optional<Location> readNear = {};
};

// How bytes are read.
struct Reading {
  bool intoPages = false;  // the read fills the kernel's page cache, where mappings see the bytes
  bool quiet = false;      // do not update the access time (O_NOATIME)
  // The file offset at which the caller will stop reading. Read-ahead stops there too. Exception:
  // if a read begins at the `stopsAt` of the file's previous read, the caller is probably reading
  // one range after the other. That handle's read-ahead then ignores `stopsAt`.
  uint64_t stopsAt = UINT64_MAX;
};

// The origin and side effects of a write.
struct Writing {
  bool fromMapping = false;     // write-back of mapped pages: ignores O_APPEND
  bool intoPages = false;       // the bytes are also in kernel pages, locked until the reply
  bool maybePart = false;       // the kernel may have split a write(2) into this request and others
  bool clearSuid = false;       // clear S_ISUID and S_ISGID if set
  bool dropCapability = false;  // remove security.capability if present
  // The open(2) flags for this write. They can differ from the handle's flags: fcntl(2) may have
  // changed them since the open, and pwritev2(2) can add flags for a single write.
  std::optional<int> flags = {};
  std::shared_ptr<Handle> lock = {};  // see Filesystem::link
  // A write that would end past this offset fails with kTooBig and writes nothing.
  uint64_t endAtMost = kMaxFileSize;
  // If this is set and differs from Filesystem::timeline(), the write fails with kStale.
  std::optional<uint64_t> timeline = {};
};

class Filesystem {
 public:
  virtual ~Filesystem() = default;
  // Connects, opens a session, fetches the map. Fails if no MDS answers in time, or if the MDS
  // refuses the session.
  static Task<Result<std::unique_ptr<Filesystem>>> mount(Env& env, Options options, MountInfo info);
  // Flushes everything and ends the session. Returns the first flush error, if any.
  virtual Task<Result<void>> unmount() = 0;
  // For a simulated kill: ends everything at once without flushing.
  virtual Task<void> abandon() = 0;

  virtual Task<Result<Attr>> lookup(InodeId parent, std::string name) = 0;
  // Returns the stored name of the entry that matches `name` if case is ignored (letter_case.h).
  // Lists the directory, unless its names are cached. Errors: kNotFound; kNotSupported in a view.
  virtual Task<Result<std::string>> spelling(InodeId dir, std::string name) = 0;
  // The result includes this client's unflushed size and mtime.
  // Set `toRead` if the kernel may next serve a read from its page cache. The flag matters only if
  // the file may have writable mappings: getattr() then acquires the write lease first. The reason
  // is that a local write(2) may put its bytes into a cached page of such a file at any moment. A
  // reader may see those bytes only while this client holds the write lease.
  virtual Task<Result<Attr>> getattr(InodeId ino, bool toRead = false) = 0;
  // The file's size as seen through the handle `h`; nullopt if the handle uses the inode's size.
  // For example, a draft (an unsaved version of a file in client/views) has its own size.
  [[nodiscard]] virtual std::optional<uint64_t> ownSize(const std::shared_ptr<Handle>& h) const {
    return std::nullopt;
  }
  virtual Task<Result<Attr>> setattr(InodeId ino, AttrChange change) = 0;
  // Sets the flags of chattr(1) on a file or a directory. Earlier writes of all mounts are stored
  // first. Afterwards, each change that the flags forbid fails with kPermission.
  virtual Task<Result<void>> protect(InodeId ino, Protection protection, Caller caller) = 0;
  virtual Task<Result<std::string>> readlink(InodeId ino) = 0;
  virtual Task<Result<Attr>> mknod(InodeId parent, std::string name, uint32_t mode, uint64_t rdev,
                                   Maker maker) = 0;
  virtual Task<Result<Attr>> mkdir(InodeId parent, std::string name, uint32_t mode,
                                   Maker maker) = 0;
  virtual Task<Result<Attr>> symlink(InodeId parent, std::string name, std::string target,
                                     Maker maker) = 0;
  // `lock` is optional, here and in unlink(), rename() and Writing. It is a handle through which
  // the caller holds a file lock. If `lock` is given, the change is made only while the session
  // that took the lock is alive.
  // If the lock is lost, the call fails with kLeaseLost or kIo. After kIo, the change may or may
  // not have been made.
  virtual Task<Result<Attr>> link(InodeId ino, InodeId newParent, std::string newName,
                                  Caller caller = {}, std::shared_ptr<Handle> lock = {}) = 0;
  // If `victim` is given, unlink() and rename() remove a file's name only if the file still has the
  // inode number, size and mtime of `victim`. Otherwise they fail with kBusy. `victim` must outlive
  // the call. The check does not apply to the files that a view shows.
  virtual Task<Result<void>> unlink(InodeId parent, std::string name, Caller caller = {},
                                    std::shared_ptr<Handle> lock = {}, const Attr* victim = {}) = 0;
  virtual Task<Result<void>> rmdir(InodeId parent, std::string name, Caller caller = {}) = 0;
  virtual Task<Result<void>> rename(InodeId parent, std::string name, InodeId newParent,
                                    std::string newName, uint32_t flags, Caller caller = {},
                                    std::shared_ptr<Handle> lock = {}, const Attr* victim = {}) = 0;
  // `plus`: also return attributes. `quiet`: do not update the access time (O_NOATIME).
  virtual Task<Result<DirPage>> readdir(InodeId dir, uint64_t cookie, uint32_t limit, bool plus,
                                        bool quiet = false) = 0;
  virtual Task<Result<std::string>> getxattr(InodeId ino, std::string name) = 0;
  virtual Task<Result<std::vector<std::string>>> listxattr(InodeId ino) = 0;
  // `dropSgid` clears S_ISGID. Set `dropSgid` if the attribute is an access ACL and the caller is
  // not in the file's group.
  virtual Task<Result<void>> setxattr(InodeId ino, std::string name, std::string value,
                                      uint32_t flags, bool dropSgid, Caller caller = {}) = 0;
  virtual Task<Result<void>> removexattr(InodeId ino, std::string name, Caller caller = {}) = 0;
  // The capacity of the filesystem, or of the quota that applies to `ino`.
  virtual Task<Result<Capacity>> statfs(InodeId ino) = 0;
  // Fills in `usage` for the user or group in `usage.owner`. With `dir` 0, that is the usage in the
  // whole filesystem. Otherwise it is the usage in the nearest directory at or above `dir` that has
  // quotas of users or groups, and the result is that directory. Errors: kNotFound if there are no
  // such quotas.
  virtual Task<Result<InodeId>> ownerUsage(QuotaUsage& usage, InodeId dir) = 0;
  [[nodiscard]] virtual ClientStats stats() const = 0;
  [[nodiscard]] virtual const DiskCacheStats& diskCacheStats() const = 0;
  // A resumed mount opens its disk cache in the background. Until then, reads bypass the cache, and
  // diskCacheStats() is incomplete. Returns false if the opening has not ended within `patience`.
  virtual Task<bool> awaitOpenDiskCache(Duration patience) = 0;
  // Waits while the disk cache is behind with its writes. A cache that falls far behind does not
  // store new data.
  virtual Task<void> awaitDiskCache() = 0;
  // The rate limits (throttle.h). unmount() lifts them.
  virtual Throttle& throttle() = 0;
  // The removed names that can be restored (trash.h).
  virtual Trash& trash() = 0;
  // Fails if there is no session, or the MDS has not answered for a lease period. Sends no request.
  [[nodiscard]] virtual Result<void> health() const = 0;
  // Sends no request.
  [[nodiscard]] virtual Loss loss() const = 0;
  // The time of day on the MDS, as estimated from its reply to the latest keepalive. Sends no
  // request. The estimate may step back. If the MDS has not sent its time, returns this machine's
  // time.
  [[nodiscard]] virtual WallNs mdsTimeNs() const = 0;
  // The time, in ns, at which the metadata was last restored from a dump or from an old copy, or 0.
  // Files can then shrink, vanish or reappear. Sends no request: each new session brings it.
  [[nodiscard]] virtual uint64_t timeline() const = 0;
  // The directory at which paths begin: the realm of a confined key, otherwise kRootInode.
  [[nodiscard]] virtual InodeId root() const = 0;
  // Makes all earlier writes durable, including stores into mapped memory. Fails if a file has a
  // write-back error that is not reported yet, and returns the first such error. An error counts as
  // reported once flush() or fsync() has returned it. It also counts as reported if an earlier
  // sync() found it while the file was not open.
  virtual Task<Result<void>> sync() = 0;
  // Makes all earlier changes of names durable; so do fsync() and sync(). Once batched changes have
  // been lost, these calls and all further changes fail with kIo.
  virtual Task<Result<void>> syncNames() = 0;
  // Call after canceling a task (Task::unless). If that task has a mutation in flight, this closes
  // the connection, so that the MDS drops the mutation. Other tasks then repeat their requests.
  virtual void withdrawMutations() = 0;

  // Adds an audit record for an operation that the MDS does not see. The record names `path` inside
  // the view `ino`, or the inode `ino` itself if `path` is empty. The record is durable when the
  // call completes.
  enum class Audited : uint8_t { kRead, kUnlinked };
  virtual Task<Result<void>> audit(Audited what, InodeId ino, std::string path, Caller caller) = 0;
  // A hook that fills in the process details of a Caller whose `pid` holds just a thread id. The
  // hook is costly, so an open for reading calls it only if that open will be audited
  // (Attr::watched). The hook may be empty.
  std::function<Caller(Caller)> describeCaller;

  struct Opened {
    Attr attr;
    std::shared_ptr<Handle> handle;
    // True if the data is unchanged since this client's last open. The kernel may then keep the
    // file's pages.
    bool dataUnchanged = false;
    // If true, the kernel must not cache pages of this open file.
    bool direct = false;
  };
  // `flags` are those of open(2); O_TRUNC, O_APPEND, O_DIRECT, O_SYNC and O_DSYNC have an effect
  // here. `clearSuid` applies if the open truncates; see Writing.
  virtual Task<Result<Opened>> open(InodeId ino, int flags, bool clearSuid = false,
                                    Caller caller = {}) = 0;
  // If the name already exists:
  //   - With O_EXCL, fails with kExists.
  //   - Otherwise, if it names a regular file and `maker` is root, opens that file.
  //   - Otherwise fails with kStale. The caller must look the name up, and check the file's type
  //     and permissions.
  virtual Task<Result<Opened>> create(InodeId parent, std::string name, uint32_t mode, Maker maker,
                                      int flags) = 0;
  // Creates a file without a name (O_TMPFILE). The file is removed when it is released, unless
  // link() has given it a name.
  virtual Task<Result<Opened>> tmpfile(InodeId parent, uint32_t mode, Maker maker, int flags) = 0;
  // Returns `length` bytes, or fewer at the end of the file. The buffers are in file order. Holes
  // read as zeros.
  virtual Task<Result<std::vector<Buffer>>> read(std::shared_ptr<Handle> h, uint64_t offset,
                                                 uint32_t length, Reading how = {}) = 0;
  // There are no short writes: all of `data` is accepted. The bytes are copied if they are needed
  // after the call. With O_APPEND `offset` is ignored.
  virtual Task<Result<void>> write(std::shared_ptr<Handle> h, uint64_t offset, Buffer data,
                                   Writing how = {}) = 0;
  // For close(2): stores the data and size, and reports errors. See also Options::closeWaits.
  virtual Task<Result<void>> flush(std::shared_ptr<Handle> h) = 0;
  virtual Task<Result<void>> fsync(std::shared_ptr<Handle> h) = 0;
  // Like fsync(), but the times may be committed later. This saves a round trip if the MDS already
  // has the file's size.
  virtual Task<Result<void>> fdatasync(std::shared_ptr<Handle> h) { return fsync(std::move(h)); }
  // Makes the inode's writes durable. Also makes all earlier changes of names durable, like
  // syncNames(). A directory needs nothing more.
  virtual Task<Result<void>> fsyncInode(InodeId ino) = 0;
  virtual Task<void> release(std::shared_ptr<Handle> h) = 0;
  // fallocate(2): mode 0, KEEP_SIZE, PUNCH_HOLE|KEEP_SIZE, ZERO_RANGE (with or without KEEP_SIZE).
  // For `clearSuid`, here and in copyRange(), see Writing.
  virtual Task<Result<void>> fallocate(std::shared_ptr<Handle> h, int mode, uint64_t offset,
                                       uint64_t length, bool clearSuid = false) = 0;
  // SEEK_DATA / SEEK_HOLE of lseek(2). Fails with kNoAttribute where lseek(2) fails with ENXIO.
  virtual Task<Result<uint64_t>> seek(std::shared_ptr<Handle> h, uint64_t offset, int whence) = 0;
  // Zeroes [offset, offset + length), which must lie inside the file. The size does not change.
  // Durable on completion, like a direct write. Other operations on the file may run meanwhile.
  // `keepSpace`: reserve the space for later writes instead of freeing it.
  // Meant for block volumes, which use the Filesystem from mount() directly. Layers that wrap a
  // Filesystem (client/views) return kNotSupported.
  virtual Task<Result<void>> zeroRange(std::shared_ptr<Handle> h, uint64_t offset, uint64_t length,
                                       bool keepSpace) {
    co_return fail(Errc::kNotSupported);
  }
  // The result of dataRanges(h, offset, length). `data` lists the ranges [from, to) that are not
  // holes, in ascending order. The call may stop before offset + length, so the list covers only
  // [offset, end). `end` is always above `offset`.
  struct DataRanges {
    std::vector<std::pair<uint64_t, uint64_t>> data;
    uint64_t end = 0;
  };
  virtual Task<Result<DataRanges>> dataRanges(std::shared_ptr<Handle> h, uint64_t offset,
                                              uint64_t length) {
    co_return fail(Errc::kNotSupported);
  }
  // copy_file_range(2). Returns the number of bytes copied. That may be less than `length`, even if
  // the source has more bytes. Shares blocks where possible (client/core/file_copy.h). The copied
  // bytes become durable in the same way as those of write().
  virtual Task<Result<uint64_t>> copyRange(std::shared_ptr<Handle> in, uint64_t inOffset,
                                           std::shared_ptr<Handle> out, uint64_t outOffset,
                                           uint64_t length, bool clearSuid = false) = 0;

  // Sets the atime policy. Access times reach the MDS about a second after the read, and are lost
  // if this client dies first. The atime is the only attribute for which two mounts may show
  // different values.
  virtual void recordAccesses(AccessPolicy policy) = 0;

  // ---- File locks, with the same guarantees as on one machine (common/schema/LOCKS.md) ----
  // If the session expires, its locks are lost. If a lost lock was taken through a handle, later
  // operations on that handle fail with kIo.

  // Locks or unlocks. If `wait` is given and is patient (see LockWait), the call waits until
  // conflicting locks are released. Otherwise a conflict makes the call fail with kWouldBlock.
  // Other errors: kDeadlock if waiting would deadlock, kInterrupted if interrupted before the
  // grant, kNoLocks if there are too many locks.
  virtual Task<Result<void>> lock(std::shared_ptr<Handle> h, LockRequest what,
                                  std::shared_ptr<LockWait> wait) = 0;
  // Returns a lock that conflicts with `what`. If there is no such lock, the result has the type
  // kNone. The lock's pid is known only if its holder uses this mount.
  virtual Task<Result<LockPiece>> testLock(std::shared_ptr<Handle> h, LockRequest what) = 0;
  // For close(2): unlocks this owner's ranges on the inode. Locks that other owners took through
  // `h` stay until release(h).
  virtual Task<void> unlockRanges(std::shared_ptr<Handle> h, uint64_t owner) = 0;

  // Called when the session has expired. The session's leases and file locks are lost, and other
  // clients may already hold them. The hook runs on the reactor's thread, before a new session is
  // opened, and must not wait. May be empty.
  std::function<void()> onSessionLost;

  // Only for client/fuse and for layers that wrap this filesystem. See kernel_cache.h.
  virtual KernelCache& kernelCache() = 0;
  virtual Succession& succession() = 0;  // likewise; see succession.h
};

}  // namespace cairn::client
