// The conditions of a search, and the Bloom filter by which a search skips a block. Any thread.
#pragma once

#include <span>

#include "common/audit/record.h"

namespace cairn::audit {

// A condition with its default value holds for every record.
struct Query {
  // A pattern of fnmatch(3) for the path, the new path, or a directory above one of them. "*" also
  // matches slashes.
  std::string path = {};
  uint32_t uid = kUnknownId;  // or the login uid
  std::string host = {};      // or the address
  std::vector<std::string> ops = {};
  uint64_t ino = 0;
  int64_t sinceUs = INT64_MIN, untilUs = INT64_MAX;

  [[nodiscard]] bool matches(const Record& record) const;
  // False: no record covered by the filter matches.
  [[nodiscard]] bool mayMatch(std::string_view filter) const;
  [[nodiscard]] bool overlaps(int64_t oldestUs, int64_t newestUs) const {
    return newestUs >= sinceUs && oldestUs <= untilUs;
  }
};

std::string makeFilter(std::span<const Record> records);

}  // namespace cairn::audit
