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
// The CRC of one block of zeros.
uint32_t crc32cZeroBlock();

// One CRC for each 4 KiB block that the chunk range [offset, offset + bytes.size()) touches. The
// CRC of a partial block covers only the given bytes. Messages carry checksums in this form
// (osd.capnp).
std::vector<uint32_t> blockCrcs(uint64_t offset, Bytes bytes);
// True if `crcs` (little-endian, as on the wire) equal blockCrcs(offset, bytes).
bool blockCrcsMatch(uint64_t offset, Bytes bytes, Bytes crcs);
// Returns `crcs` as the bytes that are sent on the wire.
Bytes crcBytes(const std::vector<uint32_t>& crcs);

}  // namespace cairn
