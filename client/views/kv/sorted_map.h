// A durable sorted map that all mounts share: a log-structured merge tree, built from the logs and
// tables of client/views/storage. Each mount keeps a copy of the logs' entries in memory, and reads
// the tables on demand. FORMAT.md describes the bytes.
//
// A key that exists never has an empty value. get() returns an empty value for an absent key, and
// appending an empty value erases the key. One reactor thread.
#pragma once

#include <map>

#include "client/views/storage/shared_log.h"
#include "client/views/storage/table.h"

namespace cairn::client::views::kv {

using Entries = std::map<std::string, std::string, std::less<>>;

inline constexpr size_t kMaxAppendBytes = 15 * kMiB;
// If a key begins with this byte, its value is a *floor*, which erases many keys at once.
// Example: the entry "!f" -> "f50" sets the floor "f50". Compaction then drops every key that
// begins with the floor's first byte, 'f', and sorts before the floor. So it drops "f49", but
// neither "f50" nor "e1".
inline constexpr char kFloorPrefix = '!';

// The default sizes are part of the format (FORMAT.md). Only tests override them, with smaller
// sizes.
struct LogSizes {
  uint64_t sealBytes = 4 * kMiB;  // a log of this size is sealed (closed), and later compacted
  uint64_t maxBytes = 16 * kMiB;  // the size limit of a log; leaves room for one large record
};

class SortedMap final : private storage::LogFollower {
 public:
  SortedMap(storage::Files& files, LogSizes sizes);

  // Reads the records that other mounts have appended. Errors: kCorrupt if a record is damaged or
  // missing. Skipping such a record would be unsafe: readers would see old values, and writers
  // would reuse version numbers.
  Task<Result<void>> refresh();
  // Appends are numbered in one sequence across all mounts. Returns the number of the newest append
  // that this object has seen. The number can also advance during get(), scan() and compact(),
  // because these functions may call refresh().
  [[nodiscard]] uint64_t sequence() const { return sequence_; }

  Task<Result<std::string>> get(std::string key);
  // The first `limit` entries in [from, to). Entries in `overlays` override the stored entries, and
  // a later overlay overrides an earlier one.
  Task<Result<Entries>> scan(std::string from, std::string to, size_t limit,
                             std::vector<const Entries*> overlays = {});

  // Stores all changes or none. Durable when it completes. Requires: the handle `lock` holds a file
  // lock that excludes other writers, and refresh() has run since that lock was taken.
  Task<Result<void>> append(const Entries& changes, std::shared_ptr<Handle> lock);

  [[nodiscard]] bool needsCompaction() const;
  // Merges the sealed logs and the newest tables into one table. Errors: kWouldBlock if another
  // compaction is running and `wait` is null.
  Task<Result<void>> compact(std::shared_ptr<LockWait> wait = {});
  // Makes the running compaction and all later ones fail.
  void stop();

 private:
  struct Log {
    Entries entries;
    uint64_t bytes = 0, lastSequence = 0;
  };
  Result<void> onManifest(const storage::ManifestPtr& manifest) override;
  bool onRecord(storage::LogPosition at, const storage::Record& record) override;
  // Decides whether to repeat a read of tables that failed with `error`. `used` is the manifest
  // that listed those tables. Returns success if a compaction has replaced the tables; the caller
  // must then repeat the read.
  Task<Result<void>> mayRepeat(Error error, storage::ManifestPtr used);
  Task<Result<Entries>> scanOnce(std::string from, std::string to, size_t limit,
                                 std::vector<const Entries*> layers);
  Task<Result<void>> mergeSealed(std::shared_ptr<Handle> lock);

  storage::Files& files_;
  const uint64_t sealBytes_;
  storage::ManifestFile manifestFile_;
  storage::SharedLog log_;
  storage::Tables tables_;
  storage::ManifestPtr manifest_;
  std::vector<uint64_t> tableBytes_;  // for each table, the size of its keys and values
  std::map<uint64_t, std::shared_ptr<Log>> logs_;  // by log number
  uint64_t sequence_ = 0;
  storage::LogPosition recordsEnd_;
  const std::shared_ptr<LockWait> compactionWait_;
  bool damaged_ = false, stopped_ = false;
};

}  // namespace cairn::client::views::kv
