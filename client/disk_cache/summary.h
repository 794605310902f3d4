// The format of the cache file (README.md). The file consists of equal segments. Each segment
// begins with a *summary*, which lists the pieces of file data in that segment. Any thread.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/units.h"

namespace cairn::client::disk_cache {

inline constexpr uint64_t kSegmentBytes = 16 * kMiB;
// Large enough for the summary of a segment in which each piece has only one block.
inline constexpr uint64_t kSummaryBytes = 128 * kKiB;
// The data that one checksum covers.
inline constexpr uint64_t kUnitBytes = 32 * kKiB;

// A hash that names one piece of one version of a file.
struct Key {
  uint64_t high = 0, low = 0;
  bool operator==(const Key&) const = default;
};
Key keyOf(std::string_view identity);

// The location and the checksums of a cached piece.
struct Entry {
  uint32_t segment = 0;
  uint32_t offset = 0, length = 0;  // in bytes, within the segment; whole blocks
  std::vector<uint64_t> checksums;
};
// One checksum for each kUnitBytes of `data`. The last unit may be shorter.
std::vector<uint64_t> checksumsOf(Bytes data);

using Summary = std::vector<std::pair<Key, Entry>>;
std::string encodeSummary(const Summary& summary);
// The length of the summary that begins in `firstBlock`; 0 if the block has no valid header.
size_t summaryLength(Bytes firstBlock);
// Returns an empty summary if `stored` is damaged or has another format.
Summary decodeSummary(Bytes stored, uint32_t segment);

}  // namespace cairn::client::disk_cache
