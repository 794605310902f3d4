// The bytes of a blob (blob.h); osd/FORMAT.md has the layout. Any thread may call these functions.
#pragma once

#include "common/base/buffer.h"
#include "common/cluster/compression.h"

namespace cairn::osd {

// Compresses 2 to 16 blocks into the start of `out`, which must be as large as `blocks`.
// Returns the size of the blob in blocks. Returns 0 if the blob would save less than an eighth.
uint32_t encodeBlob(Compression method, Bytes blocks, MutBytes out);

// Returns false if the blob is damaged, or if its contents do not have the size of `out`.
[[nodiscard]] bool decodeBlob(Bytes blob, MutBytes out);

}  // namespace cairn::osd
