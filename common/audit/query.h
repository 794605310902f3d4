// The conditions of a search in the audit trail. makeFilter() builds the Bloom filter of a block of
// records (block.h). A search uses these filters to skip blocks that cannot hold a matching record.
// Any thread.
#pragma once

#include <span>

#include "common/audit/record.h"

namespace cairn::audit {

// A field that keeps its default value matches every record.
struct Query {
  // An fnmatch(3) pattern, in which "*" also matches slashes. The pattern must match Record::path,
  // Record::newPath, or a directory above either path. For example, "/a" matches the path "/a/b/c".
  std::string path = {};
  uint32_t uid = kUnknownId;  // matches Record::uid or Record::loginUid
  std::string host = {};      // matches Record::host or Record::address
  std::vector<std::string> ops = {};
  uint64_t ino = 0;
  int64_t sinceUs = INT64_MIN, untilUs = INT64_MAX;

  [[nodiscard]] bool matches(const Record& record) const;
  // `filter` is the Bloom filter of a block. False means that no record of the block matches. True
  // means that the block's records must be checked with matches().
  [[nodiscard]] bool mayMatch(std::string_view filter) const;
  [[nodiscard]] bool overlaps(int64_t oldestUs, int64_t newestUs) const {
    return newestUs >= sinceUs && oldestUs <= untilUs;
  }
};

std::string makeFilter(std::span<const Record> records);

}  // namespace cairn::audit
