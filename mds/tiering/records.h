// The records of tiering in the MDS database (mds/FORMAT.md): policies, the flag that pauses
// tiering, and lent chunks. A *policy* is the rule and the pin of one inode. None of these records
// is kept in memory. One thread.
#pragma once

#include <functional>

#include "common/tiering/rule.h"
#include "mds/state/records.h"

namespace cairn::mds {

struct State;

namespace keys {
inline constexpr char kTiering = 'P';
inline constexpr std::string_view kPolicies = "Pr", kLentChunks = "Pl", kTieringPause = "Pp",
                                  kSwitches = "Pj";
std::string policy(InodeId ino);
std::string lent(ChunkId chunk);
std::string switched(ChunkId copy);
}  // namespace keys

// The record of one *switch*. A move between pools copies the chunk `from` to the new chunk `to`.
// The switch then replaces `from` with `to` in the file `ino`.
struct Switched {
  InodeId ino;
  ChunkId from;
  Chunk to;
};

// A chunk's record and its database key. The record is an entry of a chunk map, or a version
// (mds/state/versions.h).
struct KeyedChunk {
  std::string key;
  ChunkRecord record;
  [[nodiscard]] ChunkId id() const { return record.id; }
};

std::string encodeSwitched(const Switched& switched);
std::string encodePolicy(const tiering::Policy& policy);
Result<tiering::Policy> decodePolicy(std::string_view key, std::string_view value);
// Fails if the record cannot be decoded. Use it for keys that begin with keys::kTiering.
Result<void> checkTierRecord(std::string_view key, std::string_view value);

class TierRecords {
 public:
  explicit TierRecords(State& state) : state_(state) {}

  // The inode's own policy. If it has none, the result has neither a rule nor a pin.
  Result<tiering::Policy> policy(InodeId ino);
  // The policies of the inode and of the directories above it, the outermost first. `directory` is
  // optional. If a file has no recorded parent (Inode::parent), `directory` is taken as its parent.
  Result<std::vector<tiering::Policy>> inherited(InodeId ino, InodeId directory = {});
  // Visits the policies of inodes with numbers above `after`, ascending, until `visit` returns
  // false.
  Result<void> eachPolicy(InodeId after, const std::function<bool(tiering::Policy)>& visit);
  Result<bool> paused();
  // The chunks at one index that only snapshots hold, the oldest first. The file may be gone.
  Result<std::vector<KeyedChunk>> keptAt(InodeId ino, uint32_t index);
  // The one of them that has this id, if any.
  Result<std::optional<KeyedChunk>> keptAt(InodeId ino, uint32_t index, ChunkId id);
  // The ids of all lent chunks, in ascending order.
  Result<std::vector<ChunkId>> lent();
  // Returns the Switched records that the journal may still lack, in order of the copies' chunk
  // ids. The *journal* is a set of files beside the metadata dumps (journal.h). When a dump is
  // restored, the journal tells which chunks have moved since the dump was taken. The database
  // keeps each Switched record until the record has been written to the journal.
  Result<std::vector<Switched>> unjournaled();
  // Returns an id limit for the search for *leaked* chunks. A chunk is leaked if OSDs store it, but
  // no record refers to it. The limit is the lowest id of a lent chunk. If no chunk is lent, the
  // limit is the next id to be allocated. If a chunk below the limit is in no chunk map, it will
  // never enter a chunk map. The search must ignore ids at or above the limit, because a lent chunk
  // may enter a chunk map that the search has already scanned.
  Result<ChunkId> settledBelow();
  // Answers one page of the search for the records that name a pool (pool_users.cc).
  Result<void> usersOfPool(schema::TierRequest::Users::Reader args,
                           schema::TierReply::Users::Builder out);

 private:
  State& state_;
};

}  // namespace cairn::mds
