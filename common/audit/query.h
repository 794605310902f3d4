// The conditions of a search in the audit trail. makeFilter() builds the Bloom filter of a block of
// records (block.h); a search uses it to skip blocks that cannot match. Any thread.
#pragma once

#include <span>

#include "common/audit/record.h"

namespace cairn::audit {

// A field that keeps its default value matches every record.
struct Query {
  // An fnmatch(3) pattern, in which "*" also matches slashes. It must match the record's path, the
  // record's new path, or an ancestor directory of one of these two.
  std::string path = {};
  uint32_t uid = kUnknownId;  // matches Record::uid or Record::loginUid
  std::string host = {};      // matches Record::host or Record::address
  std::vector<std::string> ops = {};
  uint64_t ino = 0;
  int64_t sinceUs = INT64_MIN, untilUs = INT64_MAX;

  [[nodiscard]] bool matches(const Record& record) const;
  // Returns false only if a block's `filter` proves that no record of the block matches.
  [[nodiscard]] bool mayMatch(std::string_view filter) const;
  [[nodiscard]] bool overlaps(int64_t oldestUs, int64_t newestUs) const {
    return newestUs >= sinceUs && oldestUs <= untilUs;
  }
};

std::string makeFilter(std::span<const Record> records);

}  // namespace cairn::audit
