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

// kInvalid if [offset, offset + length) is empty or does not lie within a chunk. With
// `wholeBlocks`, offset and length must also be multiples of kBlockSize.
Result<void> checkRange(uint64_t offset, uint64_t length, bool wholeBlocks);

// kInvalid if the payload's size differs from `length` or exceeds kMaxIoBytes. kCorrupt if `crcs`,
// one checksum per block, do not match the payload.
Result<void> checkPayload(uint32_t offset, uint32_t length, const Buffer& payload, Bytes crcs);

// The source range and the target range must consist of whole blocks, must lie within their chunks,
// and must not overlap. Otherwise returns kInvalid.
Result<void> checkClone(schema::Clone::Reader clone);

// Decodes the block checksums of a request. Requires: checkPayload() has accepted them.
std::vector<uint32_t> toCrcs(Bytes wire);

inline Bytes asBytes(capnp::Data::Reader data) {
  return {data.begin(), data.size()};
}

}  // namespace cairn::osd
