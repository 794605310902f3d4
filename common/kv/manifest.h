// Reads a LevelDB MANIFEST: a log (LevelDB doc/log_format.md) of changes to the set of tables.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string_view>

namespace cairn {

struct Manifest {
  std::set<uint64_t> tables;      // file numbers
  std::set<uint64_t> everListed;  // `tables`, and the tables that later changes have deleted
  uint64_t log = 0;               // number of the oldest write-ahead log still needed; 0: none yet
};

// Returns nullopt if the MANIFEST is damaged or empty. A partly written record at the end does not
// count as damage. Like LevelDB, this function ignores such a record.
std::optional<Manifest> readManifest(std::string_view bytes);

}  // namespace cairn
