// The logs of a view: `log.1`, `log.2` and so on. Every mount appends to them and *follows* them,
// that is, reads their new records in order.
//
// Invariants:
//   - A log whose size has reached `logBytes` is sealed, and takes no more appends.
//   - A log takes appends only after the log before it is sealed.
//   - A mount first looks up a log's file, and then reads the manifest (manifest.h). It uses the
//     file only if that manifest shows the log as not yet compacted. The file can exist although
//     the log is compacted: a paused mount may create it again after compaction has removed it.
//     Records appended to such a file would be lost.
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
  uint64_t maxLogs = 3;  // the most logs that may wait for compaction; bounds the replay
};

class LogFollower {
 public:
  // Called before the first record, and again for each newer manifest. All logs before
  // `manifest->firstLog` are compacted. follow() skips those logs, even if onRecord() has not yet
  // been called for all their records.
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
  // durable when it completes. `lock`, if given, is a handle through which a file lock was taken;
  // the append fails unless the current session holds that lock. `records` must outlive the call.
  // Errors: kBusyTryLater if `maxLogs` logs are sealed (compact, then repeat); kTooBig if no log
  // can hold the records; kStale if the view was removed.
  Task<Result<void>> append(std::string_view records, std::shared_ptr<Handle> lock = {});

  // Like append() followed by follow(), but where possible passes `records` to `follower` from
  // memory instead of reading them back from the log. Requires: every writer appends only while it
  // holds the same file lock; the caller holds that lock through `lock`; and follow() has run since
  // the caller took it.
  Task<Result<void>> appendFollowed(std::string_view records, std::shared_ptr<Handle> lock,
                                    LogFollower& follower);

  // The two steps of append(). Call them separately if the contents of the records depend on which
  // log they go to. openLog() gives the number of the log to try. appendTo() gives false, and
  // writes nothing, if that log is sealed.
  Task<Result<uint64_t>> openLog();
  Task<Result<bool>> appendTo(uint64_t log, std::string_view records,
                              std::shared_ptr<Handle> lock = {});

  // Seals a log before it is full. Requires: `log` <= position().log.
  Task<Result<void>> seal(uint64_t log);

  // Passes each new record to `follower`, including all that were durable before the call. Always
  // pass the same follower.
  Task<Result<void>> follow(LogFollower& follower);
  // Where follow() continues. All logs before `position().log` are sealed and can be compacted.
  [[nodiscard]] LogPosition position() const { return position_; }
  // When the log at position() was created. Requires: `position().offset` > 0.
  [[nodiscard]] WallNs createdAt() const { return createdAt_; }
  [[nodiscard]] const LogLimits& limits() const { return limits_; }

 private:
  Task<Result<void>> sealFile(InodeId ino);
  Task<Result<Attr>> followedLog();
  // Moves position_ past the whole records in `bytes`, and returns their length.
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
};

}  // namespace cairn::client::views::storage
