// Repairs the primary's damaged blocks: fetches them from another OSD and rewrites them.
#pragma once

#include <functional>
#include <optional>

#include "osd/service/block_range.h"
#include "osd/service/group_table.h"
#include "osd/service/member_calls.h"
#include "osd/service/salvager.h"
#include "osd/service/whole_blocks.h"
#include "osd/store.h"

namespace cairn::osd {

// Calls `read` for each block of the range, and joins the results. After damage, each block may
// have to come from a different OSD.
// Errors: those of `read`, which must outlive the call.
Task<Result<ReadData>> readByBlock(Env& env, const BlockReader& read, BlockRange range);

class Healer {
 public:
  // The references must outlive the Healer. `onStoreError` is called when the store stops accepting
  // mutations. `onLost` is called for a block if no member has a valid copy of that block.
  using OnLost = std::function<void(GroupId, ChunkId, BlockRange)>;
  Healer(Env& env, Store& store, const GroupTable& groups, MemberCalls& members, Salvager& salvager,
         Probe& probe, std::function<void(const Error&)> onStoreError, OnLost onLost)
      : env_(env),
        store_(store),
        groups_(groups),
        members_(members),
        salvager_(salvager),
        probe_(probe),
        onStoreError_(std::move(onStoreError)),
        onLost_(std::move(onLost)) {}

  // Requires: the range is locked exclusively. Durable when it completes; returns the number of
  // blocks written. Errors:
  //  - kCorrupt: no member has a valid copy of some block. The other blocks are repaired.
  //  - kBusyTryLater: a member did not reply. That member will eventually reply or leave the group.
  //  - kUnavailable: the store has failed, and another OSD must take over.
  //  - kNoSpace: a damaged block is shared or compressed, and the store has no space for a copy.
  Task<Result<uint64_t>> heal(GroupRef group, ChunkId chunk, BlockRange range);
  // Like heal(), but returns the range's data, even if the store has no space for the repair.
  Task<Result<ReadData>> read(GroupRef group, ChunkId chunk, BlockRange range);
  // Reads the range from another in-sync member, and repairs nothing. This OSD uses the call if its
  // own data is in a bucket, and that bucket is failing. Requires: the range is locked.
  Task<std::optional<ReadData>> readElsewhere(GroupRef group, ChunkId chunk, BlockRange range);
  // Replaces this OSD's copy of the block, damaged or not, with the copy on `member`. Requires: the
  // block is locked exclusively. Durable when it completes. Errors: kCorrupt or kIo if `member`
  // cannot read its copy.
  Task<Result<void>> take(GroupRef group, ChunkId chunk, uint32_t block, OsdId member);

 private:
  bool matchesOwnChecksums(ChunkId chunk, BlockRange range, const ReadData& copy);
  Task<Result<ReadData>> readBlock(const GroupRef& group, ChunkId chunk, uint32_t offset);
  Task<Result<ReadData>> goodCopy(const GroupRef& group, ChunkId chunk, uint32_t block);
  Task<Result<void>> repair(const GroupRef& group, ChunkId chunk, uint32_t block, ReadData good);
  Task<Result<ReadData>> fetch(const GroupRef& group, ChunkId chunk, uint32_t block, OsdId member);
  Task<Result<void>> put(const GroupRef& group, ChunkId chunk, uint32_t block, ReadData good);

  Env& env_;
  Store& store_;
  const GroupTable& groups_;
  MemberCalls& members_;
  Salvager& salvager_;
  Probe& probe_;
  std::function<void(const Error&)> onStoreError_;
  OnLost onLost_;
};

}  // namespace cairn::osd
