// Turns a write of any byte range into a write of whole blocks. If the range covers only a part of
// its first or last block, that block is read and verified, merged with the new bytes, and given a
// new checksum. The other blocks keep the client's bytes and checksums, so the same checksum
// protects such a block all the way from the client to the disk.
//
// The caller holds the exclusive lock of all blocks touched.
#pragma once

#include <functional>
#include <vector>

#include "common/base/env.h"
#include "osd/store.h"

namespace cairn::osd {

struct WholeBlocks {
  uint32_t offset = 0;  // a multiple of kBlockSize, as is data.size()
  Buffer data;
  std::vector<uint32_t> crcs;  // one per block
};

// Reads one block of the chunk, at an offset.
using BlockReader = std::function<Task<Result<ReadData>>(uint32_t offset)>;

// `payload` is the data to write at `offset`, and must not be empty. `wireCrcs` are the payload's
// block checksums, encoded as in osd.capnp and already verified. A payload that consists of whole,
// aligned blocks is used without being copied. Errors: those of the callback `read`.
Task<Result<WholeBlocks>> completeBlocks(Env& env, const BlockReader& read, uint32_t offset,
                                         Buffer payload, Bytes wireCrcs);

// Prepares the zeroing of [offset, offset + length). If the range covers just a part of its first
// or last block, returns a write of that whole block, with zeros in the covered part. Only a block
// that is a hole gets no write; erasure-coded pools rely on that.
Task<Result<std::vector<WholeBlocks>>> zeroEdges(Env& env, const BlockReader& read, uint32_t offset,
                                                 uint32_t length);

}  // namespace cairn::osd
