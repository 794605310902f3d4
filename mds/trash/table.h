// The database records of the trash (README.md, mds/FORMAT.md). An *entry* records one removed
// name. A *bin* belongs to a directory with a trash setting. When a name is removed below that
// directory, its entry joins the bin's queue. Bins are also kept in memory. Owned by State. One
// thread.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "mds/state/inode.h"

namespace cairn::mds {

struct State;

// One command purges at most this many entries.
inline constexpr size_t kMaxPurgedAtOnce = 256;

// A directory's trash setting, and the totals of the entries in this bin.
struct TrashBin {
  enum class Setting : uint8_t { kUnset, kOn, kOff };

  InodeId dir;  // identifies the bin
  Setting setting = Setting::kUnset;
  uint32_t keepSec = 0;
  uint64_t maxBytes = 0;  // 0: no limit
  uint64_t entries = 0, bytes = 0;

  [[nodiscard]] const char* stateText() const;
  bool operator==(const TrashBin&) const = default;
};

// A removed name.
struct TrashEntry {
  TrashRef ref;
  InodeId ino, bin;
  uint64_t bytes = 0;  // as added to the bin's total
  int64_t timeNs = 0;
  // These three identify the removing process.
  SessionId session;
  uint32_t pid = 0, uid = 0;
  std::string name;
  bool replaced = false;  // by a rename

  // True for root, for the inode's owner, and for the user who removed the name.
  [[nodiscard]] bool visibleTo(uint32_t user, const Inode& inode) const;
};

// The latest removal from a directory whose entry was purged. A replaced name is no loss.
struct TrashLoss {
  int64_t timeNs = 0;
  SessionId session;
  uint32_t pid = 0;

  bool operator==(const TrashLoss&) const = default;
};

class TrashTable {
 public:
  explicit TrashTable(State& state) : state_(state) {}
  Result<void> load();

  [[nodiscard]] const std::map<InodeId, TrashBin>& bins() const { return bins_; }
  // Errors: kNotFound.
  Result<TrashEntry> entry(TrashRef ref);
  // These two return up to `limit` entries with an id above `after`, the oldest first.
  Result<std::vector<TrashEntry>> removedFrom(InodeId dir, uint64_t after, size_t limit);
  Result<std::vector<TrashEntry>> queuedIn(InodeId bin, uint64_t after, size_t limit);
  // Up to `limit` of the entries that refer to the inode.
  Result<std::vector<TrashEntry>> namesOf(InodeId ino, size_t limit);
  // Empty if no entry of the directory was ever purged.
  Result<std::optional<TrashLoss>> lossOf(InodeId dir);
  // The bin for names that are removed from `dir`. Returns 0 if the trash does not keep them.
  Result<InodeId> binFor(InodeId dir);
  // Succeeds if `dir` is `via`, or is a removed directory below `via`. In the second case, `dir`
  // and each directory between the two must be in the trash and visible to `user`. Errors:
  // kNotFound.
  Result<void> checkReach(InodeId via, InodeId dir, uint32_t user);

  // These changes are rolled back if the command fails.
  void put(const TrashEntry& entry);
  void erase(const TrashEntry& entry);
  void enqueue(const TrashEntry& entry);
  void dequeue(const TrashEntry& entry);
  Result<void> noteLoss(const TrashEntry& purged);
  Result<void> eraseLoss(InodeId dir);
  // Cannot be rolled back. Only OpContext::finish() may call it.
  void set(const TrashBin& bin);

 private:
  Result<TrashEntry> indexed(std::string_view key, std::string_view value);

  State& state_;
  std::map<InodeId, TrashBin> bins_;
};

// The bytes that the inode adds to its bin's total once it is *retired*. An inode is retired when
// only the trash keeps it: it has no name left, and no client has it open.
uint64_t trashedBytes(const Inode& inode);

Result<TrashBin> decodeTrashBin(std::string_view key, std::string_view value);
Result<TrashEntry> decodeTrashEntry(std::string_view key, std::string_view value);
Result<TrashLoss> decodeTrashLoss(std::string_view key, std::string_view value);

}  // namespace cairn::mds
