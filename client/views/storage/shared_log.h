// The logs of a view: `log.1`, `log.2` and so on. Every mount appends to them and *follows* them,
// that is, reads their new records in order.
//
// Invariants:
//   - A log whose size has reached LogLimits::logBytes is *sealed*: it takes no more appends.
//   - A log takes appends only after the previous log is sealed.
//   - A mount first looks up a log's file, and then reads the manifest (manifest.h). The mount uses
//     the file only if that manifest shows the log as not yet compacted. This check is needed
//     because a compacted log can still have a file: a mount that was paused may create the file
//     again after compaction has removed it. Records appended to such a file would be lost.
//   - A failed append may leave bytes past the end of the log. The next append or seal of this
//     object overwrites all of them. Another session zeroes them before it extends the file.
//
// One reactor thread; one object for each view and Filesystem.
#pragma once

#include "client/views/storage/manifest.h"
#include "client/views/storage/record.h"

namespace cairn::client::views::storage {

struct LogPosition {
  uint64_t log = 0, offset = 0;
  auto operator<=>(const LogPosition&) const = default;
};

// These limits are part of a view's stored format: all mounts must use the same values.
struct LogLimits {
  uint64_t logBytes = 32 * kMiB;
  // The most logs that may wait for compaction. This bounds the amount that a mount must replay.
  uint64_t maxLogs = 3;
};

class LogFollower {
 public:
  // Called before the first record, and again for each newer manifest. All logs before
  // `manifest->firstLog` are compacted. follow() skips those logs, so onRecord() may never see some
  // of their records.
  virtual Result<void> onManifest(const ManifestPtr& manifest) = 0;
  // Called once for each record, in order. Returns false if the record is malformed.
  virtual bool onRecord(LogPosition at, const Record& record) = 0;

 protected:
  ~LogFollower() = default;
};

class SharedLog {
 public:
  SharedLog(Files& files, ManifestFile& manifest, LogLimits limits = {});

  // Appends `records`, made by putRecord(), to the first unsealed log. The append is atomic, and
  // durable when it completes. `records` must outlive the call. `lock` is an optional handle
  // through which a file lock was taken. If it is given, the append succeeds only if the current
  // session still holds that lock.
  // Errors:
  //   - kBusyTryLater: the number of sealed logs has reached `maxLogs`. Compact, then try again.
  //   - kTooBig: `records` is larger than a whole log.
  //   - kStale: the view was removed, or the metadata was restored.
  //   - kIo: the records may or may not be stored, for example if the view was closed meanwhile.
  Task<Result<void>> append(std::string_view records, std::shared_ptr<Handle> lock = {});

  // Like append() and then follow(). Where possible, passes `records` to `follower` from memory
  // instead of reading them back from the log. Requires:
  //   - All writers use one file lock, and append only while they hold it.
  //   - The caller holds that lock through the handle `lock`.
  //   - follow() has run since the caller took the lock.
  Task<Result<void>> appendFollowed(std::string_view records, std::shared_ptr<Handle> lock,
                                    LogFollower& follower);

  // openLog() and appendTo() are the two steps of append(). Call them separately if the contents of
  // the records depend on the log that receives the records. openLog() returns the number of the
  // log to try. If that log is sealed or has no room left for `records`, appendTo() writes nothing
  // and returns false.
  Task<Result<uint64_t>> openLog();
  Task<Result<bool>> appendTo(uint64_t log, std::string_view records,
                              std::shared_ptr<Handle> lock = {});

  // Seals a log before it is full. Requires: `log` <= position().log.
  Task<Result<void>> seal(uint64_t log);

  // Passes each new record to `follower`. Afterwards the follower is up to date with every append
  // that was durable before the call. Use the same follower in every call.
  Task<Result<void>> follow(LogFollower& follower);
  // The position at which the next follow() continues. All logs before `position().log` are sealed
  // and can be compacted.
  [[nodiscard]] LogPosition position() const { return position_; }
  // The creation time of the log at position(). Requires: `position().offset` > 0.
  [[nodiscard]] WallNs createdAt() const { return createdAt_; }
  [[nodiscard]] const LogLimits& limits() const { return limits_; }

 private:
  // Returns false if the file was removed. Errors: kTooBig if `bytes` does not fit into the log.
  Task<Result<bool>> writeAtEnd(InodeId ino, std::string_view bytes, std::shared_ptr<Handle> lock);
  Task<Result<void>> sealFile(InodeId ino);
  Task<Result<Attr>> followedLog();
  // Passes the complete records in `bytes` to `follower`, and moves position_ past them. Returns
  // the number of bytes consumed.
  size_t handOn(std::string_view bytes, LogFollower& follower);
  Task<Result<void>> replay(Attr log, LogFollower& follower);

  Files& files_;
  ManifestFile& manifest_;
  const LogLimits limits_;

  AsyncMutex following_;  // taken before appending_
  ManifestPtr followedManifest_;
  LogPosition position_;
  std::optional<InodeId> followedIno_;
  WallNs createdAt_ = 0;

  AsyncMutex appending_;
  uint64_t tail_ = 1;  // the log to append to; all earlier logs are sealed
  std::optional<InodeId> tailIno_;
  // What failed appends may have left past the end of a log.
  struct {
    InodeId ino;
    size_t bytes = 0;
  } leftover_;
};

}  // namespace cairn::client::views::storage
