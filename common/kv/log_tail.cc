#include "common/kv/log_tail.h"

#include <algorithm>
#include <cstdint>
#include <cstring>

#include "common/crc/crc32c.h"

namespace cairn {

namespace {

constexpr size_t kLogBlock = 32 * 1024;
constexpr size_t kHeader = 7;

uint32_t masked(uint32_t crc) {
  return ((crc >> 15) | (crc << 17)) + 0xa282ead8u;
}

}  // namespace

std::optional<LogPart> nextLogPart(std::string_view log, size_t pos) {
  // A block's trailer is zeros by design.
  if (const size_t left = kLogBlock - pos % kLogBlock; left < kHeader) pos += left;
  if (pos + kHeader > log.size()) return std::nullopt;
  const size_t room = kLogBlock - pos % kLogBlock - kHeader;
  const auto* header = reinterpret_cast<const uint8_t*>(log.data() + pos);
  uint32_t crc;
  std::memcpy(&crc, header, sizeof crc);
  const size_t length = header[4] | header[5] << 8;
  LogPart part;
  part.begin = pos;
  part.end = pos + kHeader + std::min(length, room);
  if (part.end > log.size()) return std::nullopt;
  part.type = header[6];
  part.payload = log.substr(pos + kHeader, std::min(length, room));
  part.whole = length <= room && part.type >= LogPart::kFull && part.type <= LogPart::kLast &&
               masked(crc32c(Bytes(header + 6, 1 + length))) == crc;
  return part;
}

size_t trailingZeros(std::string_view bytes) {
  return bytes.size() - (bytes.find_last_not_of('\0') + 1);  // npos + 1 is 0
}

std::optional<size_t> tornLogTail(std::string_view log) {
  return tornLogTail(log, trailingZeros(log));
}

std::optional<size_t> tornLogTail(std::string_view log, size_t zeros) {
  const size_t zerosFrom = log.size() - std::min(zeros, log.size());
  if (zerosFrom == log.size()) return std::nullopt;

  size_t pos = 0;
  size_t logicalStart = 0;  // of the logical record that is being read
  while (auto part = nextLogPart(log, pos)) {
    if (!part->whole) {
      if (part->end > zerosFrom) return logicalStart;
      return std::nullopt;
    }
    if (part->type == LogPart::kFull || part->type == LogPart::kFirst) logicalStart = part->begin;
    pos = part->end;
    if (part->type == LogPart::kFull || part->type == LogPart::kLast) logicalStart = pos;
  }
  return std::nullopt;
}

}  // namespace cairn
