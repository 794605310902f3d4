// The open files of this mount, and a cache of closed ones. Tells the MDS which files are open.
// Flushes dirty data when that data gets old, or when memory runs short. One reactor thread; `core`
// outlives the table. Before destruction, call stop() and let flushAging() end.
#pragma once

#include <fcntl.h>

#include <list>
#include <map>
#include <set>
#include <unordered_map>

#include "client/core/file.h"
#include "client/core/succession.h"
#include "common/base/snapshot_inodes.h"

namespace cairn::client {

// After a crash, the handles of a view's open files get this number. No file has it.
inline constexpr InodeId kNoFile{(uint64_t{1} << kViewShift) - 1};

// True if a file that is opened with these open(2) flags can be written.
inline bool writable(int flags) {
  return (flags & O_ACCMODE) != O_RDONLY;
}

class FileTable {
 public:
  explicit FileTable(Core& core);
  FileTable(const FileTable&) = delete;
  FileTable& operator=(const FileTable&) = delete;

  // Call with the attributes from a reply of the MDS, for an inode of any type. If the inode is in
  // the table, updates its File and returns the attributes merged with this client's pending
  // changes. Otherwise returns `a` unchanged.
  Attr see(const ServerAttr& a);
  // The file if it is known, or nullptr.
  [[nodiscard]] std::shared_ptr<File> find(InodeId ino) const;
  // Returns the file. If its cached attributes are not current, first fetches them from the MDS.
  // The file is in the table afterwards, even if it is not open. Errors: kIsDirectory or kInvalid
  // if the inode is not a regular file.
  Task<Result<std::shared_ptr<File>>> fetch(InodeId ino);

  Task<Result<Filesystem::Opened>> open(InodeId ino, int flags, bool clearSuid, Caller caller);
  // Call when an open() for reading is expected. In the background, opens the file at the MDS, and
  // fetches its data if it is small. If the open() follows within a second, it needs no request to
  // the MDS (file_ahead.cc).
  void openAhead(InodeId ino);
  // Returns a handle for a file that the MDS has created and opened.
  Filesystem::Opened adopt(const ServerEntry& entry, int flags);
  // For close(2): starts storing the file in the background, if possible. If the result is false,
  // nothing was started: the caller must store the file and wait.
  bool closeEarly(const std::shared_ptr<File>& file);
  void release(Handle& handle);
  // The inodes that this mount keeps open at the MDS:
  //   - files that are open or being opened;
  //   - closed files whose changes are still being stored, for example after closeEarly();
  //   - inodes that openAhead() has opened, or that were passed to keep().
  [[nodiscard]] std::vector<InodeId> openInodes() const;
  // Counts an unlinked inode as open until forgotten() is called, so that the MDS does not free it.
  // Requires: the inode is not a regular file.
  void keep(InodeId ino) { kept_.insert(ino); }
  void forgotten(InodeId ino);
  // An upper bound on how many bytes of the open files are in the kernel's page cache.
  [[nodiscard]] uint64_t shownBytes() const;

  // The next four functions implement hooks of LeaseTable::Hooks.
  Task<void> writeBack(InodeId ino);
  [[nodiscard]] bool keepsLease(InodeId ino) const;
  [[nodiscard]] bool mapped(InodeId ino) const;
  [[nodiscard]] bool writeInTheWay(InodeId ino) const;
  // The number of files with changes to flush or commit.
  [[nodiscard]] size_t pendingFiles() const;
  // Marks all cached atimes as stale. The MDS notifies this mount of reads by other clients; call
  // this when such notices may have been lost.
  void doubtAccesses();
  // Marks cached data as stale, for each file on which this mount has no lease. Call when another
  // client's session has expired. That client may have changed data on the OSDs without telling the
  // MDS.
  void doubtData();
  // Call when this mount's session has ended. Drops the unflushed data of all files. `written`
  // lists the files on which the session had write leases. For these files, the changes made
  // through memory mappings are dropped too.
  void sessionLost(const std::vector<InodeId>& written);
  // Flushes the files that have a shared lease. Their handles report any errors.
  Task<void> flushShared();
  // Flushes and commits everything. Returns the first error not yet reported to an application.
  Task<Result<void>> flushAll();

  // For a reload; see succession.h. settleAll() starts storing the buffered changes, and fails
  // until all are stored. pagesSettled() fails if the kernel may have stale pages of an open file.
  Result<void> settleAll();
  [[nodiscard]] Result<void> pagesSettled() const;
  void save(schema::Handover::Core::Builder out, const Handles& handles) const;
  Handles restore(schema::Handover::Core::Reader in);
  Handles recover(std::span<const CrashFact> facts);

  // Runs until stop() is called.
  Task<void> flushAging();
  // Call after setting `core.stop`.
  void stop();
  // Drops unflushed data. Requires: no operation is running.
  void abandon();

 private:
  std::shared_ptr<File> get(InodeId ino);
  void opening(const std::shared_ptr<File>& file, int flags);
  void closed(const std::shared_ptr<File>& file, int flags);
  [[nodiscard]] bool loadCached(File& file);
  Task<Result<bool>> openThere(std::shared_ptr<File> file, int flags);
  Task<void> askAhead(std::shared_ptr<File> file);
  Task<bool> takeAhead(InodeId ino);
  void releaseAhead(TimePoint openedBefore);
  Filesystem::Opened handOut(const std::shared_ptr<File>& file, int flags);
  void forget(InodeId ino);
  void evict();
  void relieve();
  void pushOut(PoolId pool);
  void queueRelease(InodeId ino);
  [[nodiscard]] bool evictable(InodeId ino) const;
  void startClosing(const std::shared_ptr<File>& file);
  Task<void> nextBatch();
  Task<void> finishClosed(std::shared_ptr<File> file);
  static Task<void> settle(std::shared_ptr<File> file);

  Core& core_;
  OpenReports& reports_;
  std::unordered_map<InodeId, std::shared_ptr<File>> files_;
  // Closed files, oldest first, and an index into that list.
  std::list<InodeId> closed_;
  std::unordered_map<InodeId, std::list<InodeId>::iterator> closedAt_;
  struct Closing {
    TimePoint since{};
    bool again = false;  // the file was closed again while it was being stored
  };
  std::map<InodeId, Closing> closing_;  // files that finishClosed() is storing
  TimePoint lastClose_{};
  size_t batched_ = 0;  // closed files that wait in nextBatch()
  Event batchFull_;
  Pulse batchBegins_;
  struct Ahead {
    std::shared_ptr<File> file;
    std::optional<TimePoint> openedAt;  // empty until the MDS has replied
    SessionId session;                  // the session in which the request began
  };
  std::map<InodeId, Ahead> ahead_;  // see openAhead()
  Pulse aheadReplied_;
  uint32_t syncs_ = 0;  // flushAll() calls in progress; each reports errors that occur during it
  TimePoint pushOutFrom_{};
  std::map<InodeId, std::shared_ptr<File>> pending_;  // files that may need a flush or commit
  std::set<InodeId> kept_;                            // see keep()
};

}  // namespace cairn::client
