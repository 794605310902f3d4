#include "common/kv/manifest.h"

#include <algorithm>
#include <string>

#include "common/kv/log_tail.h"

namespace cairn {
namespace {

// Fields of a change (LevelDB db/version_edit.cc).
enum Tag : uint64_t {
  kComparator = 1,
  kLogNumber = 2,
  kNextFile = 3,
  kLastSequence = 4,
  kCompactPointer = 5,
  kDeletedFile = 6,
  kNewFile = 7,
  kPreviousLog = 9,
};

class Change {
 public:
  explicit Change(std::string_view bytes) : left_(bytes) {}
  [[nodiscard]] bool more() const { return !failed_ && !left_.empty(); }
  [[nodiscard]] bool failed() const { return failed_; }
  void fail() { failed_ = true; }

  uint64_t varint() {
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 64 && !left_.empty(); shift += 7) {
      const auto byte = static_cast<uint8_t>(left_.front());
      left_.remove_prefix(1);
      value |= uint64_t{byte & 0x7fu} << shift;
      if (byte < 0x80) return value;
    }
    failed_ = true;
    return 0;
  }
  void skipText() {
    const uint64_t length = varint();
    if (length > left_.size()) failed_ = true;
    left_.remove_prefix(std::min<uint64_t>(length, left_.size()));
  }

 private:
  std::string_view left_;
  bool failed_ = false;
};

bool applyChange(std::string_view record, Manifest& manifest) {
  Change change(record);
  while (change.more()) {
    switch (change.varint()) {
      case kComparator:
        change.skipText();
        break;
      case kLogNumber:
        manifest.log = change.varint();
        break;
      case kNextFile:
      case kLastSequence:
      case kPreviousLog:  // always 0 since LevelDB 1.2
        change.varint();
        break;
      case kCompactPointer:
        change.varint();
        change.skipText();
        break;
      case kDeletedFile:
        change.varint();
        manifest.tables.erase(change.varint());
        break;
      case kNewFile:
        change.varint();
        manifest.everListed.insert(*manifest.tables.insert(change.varint()).first);
        change.varint();
        change.skipText();
        change.skipText();
        break;
      default:
        change.fail();
    }
  }
  return !change.failed();
}

}  // namespace

std::optional<Manifest> readManifest(std::string_view bytes) {
  if (auto cut = tornLogTail(bytes)) bytes = bytes.substr(0, *cut);
  Manifest manifest;
  bool any = false;
  std::string record;
  size_t pos = 0;
  while (auto part = nextLogPart(bytes, pos)) {
    if (!part->whole) return std::nullopt;
    pos = part->end;
    if (part->type == LogPart::kFull || part->type == LogPart::kFirst) record.clear();
    record += part->payload;
    if (part->type != LogPart::kFull && part->type != LogPart::kLast) continue;
    if (!applyChange(record, manifest)) return std::nullopt;
    any = true;
  }
  if (!any) return std::nullopt;
  return manifest;
}

}  // namespace cairn
