#include "osd/store/blob_codec.h"

#include <lz4.h>
#include <zstd.h>

#include <algorithm>
#include <memory>

#include "common/crc/crc32c.h"
#include "osd/store/blob.h"

namespace cairn::osd {

namespace {

constexpr int kZstdLevel = 3;

struct BlobHeader {
  uint32_t crc;  // of the rest of the blob, including the padding
  uint16_t payloadBytes;
  Compression method;
  uint8_t reserved;
};
static_assert(sizeof(BlobHeader) == 8 && (kBlobBlocks - 1) * kBlockSize <= UINT16_MAX);

uint32_t crcOfBlob(Bytes blob) {
  return crc32c(blob.subspan(sizeof(BlobHeader::crc)));
}

// Returns the size of the result, or 0 if it does not fit.
size_t compressInto(Compression method, Bytes in, MutBytes out) {
  switch (method) {
    case Compression::kNone:
      break;
    case Compression::kLz4:
      return static_cast<size_t>(LZ4_compress_default(
          reinterpret_cast<const char*>(in.data()), reinterpret_cast<char*>(out.data()),
          static_cast<int>(in.size()), static_cast<int>(out.size())));
    case Compression::kZstd: {
      thread_local const std::shared_ptr<ZSTD_CCtx> context(ZSTD_createCCtx(), ZSTD_freeCCtx);
      CAIRN_ASSERT(context != nullptr, "there is memory for zstd");
      const size_t size = ZSTD_compressCCtx(context.get(), out.data(), out.size(), in.data(),
                                            in.size(), kZstdLevel);
      return ZSTD_isError(size) ? 0 : size;
    }
  }
  return 0;
}

bool decompressInto(Compression method, Bytes in, MutBytes out) {
  switch (method) {
    case Compression::kNone:
      break;
    case Compression::kLz4:
      return LZ4_decompress_safe(reinterpret_cast<const char*>(in.data()),
                                 reinterpret_cast<char*>(out.data()), static_cast<int>(in.size()),
                                 static_cast<int>(out.size())) == static_cast<int>(out.size());
    case Compression::kZstd: {
      thread_local const std::shared_ptr<ZSTD_DCtx> context(ZSTD_createDCtx(), ZSTD_freeDCtx);
      CAIRN_ASSERT(context != nullptr, "there is memory for zstd");
      return ZSTD_decompressDCtx(context.get(), out.data(), out.size(), in.data(), in.size()) ==
             out.size();
    }
  }
  return false;
}

}  // namespace

uint32_t encodeBlob(Compression method, Bytes blocks, MutBytes out) {
  CAIRN_ASSERT(blocks.size() >= 2 * kBlockSize && blocks.size() <= kBlobBlocks * kBlockSize &&
                   out.size() >= blocks.size(),
               "a blob holds 2 to 16 blocks");
  const MutBytes room = out.first(roundDown(blocks.size() / 8 * 7, kBlockSize));
  const size_t payloadBytes = compressInto(method, blocks, room.subspan(sizeof(BlobHeader)));
  if (payloadBytes == 0) return 0;
  const size_t used = sizeof(BlobHeader) + payloadBytes;
  const MutBytes blob = out.first(roundUp(used, kBlockSize));
  std::memset(blob.data() + used, 0, blob.size() - used);
  BlobHeader header{0, static_cast<uint16_t>(payloadBytes), method, 0};
  std::memcpy(blob.data(), &header, sizeof header);
  header.crc = crcOfBlob(blob);
  std::memcpy(blob.data(), &header, sizeof header);
  return static_cast<uint32_t>(blob.size() / kBlockSize);
}

bool decodeBlob(Bytes blob, MutBytes out) {
  BlobHeader header;
  if (blob.size() < sizeof header) return false;
  std::memcpy(&header, blob.data(), sizeof header);
  const Bytes rest = blob.subspan(sizeof header);
  return header.crc == crcOfBlob(blob) && header.payloadBytes <= rest.size() &&
         decompressInto(header.method, rest.first(header.payloadBytes), out);
}

}  // namespace cairn::osd
