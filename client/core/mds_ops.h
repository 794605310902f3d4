// The MDS's operations as functions on plain values. After a transient failure, the Session sends
// the request again. Mutations are executed exactly once and are durable when they complete. One
// reactor thread.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "client/core/chunk_io.h"
#include "client/core/filesystem.h"
#include "client/core/lease_table.h"
#include "client/core/name_cache.h"
#include "client/core/open_reports.h"
#include "client/core/session.h"

namespace cairn::client {

class ChangeQueue;

// Chunks that exist in [first, first + count) of a file.
struct ChunkList {
  std::vector<std::pair<uint32_t, ChunkAddr>> chunks;  // (index, address), ascending
  // New chunks without data, each of which can replace a frozen chunk in `chunks`. Only
  // allocChunks() with `own` = true returns any.
  std::vector<ChunkAddr> spares;
};

struct ServerEntry {
  ServerAttr attr;
  ChunkList chunks;  // after an open: the chunks with an index below kFirstChunks
};
inline constexpr size_t kFirstChunks = 16;
inline constexpr uint32_t kMaxChunksPerCall = 1024;
inline constexpr ptrdiff_t kMaxWritersPerCommit = 64;

struct MakeRequest {
  InodeId parent;
  std::string name;
  uint32_t mode = 0, uid = 0, gid = 0, umask = 0;
  uint64_t rdev = 0;
  std::string target;    // set only for symlinks
  bool open = false;     // regular files: also open it in this session
  bool unnamed = false;  // O_TMPFILE: in no directory
  Caller caller = {};
};

struct RemoveRequest {
  InodeId parent;
  std::string name;
  bool directory = false;  // rmdir(2), not unlink(2)
  // If the inode loses its last name and is not a regular file, the MDS keeps it until release().
  bool keep = false;
  Caller caller = {};
};

struct RenameRequest {
  InodeId parent;
  std::string name;
  InodeId newParent;
  std::string newName;
  uint32_t flags = 0;
  bool keep = false;  // as in RemoveRequest, for a replaced inode
  Caller caller = {};
};

struct CommitRequest {
  InodeId ino;
  uint64_t size = 0;  // if the file is shorter, it grows to this size
  std::optional<int64_t> mtimeNs = {};
  // Chunks that have received data, at most kMaxChunksPerCall (mds.capnp, CommitWrite).
  std::vector<std::pair<uint32_t, ChunkId>> written = {};
  // Chunks that replace frozen ones, at most kMaxChunksPerCall.
  std::vector<std::pair<uint32_t, ChunkAddr>> replaced = {};
  bool clearSuid = false;  // clear S_ISUID and S_ISGID, see Writing::clearSuid
  bool sparse = false;     // the file may have holes inside chunks, or space past its end
  std::optional<uint64_t> blocks = {};
  bool dropCapability = false;  // remove security.capability
  std::vector<Caller> writers = {};
  uint64_t allocatedEnd = 0;            // fallocate(2) has reserved space up to this offset
  uint64_t freedFrom = 0, freedTo = 0;  // the reserved space in this range was freed
};

struct LockAnswer {
  enum class Outcome : uint8_t { kGranted, kConflict, kDeadlock, kWaiting };
  Outcome outcome = Outcome::kGranted;
  uint64_t serial = 0;
};

struct AccessTime {
  InodeId ino;
  int64_t atNs = 0;
};

struct ServerPage {
  DirPage page;
  std::vector<ServerAttr> attrs;  // with `plus`: the entries' attributes at the MDS
  Attr directory;                 // only the inode number, type and times are set
};

struct LinkTarget {
  std::string path;
  Attr link;  // only the inode number, type and times are set
};

class MdsOps {
 public:
  // If a reply grants a lease, the operation records that lease in `leases` before it returns.
  MdsOps(Session& session, LeaseTable& leases, ChangeQueue& queue, OpenReports& reports,
         size_t cacheBytes)
      : session_(session),
        leases_(leases),
        queue_(queue),
        reports_(reports),
        names_(leases, cacheBytes) {}
  OpenReports& reports() { return reports_; }
  ChangeQueue& queue() { return queue_; }
  NameCache& names() { return names_; }
  [[nodiscard]] const UserMap& users() const { return session_.users(); }

  // Queries answer from names() if they can. For `withChunk`, see MdsRequest.withChunk.
  Task<Result<ServerAttr>> lookup(InodeId parent, std::string name, bool withChunk = false);
  Task<Result<ServerAttr>> getattr(InodeId ino);
  // A *deferred* change is a change of mode, owner or times that the mount first kept in memory
  // under its write lease (held_changes.h).
  //   - `heldNs`: for a deferred change, the time at which the application made it; otherwise 0.
  //   - `holder`: the session that had the write lease when the operation began. Required for a
  //     change of size and for a deferred change. Both kinds of change are sent only in that
  //     session.
  Task<Result<ServerAttr>> setattr(InodeId ino, AttrChange change, SessionId holder = {},
                                   int64_t heldNs = 0);
  // `holder` is required for a regular file: the session that has its write lease.
  Task<Result<ServerAttr>> protect(InodeId ino, Protection protection, Caller caller,
                                   std::optional<SessionId> holder = {});
  Task<Result<ServerEntry>> make(MakeRequest what);
  // If `only` is set, the request is sent in that session and no other; see Session::mutate.
  Task<Result<ServerAttr>> link(InodeId ino, InodeId parent, std::string name, Caller caller,
                                std::optional<SessionId> only = {});
  // These two return the inode that the MDS keeps (RemoveRequest::keep), or 0 if there is none.
  Task<Result<InodeId>> remove(RemoveRequest what, std::optional<SessionId> only,
                               const Attr* victim);
  Task<Result<InodeId>> rename(RenameRequest what, std::optional<SessionId> only,
                               const Attr* victim);
  Task<Result<LinkTarget>> readlink(InodeId ino);
  Task<Result<ServerPage>> readdir(InodeId dir, uint64_t cookie, uint32_t limit, bool plus,
                                   bool withChunk = false);
  Task<Result<std::string>> getxattr(InodeId ino, std::string name);
  Task<Result<std::vector<std::string>>> listxattr(InodeId ino);
  Task<Result<void>> setxattr(InodeId ino, std::string name, std::string value, uint32_t flags,
                              bool dropSgid, Caller caller);
  Task<Result<void>> removexattr(InodeId ino, std::string name, Caller caller);
  Task<Result<Capacity>> statfs(InodeId ino);
  // Reserves quota so that the file can grow to `size`. May reserve up to `slack` extra bytes.
  // Returns the size that the file may grow to.
  // Requires: the write lease is in use. Errors: kQuota.
  Task<Result<uint64_t>> reserveQuota(Clock& clock, InodeId ino, uint64_t size, uint64_t slack);
  // Lowers the file's reservation to `size`.
  Task<Result<void>> returnQuota(InodeId ino, uint64_t size);
  // See Filesystem::audit(). If the MDS has no audit trail, records nothing and succeeds.
  Task<Result<void>> audit(Filesystem::Audited what, InodeId ino, std::string path, Caller caller);

  // `write`: the file will be written, so the MDS may grant a write lease.
  Task<Result<ServerEntry>> open(InodeId ino, bool write);
  // Waits until no other session has a conflicting lease. The reply grants a lease that includes
  // `mode`.
  Task<Result<ServerEntry>> lease(InodeId ino, LeaseMode mode);
  // Sends a request that waits for no other session. Like any reply, its reply renews the leases.
  Task<Result<void>> renewLeases();
  Task<Result<void>> returnLeases(std::vector<LeaseReturn> leases);
  // Locks or unlocks.
  //  - `gone`: set it for an unlock if the lock's owner has exited or closed the file. The MDS then
  //    cancels the owner's outstanding requests.
  //  - `begin`: called each time the request is sent. Returns the id under which the request may
  //    wait at the MDS, or 0 if it must not wait.
  //  - `givenUp`, `early`: see Session::query.
  Task<Result<LockAnswer>> lock(HeldLock what, bool gone, std::function<uint64_t()> begin,
                                std::function<bool()> givenUp, Event* early);
  // Returns a lock that conflicts with `what`. If there is no such lock, the result has the type
  // kNone.
  Task<Result<LockPiece>> testLock(HeldLock what);
  // Cancels the waiting lock request `id`. If `once` is set, makes a single attempt; otherwise
  // retries until the MDS replies.
  Task<Result<void>> cancelLock(uint64_t id, bool once);
  // Answers a *probe* (Session::Hooks::onLockProbe). Before the MDS reports a conflict with a lock,
  // it sends a probe to the lock's holder. The reason is that the holder may already have closed
  // the file. The answer says that the MDS has received all unlocks of the inode that began before
  // the probe (common/schema/LOCKS.md).
  Task<Result<void>> lockProbed(InodeId ino, uint64_t serial);
  // Requires: `count` is at most kMaxChunksPerCall.
  Task<Result<ChunkList>> chunks(InodeId ino, uint32_t first, uint32_t count);
  // In the next four functions, `holder` is the session that had the write lease when the operation
  // began. The request is valid only under that lease, so it is sent only in the session `holder`;
  // see Session::mutate.
  Task<Result<ServerAttr>> removeChunks(InodeId ino, uint32_t first, uint32_t count,
                                        SessionId holder);
  Task<Result<ServerAttr>> commitWrite(CommitRequest what, SessionId holder);
  Task<Result<ServerAttr>> tailCleaned(InodeId ino, uint64_t size, SessionId holder);
  // Requires: `count` is at most kMaxChunksPerCall. `near[i]` asks the MDS to create the chunk at
  // index `first + i` in the same placement group as chunk `near[i]` (mds.capnp, Chunks). With
  // `own`, each frozen chunk gets a spare (ChunkList::spares).
  Task<Result<ChunkList>> allocChunks(InodeId ino, uint32_t first, uint32_t count, SessionId holder,
                                      std::vector<ChunkId> near = {}, bool own = false);
  // Reports access times. The MDS applies the rule of strictatime if `always` is set, and otherwise
  // the rule of relatime. Returns, in ascending order, the inodes whose atime at the MDS then
  // differs from the reported time.
  Task<Result<std::vector<InodeId>>> accessed(const std::vector<AccessTime>& accesses, bool always);

  // Applies the queued changes to the attributes of a reply, and caches them with their lease. Call
  // it right after the reply was read; see LeaseTable.
  void enter(ServerAttr& attr);
  // Like enter(), for a reply that grants no lease. The attributes are cached under the lease that
  // this mount already holds.
  void enterUnderLease(ServerAttr& attr);

 private:
  void enterName(InodeId dir, const std::string& name, InodeId ino);
  void adaptToUserKey(ServerAttr& attr);
  Result<ServerAttr> enter(Result<ServerAttr> attr);
  Result<ServerEntry> enter(Result<ServerEntry> entry);
  std::optional<ServerPage> cachedPage(InodeId dir, uint64_t cookie, uint32_t limit, bool plus);
  Result<void> enterChanged(const InMessage& reply);
  Result<ServerEntry> enterNamed(const InMessage& reply, NameCache::Change& change);
  Task<void> reportOpensOf(std::optional<InodeId> victim);
  Task<Result<std::string>> totals(InodeId dir);
  Task<Result<std::string>> queryXattr(InodeId ino, std::string key, Session::Fill fill);
  Session& session_;
  LeaseTable& leases_;
  ChangeQueue& queue_;
  OpenReports& reports_;
  NameCache names_;
};

}  // namespace cairn::client
