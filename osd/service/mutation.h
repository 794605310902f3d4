// One change of a placement group, as it travels from the primary to the other members.
#pragma once

#include <vector>

#include "common/base/buffer.h"
#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/schema/kj_fix.h"
// clang-format off
#include "common/schema/osd.capnp.h"
// clang-format on

namespace cairn::osd {

// A change of whole blocks of one chunk, or the removal of chunks. A group numbers its mutations
// consecutively. Some kinds need an explanation:
//  - kLose: turns holes into unreadable blocks. The primary sends kLose when a member lacks a block
//    and all other members have only damaged copies of that block. Afterwards a read of the block
//    fails on every member. Without kLose, the member with the hole would return zeros.
//  - kFill: a write into holes. kUnfill can roll that write back.
//  - kNone: changes no chunk. It only tells the member the group's *committed number*: each
//    mutation up to that number is durable on all in-sync members, or has failed on all of them.
struct Mutation {
  enum class Kind : uint8_t {
    kWrite,
    kZero,
    kAllocate,
    kClone,
    kRemove,
    kLose,
    kFill,
    kUnfill,
    kNone
  };
  Kind kind = Kind::kWrite;
  ChunkId chunk;                    // unset for kRemove and kNone
  uint32_t offset = 0, length = 0;  // multiples of kBlockSize
  Buffer data;                      // kWrite: `length` bytes, at most kMaxIoBytes
  std::vector<uint32_t> crcs;       // kWrite, kFill: one per block
  ChunkId source = {};              // kClone: each member clones from its own copy of this chunk
  uint32_t sourceOffset = 0;
  std::vector<ChunkId> removed = {};  // kRemove: ascending
  // kFill: the data, in slices of whole blocks that may point into the client's message.
  std::vector<Buffer> parts = {};

  // The count of consecutive numbers that the group assigns to this mutation.
  [[nodiscard]] uint64_t numbers() const { return kind == Kind::kRemove ? removed.size() : 1; }
  // True if the mutation may assign disk space to blocks that were holes. This includes kClone,
  // although the target shares that space with the source. It also includes kAllocate, although
  // kAllocate changes no readable byte.
  [[nodiscard]] bool takesRoom() const {
    return kind == Kind::kWrite || kind == Kind::kFill || kind == Kind::kAllocate ||
           kind == Kind::kClone || kind == Kind::kLose;
  }
};

void describe(schema::Replicate::Builder out, const Mutation& m);
// Returns kInvalid if a range is invalid, kCorrupt if the payload does not match its checksums, and
// kNotSupported if this release does not know the kind of mutation.
Result<Mutation> parseMutation(schema::Replicate::Reader in, const Buffer& payload);
// Requires: checkClone() has accepted `clone`.
Mutation cloneOf(schema::Clone::Reader clone);
// Returns the chunk ids in ascending order, without duplicates.
Result<std::vector<ChunkId>> chunksOf(schema::RemoveChunks::Reader remove);

}  // namespace cairn::osd
