// The records of tiering in the MDS database (mds/FORMAT.md): policies, whether tiering is paused,
// and lent chunks. None of them is kept in memory. One thread.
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

// Records that, in a move between pools, the copy of a chunk has replaced its source.
struct Switched {
  InodeId ino;
  ChunkId from;
  Chunk to;
};

std::string encodeSwitched(const Switched& switched);
std::string encodePolicy(const tiering::Policy& policy);
Result<tiering::Policy> decodePolicy(std::string_view key, std::string_view value);
// Whether a record under keys::kTiering can be decoded.
Result<void> checkTierRecord(std::string_view key, std::string_view value);

class TierRecords {
 public:
  explicit TierRecords(State& state) : state_(state) {}

  // The inode's own policy. If it has none, the result has neither a rule nor a pin.
  Result<tiering::Policy> policy(InodeId ino);
  // The policies of the inode and of the directories above it, the outermost first. If a file's
  // parent is unknown, `directory` is used as its parent, if given.
  Result<std::vector<tiering::Policy>> inherited(InodeId ino, InodeId directory = {});
  // Visits the policies of inodes with numbers above `after`, ascending, until `visit` returns
  // false.
  Result<void> eachPolicy(InodeId after, const std::function<bool(tiering::Policy)>& visit);
  Result<bool> paused();
  // The ids of all lent chunks, in ascending order.
  Result<std::vector<ChunkId>> lent();
  // The Switched records that may not be in the journal (journal.h) yet, the oldest first.
  Result<std::vector<Switched>> unjournaled();
  // Returns the lowest id of a lent chunk or, if none is lent, the next id to be allocated. Chunks
  // with lower ids cannot newly enter a chunk map. A search for leaked chunks must ignore ids at or
  // above the result, because a lent chunk may enter a chunk map that the search has already
  // scanned.
  Result<ChunkId> settledBelow();

 private:
  State& state_;
};

}  // namespace cairn::mds
