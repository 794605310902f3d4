// What the primary of a group asks of another member. Every call carries the epoch that the group
// has in the map at that moment.
//
// Errors: kUnavailable: not reached, or not heard in time (whether it happened is then unknown), or
// the member's store has failed; kStaleEpoch: its map is newer; kNoSpace; kBusyTryLater.
#pragma once

#include <array>
#include <list>
#include <map>
#include <vector>

#include "common/base/env.h"
#include "osd/service/block_places.h"
#include "osd/service/erasure/staged_op.h"
#include "osd/service/group_table.h"
#include "osd/service/mutation.h"
#include "osd/service/peers.h"
#include "osd/service/probe.h"

namespace cairn::osd {

// One page of the changes that a member knows of, and where it stands.
struct MemberChanges {
  GroupState state;
  std::vector<Changed> changes;
  std::vector<uint32_t> blocks;  // if asked for: how many of each chunk have a place
  bool more = false;
};

// What identifies the bytes of a block: the first half of its SHA-256. All zero: a hole.
using BlockHash = std::array<uint8_t, 16>;
BlockHash hashOf(Bytes block);
inline constexpr BlockHash kHoleHash{};
inline constexpr BlockHash kDamagedHash = [] {
  BlockHash h{};
  h.fill(0xff);
  return h;
}();

struct MemberDigest {
  bool exists = false;
  ChunkVersion version;
  uint32_t end = 0;               // behind its last stored block, in bytes
  std::vector<BlockHash> hashes;  // of the range asked for
};

// A member, and the shard that it is taken to hold: in a replicated pool all hold shard 0.
struct Holder {
  OsdId id;
  uint8_t shard = 0;
  Holder(OsdId member, uint8_t held = 0) : id(member), shard(held) {}  // NOLINT: of copies
};

class MemberCalls {
 public:
  // All outlive it.
  MemberCalls(Env& env, Duration timeout, const GroupTable& groups, Peers& peers, Probe& probe)
      : env_(env), timeout_(timeout), groups_(groups), peers_(peers), probe_(probe) {}

  // Durable at the member when it completes. `mutation` outlives the call. kStaleEpoch also if the
  // map gives the member another shard by now: it would take these rows for that one's.
  Task<Result<void>> replicate(Holder to, GroupId group, const Mutation* mutation,
                               ChunkVersion number, ChunkVersion committed);
  Task<Result<MemberChanges>> changes(OsdId to, GroupId group, Changed after, bool sizes = false);
  // At most 4 MiB. A block that the member cannot read has kDamagedHash.
  Task<Result<MemberDigest>> digest(OsdId to, GroupId group, ChunkId chunk, uint32_t offset,
                                    uint32_t length);
  // Verified. At most 4 MiB. kCorrupt, kIo: the member cannot read them.
  Task<Result<ReadData>> fetch(OsdId to, GroupId group, ChunkId chunk, uint32_t offset,
                               uint32_t length);
  // Of an erasure-coded pool. Where the member's shard has data: merged (offset, length) pairs.
  Task<Result<std::vector<std::pair<uint32_t, uint32_t>>>> extents(OsdId to, GroupId group,
                                                                   ChunkId chunk, uint32_t offset);
  // The result of placesHere() on the member, without PlacedRun::shared. kStaleEpoch as with
  // replicate(); kNotSupported: the member runs an older release.
  Task<Result<ChunkPlaces>> places(Holder to, GroupId group, ChunkId chunk, BlockRange blocks);
  // The chunks of the group that share blocks there. Chunks that change meanwhile may be missing.
  Task<Result<std::set<ChunkId>>> sharing(OsdId to, GroupId group);
  // What stagedIn() says of the member's shard.
  Task<Result<std::vector<StagedOp>>> staged(OsdId to, GroupId group, ChunkId chunk);
  // Chunks of the group of which it could not read everything.
  Task<Result<std::vector<ChunkId>>> suspects(OsdId to, GroupId group);

  // Members of the group that have not answered, and since when they owe it. Who did not in time
  // stays here until it answers anything.
  [[nodiscard]] std::map<OsdId, TimePoint> awaited(GroupId group) const;

 private:
  Result<void> checkShard(Holder member, GroupId group) const;
  Task<Result<InMessage>> call(OsdId to, GroupId group, OutMessage message);
  // The same for changes: a member whose store is damaged cannot do what it is asked.
  Task<Result<InMessage>> demand(OsdId to, GroupId group, OutMessage message);

  Env& env_;
  const Duration timeout_;
  const GroupTable& groups_;
  Peers& peers_;
  Probe& probe_;
  using Key = std::pair<GroupId, OsdId>;
  std::list<std::pair<Key, TimePoint>> underWay_;
  std::map<Key, TimePoint> givenUp_;
};

}  // namespace cairn::osd
