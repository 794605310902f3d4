// The conditions of a search, and the Bloom filter that lets a search skip blocks. Any thread.
#pragma once

#include <span>

#include "common/audit/record.h"

namespace cairn::audit {

// A field that keeps its default value matches every record.
struct Query {
  // An fnmatch(3) pattern. It must match the record's path, its new path, or a directory above
  // either. "*" also matches slashes.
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
