// Validates requests before they are processed, because a peer may send anything.
#pragma once

#include <vector>

#include "common/base/buffer.h"
#include "common/base/result.h"
#include "common/base/units.h"
#include "common/schema/kj_fix.h"
// clang-format off
#include "common/schema/osd.capnp.h"
// clang-format on

namespace cairn::osd {

// kInvalid unless [offset, offset + length) is not empty and lies within a chunk. With
// `wholeBlocks`, offset and length must also be multiples of kBlockSize.
Result<void> checkRange(uint64_t offset, uint64_t length, bool wholeBlocks);

// kInvalid unless the payload has the length that the request names, at most kMaxIoBytes; kCorrupt
// unless `crcs` are its block checksums.
Result<void> checkPayload(uint32_t offset, uint32_t length, const Buffer& payload, Bytes crcs);

// kInvalid unless source and target are whole blocks within their chunks and do not overlap.
Result<void> checkClone(schema::Clone::Reader clone);

// Requires: checkPayload() has checked `wire`.
std::vector<uint32_t> toCrcs(Bytes wire);

inline Bytes asBytes(capnp::Data::Reader data) {
  return {data.begin(), data.size()};
}

}  // namespace cairn::osd
