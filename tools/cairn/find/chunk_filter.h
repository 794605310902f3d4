// Tests the chunks of files against the conditions on location and health. All chunks of a
// placement group have the same location and health, so each group is judged once, before the walk.
// One reactor thread.
#pragma once

#include "tools/cairn/find/options.h"
#include "tools/tierd/link.h"

namespace cairn::tools::finder {

class ChunkFilter {
 public:
  // The references must outlive this object. Requires: `link` has fetched the map.
  ChunkFilter(tiering::Link& link, const ChunkConditions& wanted)
      : link_(link),
        wanted_(wanted),
        map_(link.map()),
        probes_(link.env().reactor, kProbesAtOnce) {}

  // Call it first. Errors: kNotFound for an unknown OSD, host or pool.
  Task<Result<void>> judgeGroups();
  [[nodiscard]] bool matchesNothing() const { return groups_.empty(); }
  // True if at least one chunk before the end of the file meets all conditions.
  // Errors: kStale if the file was removed.
  Task<Result<bool>> matches(InodeId file, uint64_t sizeBytes, uint32_t chunkCount);

 private:
  static constexpr uint64_t kProbesAtOnce = 128;
  enum class Matching { kAllChunks, kLostChunks };

  [[nodiscard]] bool isOnWantedOsd(const Pool& pool, const PlacementGroup& group) const;
  Task<Result<void>> judge(const Pool& pool, PgIndex index);
  Task<Result<bool>> isUnreadable(const Pool& pool, PgIndex index, PlacementGroup left);
  Task<Result<bool>> isLost(InodeId file, schema::ChunkRef::Reader chunk);
  // Asks the chunk's primary. Returns kUnavailable if a read of the chunk would have to wait,
  // kStale if the chunk was written but no OSD has it, and otherwise kOk.
  Task<Result<Errc>> probe(PoolId pool, ChunkId chunk, bool written);
  Task<Result<InMessage>> askChunks(InodeId file, uint32_t first, uint32_t count);

  tiering::Link& link_;
  const ChunkConditions& wanted_;
  const ClusterMap map_;
  Semaphore probes_;
  std::set<OsdId> on_, without_;
  std::map<std::pair<PoolId, PgIndex>, Matching> groups_;  // no chunk of another group matches
};

}  // namespace cairn::tools::finder
