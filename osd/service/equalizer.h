// Runs on the primary, and makes another member's copy of a chunk equal to ours (the primary's).
// The primary uses it:
//   - to bring a joining member up to date, or to rebuild a lost copy;
//   - to make all members equal when it has just become the primary;
//   - to roll back a failed mutation.
//
// Blocks are compared by hash, and those that differ are sent as ordinary mutations. A chunk is
// compared in stretches of 1 MiB. The stretch that is being compared is under a shared lock, so
// reads of that stretch continue and writes to it wait. A write to another stretch does not wait.
// The primary either replicates that write to the member, or adds the written blocks to the
// member's *backlog*. The backlog lists the blocks that recovery must still compare (backlog.h).
//
// If one of our own blocks is damaged, it is repaired first. If it cannot be repaired, lose()
// handles the block, and the call may fail with kCorrupt.
//
// One reactor thread. Errors besides kCorrupt: those of MemberCalls; kStaleEpoch when this OSD's
// term as primary (its primaryship) has ended.
#pragma once

#include <algorithm>

#include "osd/service/backlog.h"
#include "osd/service/chunk_table.h"
#include "osd/service/healer.h"
#include "osd/service/member_calls.h"
#include "osd/service/throttle.h"
#include "osd/store.h"

namespace cairn::osd {

class Equalizer {
 public:
  // The references must outlive this object.
  Equalizer(Env& env, Store& store, ChunkTable& chunks, MapState& map, MemberCalls& members,
            Healer& healer)
      : env_(env), store_(store), chunks_(chunks), map_(map), members_(members), healer_(healer) {}

  // Makes the whole chunk equal. If we lack the chunk, removes it on the member. If `throttle` is
  // not null, waits for a Throttle::Turn before each stretch. Returns the bytes sent.
  Task<Result<uint64_t>> chunk(GroupRef group, ChunkId chunk, OsdId member, Throttle* throttle);
  // Like chunk(), but compares only `blocks` and the chunk's version. Requires: all other blocks
  // are already equal.
  Task<Result<uint64_t>> blocks(GroupRef group, ChunkId chunk, OsdId member, BlockSet blocks,
                                Throttle* throttle);
  // Like chunk(), but compares only `range`. Requires: the caller has locked `range` exclusively.
  Task<Result<uint64_t>> range(GroupRef group, ChunkId chunk, OsdId member, BlockRange range);

  // Copies the chunk from the member to our store if the member's version is later than ours. A
  // group numbers its mutations. Our version is the number of the chunk's last mutation in our
  // store. A removal of the chunk also counts as a mutation. A later version on the member means
  // that our store has lost acknowledged changes: the store was reverted to an older state, or a
  // disk dropped writes. Returns the bytes replaced.
  Task<Result<uint64_t>> takeNewer(GroupRef group, ChunkId chunk, OsdId member, Throttle& throttle);
  // True if the member's version is later than ours, as takeNewer() defines it.
  Task<Result<bool>> isNewer(GroupRef group, ChunkId chunk, OsdId member);
  // Restores a chunk that is missing or incomplete in our store. Copies the chunk from the first
  // OSD in `members` that has the chunk. Returns whether we have the chunk afterwards.
  Task<Result<bool>> recall(GroupRef group, ChunkId chunk, std::vector<OsdId> members,
                            Throttle& throttle);

  struct Progress {
    uint64_t sent = 0;          // bytes sent to the member
    bool changed = false;       // true if we sent a mutation; each one carries our chunk version
    uint32_t theirEnd = 0;      // end of the member's last stored block, in bytes
    ChunkVersion theirVersion;  // the member's version before the call; 0 if it lacked the chunk
    uint64_t fetched = 0;       // bytes that were read from other OSDs to decode the data
    bool firstStored = false;   // true if a shard that was read has data in row 0

    Progress& operator+=(const Progress& more) {
      sent += more.sent;
      fetched += more.fetched;
      changed |= more.changed;
      firstStored |= more.firstStored;
      theirEnd = std::max(theirEnd, more.theirEnd);
      theirVersion = std::max(theirVersion, more.theirVersion);
      return *this;
    }
  };
  // Makes `range` of the member's chunk equal to the data in `ours`. Requires: `range` is locked.
  Task<Result<Progress>> level(const GroupRef& group, ChunkId chunk, Holder member,
                               BlockRange range, const ReadData& ours, ChunkVersion version);
  // Marks a locked block as lost on `member`: stores an unreadable block there, so that reads fail
  // instead of returning zeros. Call lose() if no in-sync member has a valid copy of the block.
  // `why` is the error from reading the block. In three cases, checked in this order, the call
  // leaves the member's block unchanged:
  //   - The member's block is already unreadable. The call succeeds.
  //   - The member has every acknowledged write (it is in PlacementGroup::complete). The call
  //     succeeds.
  //   - The member's block holds nonzero data. That data may be stale, but it may also be the last
  //     valid copy. The call fails with `why`.
  Task<Result<Progress>> lose(const GroupRef& group, ChunkId chunk, Holder member, uint32_t block,
                              ChunkVersion version, Error why);
  // Sets the version of the member's chunk to `version`, without changing data. Pass `hole` = true
  // if block 0 of the chunk is a hole, and `exists` = true if the member has the chunk. Requires:
  // block 0 is locked.
  Task<Result<void>> touch(const GroupRef& group, ChunkId chunk, Holder member, bool hole,
                           bool exists, ChunkVersion version);
  // Sends one mutation. Requires: the blocks that the mutation changes are locked. Returns the
  // bytes sent.
  Task<Result<uint64_t>> send(const GroupRef& group, Holder member, Mutation mutation,
                              ChunkVersion version);
  // The bytes that send() has delivered to joiners.
  [[nodiscard]] uint64_t recoveredBytes() const { return recoveredBytes_; }

 private:
  Task<Throttle::Turn> turn(GroupRef group, OsdId member, Throttle& throttle, uint64_t blocks);
  struct Compared {
    Progress progress;
    bool told = false;  // true if the member has our version of the chunk, or a later one
  };
  // Locks one stretch and makes the member's copy of it equal to ours. Returns nullopt if we lack
  // the chunk.
  Task<Result<std::optional<Compared>>> stretch(GroupRef group, ChunkId chunk, OsdId member,
                                                BlockRange blocks);
  Task<Result<Progress>> differences(const GroupRef& group, ChunkId chunk, Holder member,
                                     BlockRange range, const MemberDigest& theirs,
                                     const ReadData& ours, ChunkVersion version);
  Task<Result<Progress>> compare(const GroupRef& group, ChunkId chunk, OsdId member,
                                 BlockRange range);
  Task<Result<Progress>> compareDamaged(const GroupRef& group, ChunkId chunk, OsdId member,
                                        BlockRange range);
  Task<Result<uint64_t>> takeStretch(const GroupRef& group, ChunkId chunk, OsdId member,
                                     uint32_t offset);
  Task<Result<void>> takeVersion(const GroupRef& group, ChunkId chunk, ChunkVersion version);
  Task<Result<uint64_t>> removeThere(GroupRef group, const ChunkTable::Ref& chunk, OsdId member);
  Task<Result<void>> passVersion(GroupRef group, const ChunkTable::Ref& chunk, OsdId member);
  Result<void> still(const GroupRef& group) const;

  Env& env_;
  Store& store_;
  ChunkTable& chunks_;
  MapState& map_;
  MemberCalls& members_;
  Healer& healer_;
  uint64_t recoveredBytes_ = 0;
};

// The byte offset at which the chunk's last stored block ends.
Result<uint32_t> endOf(Store& store, ChunkId chunk);
// True if the store has the chunk, and the chunk has a version. While a missing chunk is being
// restored from another member, it has no version. It gets its version when the copy is complete.
Result<bool> isWhole(Store& store, ChunkId chunk);
// Makes block 0 a hole. Unlike Store::zero(), creates the chunk if it is missing. That takes a
// block from the store's reserve for a moment. Requires: block 0 is locked exclusively.
Task<Result<void>> zeroFirstBlock(Env& env, Store& store, ChunkId chunk, Stamp stamp);
// Hashes each block of a read result that covers `blocks` blocks.
std::vector<BlockHash> hashesOf(const ReadData& data, uint32_t blocks);

}  // namespace cairn::osd
