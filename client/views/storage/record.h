// The framing of records in a log. FORMAT.md describes the bytes.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

namespace cairn::client::views::storage {

inline constexpr size_t kRecordHeadBytes = 32;
inline constexpr size_t kMaxRecordBodyBytes = 16u << 20;
inline constexpr char kRecordFiller = '.';  // any number of them may precede a record

// The meaning of all three fields is defined by the view's engine (time series or key-value, for
// example).
struct Record {
  uint32_t kind = 0;
  uint64_t tag = 0;
  std::string_view body;
};

void putRecord(std::string& to, const Record& record);

struct Scanned {
  size_t bytes = 0;    // bytes scanned; any further bytes are the start of an incomplete record
  size_t damaged = 0;  // damaged records; a stretch without a valid record head counts as one
};

// Calls `take` for each complete record, with the record's offset in `bytes`. Damaged records are
// skipped and counted. A record for which `take` returns false also counts as damaged. Fillers, and
// zero padding at the end of `bytes`, are skipped and do not count as damage.
Scanned scanRecords(std::string_view bytes, const std::function<bool(size_t, const Record&)>& take);

}  // namespace cairn::client::views::storage
