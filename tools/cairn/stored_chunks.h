// Lists all chunks that the OSDs store, or queries one chunk. If an OSD is up but unreachable, the
// query fails: skipping that OSD would make its chunks appear to be missing.
#pragma once

#include <set>
#include <utility>
#include <vector>

#include "tools/cairn/chunk_findings.h"
#include "tools/cairn/command.h"
#include "tools/cairn/osd_calls.h"

namespace cairn::tools {

inline constexpr Duration kListTimeout = 30s;

// The kind of object that an OSD stores under a chunk id: a full copy (`shard` is 0), one shard, or
// the staged stripe changes of one shard.
struct StoredKind {
  uint8_t shard = 0;
  bool staged = false;
};
std::vector<StoredKind> storedKinds(const ClusterMap& map);

std::set<OsdId> upOsds(const ClusterMap& map);

// Lists the chunks of one StoredKind on one OSD, by ascending id. Fetches one page at a time.
class StoredWalk {
 public:
  StoredWalk(OsdCalls& calls, const OsdEntry& osd, StoredKind kind, ChunkId after = {},
             uint32_t limit = 4096)
      : calls_(calls), osd_(osd), kind_(kind), last_(after), limit_(limit) {}

  // Fetches pages until a chunk is available or the list ends.
  Task<Result<void>> fill();
  [[nodiscard]] bool has() const { return at_ < page_.size(); }
  [[nodiscard]] ChunkId id() const { return page_[at_].first; }
  StoredChunk take() { return page_[at_++].second; }

 private:
  OsdCalls& calls_;
  const OsdEntry& osd_;
  const StoredKind kind_;
  ChunkId last_;
  uint32_t limit_;
  std::vector<std::pair<ChunkId, StoredChunk>> page_;
  size_t at_ = 0;
  bool ended_ = false;
};

Task<Result<void>> fillAll(Env& env, std::vector<StoredWalk>& walks);
// Finds the lowest chunk id among the walks, and takes that chunk from every walk that has it. The
// result is empty when all walks have ended. Requires: each walk has a chunk available or has
// ended; fillAll() ensures this.
std::pair<ChunkId, std::vector<StoredChunk>> takeNext(std::vector<StoredWalk>& walks);

// The copies or shards of one chunk on all OSDs that are up.
Task<Result<std::vector<StoredChunk>>> storedOf(Env& env, OsdCalls& calls, const ClusterMap& map,
                                                ChunkId chunk);

// A Finding is a problem that `cairn fsck` has found with one chunk. findAgain() checks the chunk
// of `earlier` again, and returns only the findings of the same kind (Finding::trouble).
// The kind kDiffers means that some members of the group lack the chunk. That is normal if the
// chunk holds only zeros or reserved space, because a rebuild does not copy such a chunk. In that
// case findAgain() returns no finding.
Task<Result<std::vector<Finding>>> findAgain(Env& env, OsdCalls& calls, const ClusterMap& map,
                                             const Finding& earlier);

// True if the chunk still belongs to its file.
Task<Result<bool>> hasChunk(MdsConnection& connection, const KnownChunk& chunk);

// True if the chunk has data past the end of its file, and that data cannot come from a write in
// progress. Such a write is ruled out if the file has no writer, and the chunk has not changed
// since `finding` was made.
Task<Result<bool>> isBehindEnd(Env& env, MdsConnection& connection, OsdCalls& calls,
                               const ClusterMap& map, const Finding& finding);

KnownChunk knownChunk(schema::ChunkListReply::Known::Reader known);

Task<Result<ClusterMap>> askMap(MdsConnection& connection);

}  // namespace cairn::tools
