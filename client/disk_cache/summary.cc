#include "client/disk_cache/summary.h"

#include <xxhash.h>

#include <algorithm>

#include "common/base/codec.h"

namespace cairn::client::disk_cache {

namespace {

constexpr uint64_t kMagic = 0x3143446e72696143;  // "CairnDC1"
constexpr size_t kHeaderBytes = 24;
constexpr size_t kMaxEntryBytesPerBlock = 16 + 2 + 2 + 8;
static_assert(kHeaderBytes + kSegmentBytes / kBlockSize * kMaxEntryBytesPerBlock <= kSummaryBytes);

codec::Decoder decoderOf(Bytes bytes) {
  return codec::Decoder({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
}

uint64_t hashOf(Bytes bytes) {
  return XXH3_64bits(bytes.data(), bytes.size());
}

}  // namespace

Key keyOf(std::string_view identity) {
  const XXH128_hash_t hash = XXH3_128bits(identity.data(), identity.size());
  return {hash.high64, hash.low64};
}

std::vector<uint64_t> checksumsOf(Bytes data) {
  std::vector<uint64_t> checksums;
  for (size_t at = 0; at < data.size(); at += kUnitBytes)
    checksums.push_back(hashOf(data.subspan(at, std::min(kUnitBytes, data.size() - at))));
  return checksums;
}

std::string encodeSummary(const Summary& summary) {
  codec::Encoder out;
  for (const auto& [key, entry] : summary) {
    out.fixed64(key.high).fixed64(key.low);
    out.varint(entry.offset / kBlockSize).varint(entry.length / kBlockSize);
    for (const uint64_t checksum : entry.checksums) out.fixed64(checksum);
  }
  const std::string body = out.take();
  codec::Encoder header;
  header.fixed64(kMagic).fixed64(body.size()).fixed64(XXH3_64bits(body.data(), body.size()));
  return header.take() + body;
}

size_t summaryLength(Bytes firstBlock) {
  codec::Decoder in = decoderOf(firstBlock);
  const uint64_t magic = in.fixed64(), body = in.fixed64();
  return magic == kMagic && body <= kSummaryBytes - kHeaderBytes ? kHeaderBytes + body : 0;
}

Summary decodeSummary(Bytes stored, uint32_t segment) {
  const size_t size = summaryLength(stored);
  if (size == 0 || size > stored.size()) return {};
  const Bytes body = stored.subspan(kHeaderBytes, size - kHeaderBytes);
  if (decoderOf(stored.subspan(kHeaderBytes - 8)).fixed64() != hashOf(body)) return {};
  Summary summary;
  uint64_t end = kSummaryBytes;
  for (codec::Decoder in = decoderOf(body); !in.done();) {
    const Key key{in.fixed64(), in.fixed64()};
    const uint64_t offset = uint64_t{in.varint32()} * kBlockSize;
    const uint64_t length = uint64_t{in.varint32()} * kBlockSize;
    if (offset < end || length == 0 || offset + length > kSegmentBytes) return {};
    end = offset + length;
    Entry entry{segment, static_cast<uint32_t>(offset), static_cast<uint32_t>(length), {}};
    for (uint64_t at = 0; at < length; at += kUnitBytes) entry.checksums.push_back(in.fixed64());
    if (in.failed()) return {};
    summary.emplace_back(key, std::move(entry));
  }
  return summary;
}

}  // namespace cairn::client::disk_cache
