// The checks of `cairn fsck` for one chunk, based on the reports of the MDS and of every OSD. Pure
// functions; any thread.
//
// The daemons report at different times, so their reports can disagree while a chunk changes. A
// *finding* (a problem found with a chunk) therefore counts only if a second check gives the same
// result: see Finding::same.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/cluster/cluster_map.h"

namespace cairn::tools {

// A chunk that the MDS knows. The chunk belongs to the file `ino`. If `ino` is 0, the chunk is in
// the *garbage queue*: it waits to be removed from the OSDs.
struct KnownChunk {
  ChunkId id;
  InodeId ino;
  uint32_t index = 0;
  PoolId pool;
  bool written = false;  // true if data was stored in the chunk; some OSD must then have it
  // Only the first `blocks` blocks of the chunk belong to the file, and no data may lie past them.
  // `blocks` is kOpen if no such limit is known at present, for example because the file has a
  // writer.
  static constexpr uint32_t kOpen = UINT32_MAX;
  uint32_t blocks = kOpen;
};

// A chunk as one OSD stores it.
struct StoredChunk {
  OsdId osd;
  PoolId pool;  // with `pg`: the placement group under which the OSD stores the chunk
  PgIndex pg;
  ChunkVersion version;
  uint32_t blocks = 0;  // allocated blocks
  uint8_t shard = 0;    // the shard number, if the pool is erasure-coded
  bool staged = false;  // true if this describes the chunk's staged stripe changes, not the chunk
  bool operator==(const StoredChunk&) const = default;
};

enum class Trouble : uint8_t {
  kLost,    // the chunk was written, but no in-sync member has it; reads fail with EIO
  kLength,  // data lies past the end of the file, and extending the file would expose it;
            // space that is only reserved does not count as data
  kLeaked,  // in-sync members hold the chunk, but neither a file nor the garbage queue refers to it
  // Some in-sync members hold the chunk and others do not. A member need not store a copy or shard
  // that is all zeros, so there are exceptions:
  //  - In an erasure-coded pool, a small chunk may need only one data shard and the parity shards:
  //    3 shards for 4+2. So a chunk with at least that many stored shards is not reported.
  //  - An erasure-coded chunk is not reported if one of its shards could not be checked.
  //  - In any pool, findAgain() (stored_chunks.h) drops the finding if the chunk holds only zeros.
  kDiffers,
  kStray,       // an OSD outside the chunk's group stores the chunk, although all copies or shards
                // of the group are in sync and no OSD is joining
  kWrongGroup,  // an OSD stores the chunk under a group that does not match the chunk's id and pool
  kDamaged,     // the last scrub found unrepairable bytes; reading them fails with EIO
  kUnclear,     // a finding that rechecks could neither confirm nor dismiss (second_look.h)
  kDoubtful,    // a rebuilt OSD may have an older state of the chunk (osd_doubts.h)
};
const char* troubleName(Trouble trouble);  // "leaked", ...

struct Finding {
  Trouble trouble;
  ChunkId chunk;
  PoolId pool;
  PgIndex pg;
  std::optional<KnownChunk> file;
  std::vector<StoredChunk> stored;
  std::string text;
  std::vector<std::pair<uint64_t, uint64_t>> ranges = {};  // kDamaged: (offset, length) in the file

  // True if `other`, the finding of another check, has the same trouble and the same stored copies.
  // Ignores staged changes, which the OSDs remove on their own.
  [[nodiscard]] bool same(const Finding& other) const {
    auto chunks = [](std::vector<StoredChunk> all) {
      std::erase_if(all, [](const StoredChunk& s) { return s.staged; });
      return all;
    };
    return trouble == other.trouble && chunks(stored) == chunks(other.stored);
  }
};

// Returns what is wrong with one chunk. Does not compare the versions of the stored copies.
// `asked`: the OSDs whose chunks were listed; other OSDs are not checked.
// `known`: the chunk's entry in the list from the MDS, or null if the list lacks the chunk.
// If `known` is null, the call has two requirements: `stored` is not empty, and the chunk's id was
// allocated before the MDS made its list.
std::vector<Finding> judgeChunk(const ClusterMap& map, const std::set<OsdId>& asked, ChunkId chunk,
                                const KnownChunk* known, const std::vector<StoredChunk>& stored);

}  // namespace cairn::tools
