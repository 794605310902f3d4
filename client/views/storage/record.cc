#include "client/views/storage/record.h"

#include "client/views/storage/coding.h"
#include "common/base/assert.h"

namespace cairn::client::views::storage {

namespace {

constexpr uint32_t kRecordMagic = 0x73545643;  // "CVTs"

struct RecordHead {
  uint32_t magic, kind, length, bodyCrc;
  uint64_t tag;
  uint32_t reserved, headCrc;

  [[nodiscard]] uint32_t checksum() const {
    return crc32c({reinterpret_cast<const uint8_t*>(this), offsetof(RecordHead, headCrc)});
  }
};
static_assert(sizeof(RecordHead) == kRecordHeadBytes);

bool onlyZeros(std::string_view bytes) {
  return bytes.front() == 0 && bytes.starts_with(bytes.substr(1));
}

}  // namespace

void putRecord(std::string& to, const Record& record) {
  CAIRN_ASSERT(record.body.size() <= kMaxRecordBodyBytes, "the record is too large");
  RecordHead head{.magic = kRecordMagic,
                  .kind = record.kind,
                  .length = static_cast<uint32_t>(record.body.size()),
                  .bodyCrc = crc32c(bytesOf(record.body)),
                  .tag = record.tag,
                  .reserved = 0,
                  .headCrc = 0};
  head.headCrc = head.checksum();
  putFixed(to, head);
  to.append(record.body);
}

Scanned scanRecords(std::string_view bytes,
                    const std::function<bool(size_t, const Record&)>& take) {
  Scanned scanned;
  bool inDamage = false;
  while (bytes.size() - scanned.bytes >= kRecordHeadBytes) {
    const std::string_view rest = bytes.substr(scanned.bytes);
    if (rest.front() == kRecordFiller) {
      scanned.bytes += std::min(rest.find_first_not_of(kRecordFiller), rest.size());
      continue;
    }
    Decoder in(rest);
    const auto head = in.fixed<RecordHead>();
    if (head.magic != kRecordMagic || head.length > kMaxRecordBodyBytes ||
        head.headCrc != head.checksum()) {
      const auto skipped = rest.substr(0, rest.find(static_cast<char>(kRecordMagic & 0xff), 1));
      const bool padding = skipped.size() == rest.size() && onlyZeros(skipped);
      if (!padding && !std::exchange(inDamage, true)) ++scanned.damaged;
      scanned.bytes += skipped.size();
      continue;
    }
    const std::string_view body = in.take(head.length);
    if (!in.good()) break;
    inDamage = false;
    if (crc32c(bytesOf(body)) != head.bodyCrc || !take(scanned.bytes, {head.kind, head.tag, body}))
      ++scanned.damaged;
    scanned.bytes += kRecordHeadBytes + head.length;
  }
  return scanned;
}

}  // namespace cairn::client::views::storage
