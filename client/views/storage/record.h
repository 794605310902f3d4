// The framing of records in a log. FORMAT.md describes the bytes.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

namespace cairn::client::views::storage {

inline constexpr size_t kRecordHeadBytes = 32;
inline constexpr size_t kMaxRecordBodyBytes = 16u << 20;

// The engine defines the meaning of all three fields.
struct Record {
  uint32_t kind = 0;
  uint64_t tag = 0;
  std::string_view body;
};

void putRecord(std::string& to, const Record& record);

struct Scanned {
  size_t bytes = 0;  // consumed; the remaining bytes are the start of an incomplete record
  size_t damaged = 0;
};

// Calls `take` with each whole record and its offset in `bytes`. Skips zeros and damaged records.
// A record for which `take` returns false counts as damaged.
Scanned scanRecords(std::string_view bytes, const std::function<bool(size_t, const Record&)>& take);

}  // namespace cairn::client::views::storage
