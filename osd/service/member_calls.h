// The primary's requests to other members of a group. Each carries the group's epoch from the
// current map.
//
// Errors:
//  - kUnavailable: the member is unreachable, or its store has failed, or the request timed out.
//    After a timeout, the outcome of the request is unknown.
//  - kStaleEpoch: the member's map is newer than ours.
//  - kNoSpace, kBusyTryLater.
#pragma once

#include <array>
#include <list>
#include <map>
#include <optional>
#include <vector>

#include "common/base/env.h"
#include "osd/service/block_places.h"
#include "osd/service/erasure/staged_op.h"
#include "osd/service/group_table.h"
#include "osd/service/mutation.h"
#include "osd/service/peers.h"
#include "osd/service/probe.h"

namespace cairn::osd {

// One page of a member's list of chunks, with the last change of each chunk. `state` is the group's
// state on that member.
struct MemberChanges {
  GroupState state;
  std::vector<Changed> changes;
  // For each entry of `changes`: the number of written or reserved blocks in the chunk. Empty
  // unless MemberCalls::changes() was called with `sizes`.
  std::vector<uint32_t> blocks;
  bool more = false;
};

// Identifies a block's contents: the first 16 bytes of the block's SHA-256. A hole has the all-zero
// hash.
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
  uint32_t end = 0;               // end of the chunk's last stored block, in bytes
  std::vector<BlockHash> hashes;  // one per block of the requested range
};

// One block of an OSD's copy or shard.
struct HeldBlock {
  std::optional<ReadData> data;  // nullopt if the block is damaged
  uint32_t checksum = 0;         // if it is damaged: the CRC32C that it was written with
};

// A member and the shard that we expect it to hold. In a replicated pool all hold shard 0.
struct Holder {
  OsdId id;
  uint8_t shard = 0;
  Holder(OsdId member, uint8_t held = 0) : id(member), shard(held) {}  // NOLINT: implicit
};

class MemberCalls {
 public:
  // The references must outlive this object.
  MemberCalls(Env& env, Duration timeout, const GroupTable& groups, Peers& peers, Probe& probe)
      : env_(env), timeout_(timeout), groups_(groups), peers_(peers), probe_(probe) {}

  // Sends `mutation`, which must outlive the call. On success, the mutation is durable at the
  // member. If the current map gives the member a shard other than `to.shard`, the call fails with
  // kStaleEpoch, because the member would store the data in the wrong shard.
  Task<Result<void>> replicate(Holder to, GroupId group, const Mutation* mutation,
                               ChunkVersion number, ChunkVersion committed);
  Task<Result<MemberChanges>> changes(OsdId to, GroupId group, Changed after, bool sizes = false);
  // Returns the hashes of at most 4 MiB of the member's chunk. A block that the member cannot read
  // has kDamagedHash.
  Task<Result<MemberDigest>> digest(OsdId to, GroupId group, ChunkId chunk, uint32_t offset,
                                    uint32_t length);
  // Like digest(), for callers that need no hashes. It asks only for the last possible block of the
  // chunk. That block is usually a hole, and the member then reads no data.
  Task<Result<MemberDigest>> stat(OsdId to, GroupId group, ChunkId chunk);
  // Reads at most 4 MiB from the member and verifies the data. kCorrupt, kIo: the member cannot
  // read the blocks.
  Task<Result<ReadData>> fetch(OsdId to, GroupId group, ChunkId chunk, uint32_t offset,
                               uint32_t length, Via via = Via::kDisk);
  // For erasure-coded pools: the written ranges of the member's shard from `offset` on, as pairs of
  // offset and length. Adjacent ranges are merged.
  Task<Result<std::vector<std::pair<uint32_t, uint32_t>>>> extents(OsdId to, GroupId group,
                                                                   ChunkId chunk, uint32_t offset);
  // Returns the positions of `blocks` on the member's disk: the result of placesHere() on that
  // member. PlacedRun::shared is always false. Errors: kStaleEpoch as with replicate();
  // kNotSupported if the member runs an older release.
  Task<Result<ChunkPlaces>> places(Holder to, GroupId group, ChunkId chunk, BlockRange blocks);
  // The group's chunks that have a shared block on the member (see ChunkPlaces::shares). A chunk
  // that changes during the call may be missing from the result.
  Task<Result<std::set<ChunkId>>> sharing(OsdId to, GroupId group);
  // The chunk's slots and fills on the member, as stagedIn() lists them on that member.
  Task<Result<std::vector<StagedOp>>> staged(OsdId to, GroupId group, ChunkId chunk);
  // The group's chunks in which the member found unreadable blocks.
  Task<Result<std::vector<ChunkId>>> suspects(OsdId to, GroupId group);
  // The two requests of salvager.h. salvage() may go to an OSD that is not a member. offer() goes
  // from a former member to the primary, and returns true if the primary needs the former member's
  // old data.
  Task<Result<HeldBlock>> salvage(Holder from, GroupId group, ChunkId chunk, uint32_t block);
  Task<Result<bool>> offer(OsdId primary, GroupId group, uint8_t shard);

  // The in-sync members whose reply we are waiting for, each with the time when the wait began. If
  // a request ends with kUnavailable, for example by a timeout, the member stays listed until it
  // answers another request for this group.
  [[nodiscard]] std::map<OsdId, TimePoint> awaited(GroupId group) const;
  // The in-sync members that a rebuild asks, the primary first. Leaves out `without`. Also leaves
  // out the suspect peers (peers.h), if the other members are enough to read the group. Those then
  // know every change: a change of a stripe affects M+1 shards, and so one of any K.
  [[nodiscard]] std::vector<OsdId> sources(GroupId group, OsdId without = {}) const;
  // A caller that leaves out a suspect peer must ping it, or the peer may stay suspect for ever.
  [[nodiscard]] bool isSuspect(OsdId peer) const { return peers_.isSuspect(peer); }
  void ping(OsdId peer) { peers_.ping(peer, timeout_); }
  DiskQueues& disks() { return peers_.disks(); }

 private:
  Result<void> checkShard(Holder member, GroupId group) const;
  Task<Result<InMessage>> call(OsdId to, GroupId group, OutMessage message);
  // Like call(), but turns the member's kCorrupt and kIo into kUnavailable, so that callers do not
  // mistake damage on the member for damage on this OSD.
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
