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
// Fails if the record cannot be decoded. For keys that begin with keys::kTiering.
Result<void> checkTierRecord(std::string_view key, std::string_view value);

class TierRecords {
 public:
  explicit TierRecords(State& state) : state_(state) {}

  // The inode's own policy. If it has none, the result has neither a rule nor a pin.
  Result<tiering::Policy> policy(InodeId ino);
  // The policies of the inode and of the directories above it, the outermost first. `directory` is
  // optional: it serves as the parent of a file that has no recorded one (Inode::parent).
  Result<std::vector<tiering::Policy>> inherited(InodeId ino, InodeId directory = {});
  // Visits the policies of inodes with numbers above `after`, ascending, until `visit` returns
  // false.
  Result<void> eachPolicy(InodeId after, const std::function<bool(tiering::Policy)>& visit);
  Result<bool> paused();
  // The ids of all lent chunks, in ascending order.
  Result<std::vector<ChunkId>> lent();
  // Each Switched record is also written to the *journal*, a set of files beside the metadata dumps
  // (journal.h). When a dump is restored, the journal tells which chunks have moved since the dump
  // was taken. The database keeps each record until the journal has it. Returns the records that
  // the journal may still lack, in order of the copies' chunk ids.
  Result<std::vector<Switched>> unjournaled();
  // Returns the limit for a search for leaked chunks: the lowest id of a lent chunk or, if none is
  // lent, the next id to be allocated. Below the limit, a chunk that is in no chunk map will never
  // enter one. The search must ignore ids at or above the limit, because a lent chunk may enter a
  // chunk map that the search has already scanned.
  Result<ChunkId> settledBelow();

 private:
  State& state_;
};

}  // namespace cairn::mds
