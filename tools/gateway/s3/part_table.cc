#include "tools/gateway/s3/part_table.h"

#include "common/base/codec.h"
#include "common/base/text.h"
#include "common/base/units.h"
#include "tools/gateway/s3/digest.h"
#include "tools/gateway/s3/xml_body.h"

namespace cairn::s3 {

namespace {
constexpr uint8_t kPartTableVersion = 1;
// A backup of a mount copies the table, and ext4 has only 4 KiB for all attributes of a file.
constexpr size_t kMaxTableWithChecksumsBytes = 3 * kKiB;
}  // namespace

void PartTable::add(uint64_t sizeBytes, const std::optional<HttpField>& checksum) {
  if (ends_.empty() && checksum) checksumName_ = checksum->name;
  if (checksum && checksum->name == checksumName_) {
    checksums_ += fromBase64(checksum->value).value_or("");
  } else {
    checksumName_.clear();
    checksums_.clear();
  }
  ends_.push_back((ends_.empty() ? 0 : ends_.back()) + sizeBytes);
}

ByteRange PartTable::range(uint64_t number) const {
  const uint64_t offset = number == 1 ? 0 : ends_[number - 2];
  return {offset, ends_[number - 1] - offset};
}

std::optional<HttpField> PartTable::checksum(uint64_t number) const {
  if (checksumName_.empty()) return std::nullopt;
  const size_t width = checksums_.size() / count();
  return HttpField{checksumName_, toBase64(checksums_.substr((number - 1) * width, width))};
}

std::string PartTable::encode(std::string_view etag) const {
  codec::Encoder out;
  out.u8(kPartTableVersion).bytes(etag).varint(count());
  for (uint64_t first = 1, next = 1; first <= count(); first = next) {
    while (next <= count() && range(next).length == range(first).length) ++next;
    out.varint(next - first).varint(range(first).length);
  }
  std::string stored = out.take();
  const std::string sums = codec::Encoder().bytes(checksumName_).bytes(checksums_).take();
  if (!checksumName_.empty() && stored.size() + sums.size() <= kMaxTableWithChecksumsBytes)
    stored += sums;
  return stored.size() <= kMaxXattrBytes ? stored : "";
}

PartTable PartTable::decode(std::string_view stored, std::string_view etag, uint64_t sizeBytes) {
  codec::Decoder in(stored);
  if (in.u8() != kPartTableVersion || in.bytes() != etag) return {};
  const uint64_t parts = in.varint();
  if (parts > kMaxParts) return {};
  PartTable table;
  uint64_t end = 0;
  while (table.count() < parts) {
    const uint64_t repeats = in.varint(), length = in.varint();
    if (repeats == 0 || repeats > parts - table.count() || length > (sizeBytes - end) / repeats)
      return {};
    for (uint64_t i = 0; i < repeats; ++i) table.ends_.push_back(end += length);
  }
  if (!in.done()) {
    table.checksumName_ = in.bytes();
    table.checksums_ = in.bytes();
    const auto kind = Digest::ofHeader(table.checksumName_);
    if (!kind || table.checksums_.size() != parts * Digest::of(*kind, "").size()) return {};
  }
  if (!in.done() || end != sizeBytes) return {};
  return table;
}

}  // namespace cairn::s3
