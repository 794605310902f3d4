// Encodes and decodes blobs (blob.h); osd/FORMAT.md has the layout. Any thread may call these
// functions.
#pragma once

#include "common/base/buffer.h"
#include "common/cluster/compression.h"

namespace cairn::osd {

// Compresses the input `blocks` (2 to 16 blocks) into the start of `out`. `out` must be at least as
// large as the input. Returns the size of the blob in blocks. Returns 0 if compression would save
// less than an eighth of the input's size.
uint32_t encodeBlob(Compression method, Bytes blocks, MutBytes out);

// Returns false if the blob is damaged, or if its decompressed size differs from the size of `out`.
[[nodiscard]] bool decodeBlob(Bytes blob, MutBytes out);

}  // namespace cairn::osd
