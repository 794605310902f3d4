// CRC32C (Castagnoli, RFC 3720 appendix B.4), computed by ISA-L. The CRC of the empty string is 0.
// The CRC of "123456789" is 0xE3069283.
#pragma once

#include <cstdint>
#include <vector>

#include "common/base/buffer.h"

namespace cairn {

uint32_t crc32c(Bytes bytes);
// Given `crc` = crc32c(a), returns the CRC of the bytes `a` followed by the bytes `b`.
uint32_t crc32cExtend(uint32_t crc, Bytes b);
// The CRC of one 4 KiB block of zeros.
uint32_t crc32cZeroBlock();

// `bytes` lies at `offset` in a chunk. Returns one CRC for each 4 KiB block of the chunk that
// `bytes` touches. If `bytes` covers only a part of a block, the CRC covers only that part. For
// example, 200 bytes at offset 4000 give two CRCs: of the first 96 bytes, and of the other 104.
// Messages carry checksums in this form (osd.capnp).
std::vector<uint32_t> blockCrcs(uint64_t offset, Bytes bytes);
// True if `crcs` (little-endian, as on the wire) equal blockCrcs(offset, bytes).
bool blockCrcsMatch(uint64_t offset, Bytes bytes, Bytes crcs);
// Returns `crcs` as the bytes that are sent on the wire.
Bytes crcBytes(const std::vector<uint32_t>& crcs);

}  // namespace cairn
