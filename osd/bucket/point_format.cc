#include "osd/bucket/point_format.h"

#include <algorithm>
#include <cinttypes>
#include <cstdio>

#include "osd/store/metadata.h"

namespace cairn::osd {

namespace {

constexpr uint32_t kPointVersion = 1;

std::string_view pointChars(Bytes bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

std::string sixteenDigits(uint64_t number) {
  char text[17];
  std::snprintf(text, sizeof text, "%016" PRIx64, number);
  return text;
}

}  // namespace

std::string PointId::name() const {
  return kHeadPrefix + sixteenDigits(number) + "-" + sixteenDigits(owner);
}

std::optional<PointId> PointId::parse(const std::string& name) {
  PointId id;
  std::sscanf(name.c_str(), "point-%16" SCNx64 "-%16" SCNx64, &id.number, &id.owner);
  return id.name() == name ? std::optional(id) : std::nullopt;
}

std::string PointPart::name() const {
  return kPartPrefix + sixteenDigits(tag);
}

Result<PointClaim> PointClaim::load(Kv& kv) {
  auto stored = kv.get(kKey);
  if (!stored && stored.error().code == Errc::kNotFound) return PointClaim();
  TRY(stored);
  Decoder in(unsealValue(kKey, *stored).value_or(""));
  const PointClaim claim{{in.get<uint64_t>(), in.get<uint64_t>()}, in.get<uint64_t>()};
  if (in.finished()) return claim;
  return fail(Errc::kCorrupt, "the record of recovery points is damaged in the store's metadata");
}

Result<void> PointClaim::store(Kv& kv) const {
  Encoder out;
  for (const uint64_t value : {last.number, last.owner, base}) out.put(value);
  sealValue(kKey, out.out());
  KvBatch batch;
  batch.put(kKey, out.out());
  return kv.write(batch);
}

Result<uint64_t> LastWholePoint::load(Kv& kv) {
  auto stored = kv.get(kKey);
  if (!stored && stored.error().code == Errc::kNotFound) return 0;
  TRY(stored);
  Decoder in(unsealValue(kKey, *stored).value_or(""));
  const auto number = in.get<uint64_t>();
  return in.finished() ? number : 0;  // the next point replaces a damaged record
}

Result<void> LastWholePoint::store(Kv& kv, uint64_t number) {
  Encoder out;
  out.put(number);
  sealValue(kKey, out.out());
  KvBatch batch;
  batch.put(kKey, out.out());
  return kv.write(batch);
}

void appendPointRecord(Encoder& part, std::string_view key, std::string_view value) {
  for (const std::string_view text : {key, value}) {
    part.put(static_cast<uint32_t>(text.size()));
    part.out() += text;
  }
}

bool decodePointRecords(std::string_view part, KvBatch& into) {
  for (Decoder in(part); !in.finished();) {
    const Bytes key = in.take(in.get<uint32_t>());
    const Bytes value = in.take(in.get<uint32_t>());
    if (!in.ok()) return false;
    into.put(pointChars(key), pointChars(value));
  }
  return true;
}

PointCodec::PointCodec(const std::optional<Secret>& secret) {
  if (!secret) return;
  digestKey_ = hmac(*secret, "cairn point digest");
  cipherKey_ = hmac(*secret, "cairn point cipher");
}

PointDigest PointCodec::digest(std::string_view plain) const {
  return hmac(digestKey_, plain);
}

// The key depends on the digest, as in SIV (RFC 5297). So different texts share no key stream.
std::string PointCodec::crypt(const PointDigest& digest, std::string_view text) const {
  std::string out(text);
  if (cipherKey_) StreamCipher(hmac(*cipherKey_, pointChars(digest))).apply(0, out, out.data());
  return out;
}

std::string PointCodec::seal(std::string_view plain) const {
  const PointDigest sum = digest(plain);
  return std::string(pointChars(sum)) + crypt(sum, plain);
}

std::optional<std::string> PointCodec::unseal(std::string_view sealed) const {
  PointDigest sum;
  if (sealed.size() < sum.size()) return std::nullopt;
  std::memcpy(sum.data(), sealed.data(), sum.size());
  std::string plain = crypt(sum, sealed.substr(sum.size()));
  if (digest(plain) != sum) return std::nullopt;
  return plain;
}

std::string PointCodec::encodeHead(const Superblock& superblock, const PointHead& head) const {
  std::array<uint8_t, kBlockSize> block;
  encodeSuperblock(superblock, block);
  Encoder out;
  out.put(kPointVersion);
  out.put(static_cast<uint64_t>(head.takenNs));
  for (const PointPart& part : head.parts) {
    out.put(part.tag);
    out.put(part.bytes);
    out.putBytes(part.digest.data(), part.digest.size());
  }
  return std::string(pointChars(block)) + seal(out.out());
}

Result<PointHead> PointCodec::decodeHead(std::string_view object) const {
  const auto plain = unseal(object.substr(std::min<size_t>(kBlockSize, object.size())));
  if (!plain) return fail(Errc::kCorrupt);
  Decoder in(*plain);
  if (in.get<uint32_t>() != kPointVersion) return fail(Errc::kVersion);
  PointHead head{static_cast<WallNs>(in.get<uint64_t>())};
  while (!in.finished()) {
    PointPart part{in.get<uint64_t>(), in.get<uint64_t>()};
    std::ranges::copy(in.take(part.digest.size()), part.digest.begin());
    if (!in.ok()) return fail(Errc::kCorrupt);
    head.parts.push_back(part);
  }
  return head;
}

}  // namespace cairn::osd
