#include "tools/cairn/chunk_findings.h"

#include <algorithm>

#include "common/base/units.h"
#include "common/cluster/health.h"

namespace cairn::tools {

namespace {

bool contains(const std::vector<OsdId>& list, OsdId id) {
  return std::ranges::find(list, id) != list.end();
}

std::string osdList(const std::vector<OsdId>& ids) {
  std::string out;
  for (OsdId id : ids) out += (out.empty() ? "osd." : ", osd.") + std::to_string(id.value);
  return out;
}

// True if `s` is on an in-sync member, and is the shard assigned to that member.
bool isMembers(const PlacementGroup& pg, const StoredChunk& s) {
  return contains(pg.osds, s.osd) && pg.shardOf(s.osd) == s.shard;
}

std::vector<OsdId> holders(const std::vector<StoredChunk>& stored) {
  std::vector<OsdId> ids;
  for (const auto& s : stored) ids.push_back(s.osd);
  return ids;
}

// Describes which in-sync members lack the chunk; empty if all or none do. Versions are not
// compared, because a member keeps a higher version when its chunk is made equal to the primary's.
std::string difference(const Pool& pool, const PlacementGroup& pg, const std::set<OsdId>& asked,
                       const std::vector<StoredChunk>& stored) {
  std::vector<OsdId> have, lack;
  for (OsdId id : pg.osds) {
    if (!asked.contains(id)) continue;
    const bool holds = std::ranges::any_of(
        stored, [id](const StoredChunk& s) { return s.osd == id && !s.staged; });
    (holds ? have : lack).push_back(id);
  }
  if (have.empty() || lack.empty()) return {};
  // A missing shard, even a parity shard, may always have been zeros. But nonzero data has more
  // than `ecParity` nonzero shards, because any two code words differ in more than that many.
  if (pool.erasureCoded() &&
      (have.size() > pool.ecParity || have.size() + lack.size() < pool.width()))
    return {};
  return "stored by " + osdList(have) + ", and missing on " + osdList(lack) +
         ", although in sync with " + (have.size() == 1 ? "it" : "them");
}

// Every in-sync member holds every acknowledged write. Zeroing keeps the chunk, even if empty.
bool isLost(const PlacementGroup& pg, const std::set<OsdId>& asked, const KnownChunk& known,
            const std::vector<StoredChunk>& stored) {
  if (pg.osds.empty()) return known.written && pg.emptied;
  return known.written &&
         std::ranges::all_of(pg.osds, [&](OsdId id) { return asked.contains(id); }) &&
         std::ranges::none_of(stored, [&](const StoredChunk& s) { return isMembers(pg, s); });
}

// True if a member has more blocks than belong to the file. Each block of a shard is one row.
bool isTooLong(const Pool& pool, const PlacementGroup& pg, const KnownChunk& known,
               const std::vector<StoredChunk>& stored) {
  if (known.blocks == KnownChunk::kOpen) return false;
  uint64_t most = known.blocks;
  if (pool.erasureCoded()) {
    const uint64_t unit = pool.stripeUnit / kBlockSize;
    most = roundUp(known.blocks, pool.ecData * unit) / pool.ecData;
  }
  return std::ranges::any_of(stored, [&](const StoredChunk& s) {
    return !s.staged && isMembers(pg, s) && s.blocks > most;
  });
}

// In a clean group only members hold chunks: other OSDs remove theirs, unless it has lost blocks.
std::vector<OsdId> strays(const ClusterMap& map, const Pool& pool, const PlacementGroup& pg,
                          const std::vector<StoredChunk>& stored) {
  std::vector<OsdId> ids;
  if (pgState(map, pool, pg) == PgState::kClean)
    for (const auto& s : stored)
      if (!isMembers(pg, s) && !contains(ids, s.osd)) ids.push_back(s.osd);
  return ids;
}

}  // namespace

const char* troubleName(Trouble trouble) {
  switch (trouble) {
    case Trouble::kLost:
      return "lost";
    case Trouble::kLength:
      return "wrong length";
    case Trouble::kLeaked:
      return "leaked";
    case Trouble::kDiffers:
      return "differs";
    case Trouble::kStray:
      return "stray";
    case Trouble::kWrongGroup:
      return "wrong group";
    case Trouble::kUnclear:
      return "unclear";
    case Trouble::kDoubtful:
      return "doubtful";
    case Trouble::kDamaged:
      return "damaged";
  }
  return "?";
}

std::vector<Finding> judgeChunk(const ClusterMap& map, const std::set<OsdId>& asked, ChunkId chunk,
                                const KnownChunk* known, const std::vector<StoredChunk>& stored) {
  // A chunk in the garbage queue is being removed, so any OSD may or may not have it.
  if (known != nullptr && !known->ino) return {};
  // The chunk was allocated ahead of the writer, or holds only zeros.
  if (stored.empty() && !known->written) return {};
  const PoolId poolId = known != nullptr ? known->pool : stored.front().pool;
  const Pool* pool = map.pool(poolId);
  std::vector<Finding> out;
  auto add = [&](Trouble trouble, PgIndex pg, std::string text) {
    out.push_back({trouble, chunk, poolId, pg,
                   known == nullptr ? std::nullopt : std::optional<KnownChunk>(*known), stored,
                   std::move(text)});
  };
  // The OSDs drop the groups of a removed pool, such as the old copies of a recent rebalance.
  if (pool == nullptr && known == nullptr && poolId < map.poolsEnd) {
    add(Trouble::kStray, stored.front().pg,
        "stored by " + osdList(holders(stored)) + ", although its pool was removed");
    return out;
  }
  if (pool == nullptr || pool->pgs.empty()) {
    add(stored.empty() ? Trouble::kLost : Trouble::kWrongGroup, {},
        "pool " + std::to_string(poolId.value) + " does not exist; stored by " +
            (stored.empty() ? "no OSD" : osdList(holders(stored))));
    return out;
  }
  const PgIndex pgIndex = pool->pgOf(chunk);
  const PlacementGroup& pg = pool->pgs[pgIndex.value];
  for (const auto& s : stored)
    if (s.pool != poolId || s.pg != pgIndex)
      add(Trouble::kWrongGroup, pgIndex,
          "osd." + std::to_string(s.osd.value) + " stores it under group " +
              std::to_string(s.pool.value) + "." + std::to_string(s.pg.value));
  std::vector<OsdId> members;
  for (const auto& s : stored)
    if (isMembers(pg, s) && !contains(members, s.osd)) members.push_back(s.osd);
  if (known == nullptr && !members.empty())
    add(Trouble::kLeaked, pgIndex,
        "stored by " + osdList(members) + ", but no file, deleted or not, refers to it");
  if (known != nullptr && isLost(pg, asked, *known, stored))
    add(Trouble::kLost, pgIndex,
        pg.osds.empty() ? "the chunk held data, but its placement group was declared lost"
                        : "the chunk held data, but " + osdList(pg.osds) +
                              (pg.osds.size() == 1 ? ", which is" : ", which are") + " in sync, " +
                              (pg.osds.size() == 1 ? "has" : "have") + " no part of it");
  if (known != nullptr && isTooLong(*pool, pg, *known, stored))
    add(Trouble::kLength, pgIndex,
        "the file ends after " + std::to_string(known->blocks) +
            " blocks of the chunk, but data is stored beyond them");
  if (known != nullptr)
    if (auto text = difference(*pool, pg, asked, stored); !text.empty())
      add(Trouble::kDiffers, pgIndex, std::move(text));
  if (auto ids = strays(map, *pool, pg, stored); !ids.empty())
    add(Trouble::kStray, pgIndex,
        "stored by " + osdList(ids) + (members.empty() ? " alone" : "") +
            ", outside its placement group");
  return out;
}

}  // namespace cairn::tools
