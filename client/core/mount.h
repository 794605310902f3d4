// Implements Filesystem for one mount. Owns the client's components (session, leases, caches,
// files) and connects them to each other. At unmount, refuses new operations and ends the running
// ones. One reactor thread.
#pragma once

#include "client/core/access_times.h"
#include "client/core/file_locks.h"
#include "client/core/file_table.h"
#include "client/core/local_changes.h"
#include "client/core/mount_kernel.h"
#include "client/core/op_gate.h"
#include "client/core/relocker.h"
#include "client/core/succession.h"
#include "client/core/trash.h"
#include "client/core/walk_pattern.h"
#include "client/disk_cache/disk_cache.h"

namespace cairn::client {

class Mount final : public Filesystem, private Succession {
 public:
  Mount(Env& env, Options options, MountInfo info);
  ~Mount() override;

  // Connects. If that fails, the mount is shut down before start() returns.
  Task<Result<void>> start();
  Task<Result<void>> unmount() override;
  Task<void> abandon() override;
  [[nodiscard]] Result<void> health() const override;
  [[nodiscard]] Loss loss() const override { return losses_.current(); }
  [[nodiscard]] WallNs mdsTimeNs() const override;
  [[nodiscard]] uint64_t timeline() const override { return session_.timeline(); }
  [[nodiscard]] InodeId root() const override { return session_.root(); }
  KernelCache& kernelCache() override { return kernel_; }
  Succession& succession() override { return *this; }
  void recordAccesses(AccessPolicy policy) override { access_.follow(policy); }

  Task<Result<Attr>> lookup(InodeId parent, std::string name) override;
  Task<Result<std::string>> spelling(InodeId dir, std::string name) override;
  Task<Result<Attr>> getattr(InodeId ino, bool toRead = false) override;
  Task<Result<Attr>> setattr(InodeId ino, AttrChange change) override;
  Task<Result<void>> protect(InodeId ino, Protection protection, Caller caller) override;
  Task<Result<std::string>> readlink(InodeId ino) override;
  Task<Result<Attr>> mknod(InodeId parent, std::string name, uint32_t mode, uint64_t rdev,
                           Maker maker) override;
  Task<Result<Attr>> mkdir(InodeId parent, std::string name, uint32_t mode, Maker maker) override;
  Task<Result<Attr>> symlink(InodeId parent, std::string name, std::string target,
                             Maker maker) override;
  Task<Result<Attr>> link(InodeId ino, InodeId newParent, std::string newName, Caller caller = {},
                          std::shared_ptr<Handle> lock = {}) override;
  Task<Result<void>> unlink(InodeId parent, std::string name, Caller caller = {},
                            std::shared_ptr<Handle> lock = {}, const Attr* victim = {}) override;
  Task<Result<void>> rmdir(InodeId parent, std::string name, Caller caller = {}) override;
  Task<Result<void>> rename(InodeId parent, std::string name, InodeId newParent,
                            std::string newName, uint32_t flags, Caller caller = {},
                            std::shared_ptr<Handle> lock = {}, const Attr* victim = {}) override;
  Task<Result<DirPage>> readdir(InodeId dir, uint64_t cookie, uint32_t limit, bool plus,
                                bool quiet) override;
  Task<Result<std::string>> getxattr(InodeId ino, std::string name) override;
  Task<Result<std::vector<std::string>>> listxattr(InodeId ino) override;
  Task<Result<void>> setxattr(InodeId ino, std::string name, std::string value, uint32_t flags,
                              bool dropSgid, Caller caller = {}) override;
  Task<Result<void>> removexattr(InodeId ino, std::string name, Caller caller = {}) override;
  Task<Result<Capacity>> statfs(InodeId ino) override;
  Task<Result<InodeId>> ownerUsage(QuotaUsage& usage, InodeId dir) override;
  [[nodiscard]] ClientStats stats() const override;
  [[nodiscard]] const DiskCacheStats& diskCacheStats() const override { return diskCache_.stats(); }
  Task<bool> awaitOpenDiskCache(Duration patience) override;
  Task<void> awaitDiskCache() override { return diskCache_.awaitRoom(); }
  Throttle& throttle() override { return throttle_; }
  Trash& trash() override { return trash_; }
  Task<Result<void>> sync() override;
  Task<Result<void>> syncNames() override;
  void withdrawMutations() override { session_.withdrawMutations(); }
  Task<Result<void>> audit(Audited what, InodeId ino, std::string path, Caller caller) override;

  Task<Result<Opened>> open(InodeId ino, int flags, bool clearSuid = false,
                            Caller caller = {}) override;
  Task<Result<Opened>> create(InodeId parent, std::string name, uint32_t mode, Maker maker,
                              int flags) override;
  Task<Result<Opened>> tmpfile(InodeId parent, uint32_t mode, Maker maker, int flags) override;
  Task<Result<std::vector<Buffer>>> read(std::shared_ptr<Handle> h, uint64_t offset,
                                         uint32_t length, Reading how) override;
  Task<Result<void>> write(std::shared_ptr<Handle> h, uint64_t offset, Buffer data,
                           Writing how = {}) override;
  Task<Result<void>> flush(std::shared_ptr<Handle> h) override;
  Task<Result<void>> fsync(std::shared_ptr<Handle> h) override;
  Task<Result<void>> fdatasync(std::shared_ptr<Handle> h) override;
  Task<Result<void>> fsyncInode(InodeId ino) override;
  Task<void> release(std::shared_ptr<Handle> h) override;
  Task<Result<void>> fallocate(std::shared_ptr<Handle> h, int mode, uint64_t offset,
                               uint64_t length, bool clearSuid = false) override;
  Task<Result<uint64_t>> seek(std::shared_ptr<Handle> h, uint64_t offset, int whence) override;
  Task<Result<void>> zeroRange(std::shared_ptr<Handle> h, uint64_t offset, uint64_t length,
                               bool keepSpace) override;
  Task<Result<DataRanges>> dataRanges(std::shared_ptr<Handle> h, uint64_t offset,
                                      uint64_t length) override;
  Task<Result<uint64_t>> copyRange(std::shared_ptr<Handle> in, uint64_t inOffset,
                                   std::shared_ptr<Handle> out, uint64_t outOffset, uint64_t length,
                                   bool clearSuid = false) override;
  Task<Result<void>> lock(std::shared_ptr<Handle> h, LockRequest what,
                          std::shared_ptr<LockWait> wait) override;
  Task<Result<LockPiece>> testLock(std::shared_ptr<Handle> h, LockRequest what) override;
  Task<void> unlockRanges(std::shared_ptr<Handle> h, uint64_t owner) override;

 private:
  Result<void> settle() override;
  void save(schema::Handover::Builder out, const Handles& handles) const override;
  Handles restore(schema::Handover::Reader in) override;
  void restoreSettings(schema::Handover::Core::Reader in);
  [[nodiscard]] CrashNotes* crashNotes() const override { return options_.crashNotes; }
  [[nodiscard]] SessionId sessionId() const override { return session_.id(); }
  void saveSettings(schema::Handover::Builder out) const override;
  Handles recover(schema::Handover::Reader settings, std::span<const CrashFact> facts) override;

  Task<Result<void>> openDiskCache();
  Task<void> reopenDiskCache();
  Task<Result<void>> connect();
  void obey(const ClusterLimits& limits);
  Task<void> shutDown();
  [[nodiscard]] Result<void> unflushed() const;
  [[nodiscard]] Activity activity() const;
  // Passes attributes from an MDS reply to the FileTable. Returns those attributes merged with this
  // mount's pending changes, including a pending atime.
  Attr see(const ServerAttr& a) { return access_.shown(files_.see(a)); }
  Task<Result<Attr>> make(MakeRequest what);
  bool hasNoXattrs(InodeId ino);
  // `lock` is a handle through which the caller holds a file lock (see Filesystem::link). Returns
  // the current session, or nullopt if `lock` is null. Fails if the file lock was lost.
  Result<std::optional<SessionId>> sessionOf(const std::shared_ptr<Handle>& lock) const;
  Task<Result<void>> sendHeld(InodeId ino);
  Task<Result<void>> warnWriter(uint32_t pid, InodeId newParent, std::string newName);
  Task<Result<void>> storeWhole(std::shared_ptr<File> file);
  Task<Result<void>> storeReplacement(InodeId parent, std::string name, InodeId newParent,
                                      std::string newName);
  // Runs `change`, and increments Core::nameChanges before and after it. The attributes in every
  // File object then count as stale (File::current()). Use this function if the MDS's reply does
  // not list all inodes that the change affects.
  Task<Result<void>> changeNames(Task<Result<void>> change);
  Task<Result<void>> dropName(Task<Result<InodeId>> change);
  void keepRemoved(InodeId ino);
  Task<Result<void>> remove(RemoveRequest what, std::shared_ptr<Handle> lock, const Attr* victim);
  Task<void> writeBack(InodeId ino);
  void batchStored(ServerEntry entry);
  Task<void> noteAccesses(std::vector<InodeId> inodes);
  void doubtAccess(InodeId ino);
  Task<void> answerRecall(InodeId ino, uint64_t serial, bool toRead);
  // Waits until every completed close(2) of the inode has released its file locks.
  Task<void> closesHeard(InodeId ino);
  Task<void> answerProbe(InodeId ino, uint64_t serial);
  Task<void> sendReturns(std::vector<LeaseReturn> leases);
  [[nodiscard]] bool muchToForget() const;
  void leasesLapsed();
  Task<Result<Opened>> createNew(MakeRequest what, int flags);
  Task<Result<void>> syncHandle(std::shared_ptr<Handle> h, bool sizeOnly);

  // mount_cache.cc
  [[nodiscard]] size_t cachedInodesLimit() const;
  [[nodiscard]] bool worthKeeping(InodeId ino);
  [[nodiscard]] bool crowded();
  void returnFilesIn(InodeId dir);
  void noteOpenToRead(const Attr& file);
  Task<void> harden(InodeId ino);
  [[nodiscard]] bool readsFiles() const;
  void noteLookup(InodeId dir, const std::string& name);
  Task<void> listAhead(InodeId dir);

  Env& env_;
  const Options options_;
  Event stop_;
  TaskScope scope_;
  OpGate gate_;
  Losses losses_{env_, options_.strictLocks};
  LossWarnings warnings_;
  Trash trash_{session_, gate_};
  OsdLinks links_;
  Session session_;
  MapCache maps_;
  LeaseTable leases_;
  ChangeQueue queue_;
  OpenReports reports_{env_.reactor, stop_, session_};
  MdsOps mds_;
  ChunkIo io_;
  BlockCache cache_;
  DiskCache diskCache_{env_};
  DirtyBudget budget_;
  Throttle throttle_{env_.reactor, leases_, budget_, options_.onStored};
  MountKernel kernel_;
  Core core_;
  FileTable files_;
  Delegations delegations_{core_, session_, files_};
  LocalChanges local_{core_, maps_, files_, delegations_};
  FileLocks locks_;
  Relocker relocker_{core_, locks_, gate_};
  AccessTimes access_;
  WalkPattern walks_;
  std::optional<TimePoint> openedToReadAt_;
  bool ending_ = false;
  bool reopening_ = options_.resumes;  // until reopenDiskCache() has ended
  Event reopened_{env_.reactor};
  Result<void> lost_;  // an error if abandon() dropped unflushed changes
  Event ended_;
};

}  // namespace cairn::client
