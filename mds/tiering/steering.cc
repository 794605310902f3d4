#include "mds/tiering/steering.h"

#include <algorithm>

#include "common/cluster/capacity.h"
#include "common/cluster/health.h"
#include "mds/tiering/records.h"

namespace cairn::mds {

void Steering::findFullPools() {
  if (reactor_.now() < validUntil_) return;
  validUntil_ = reactor_.now() + 100ms;  // heartbeats bring news less often
  const auto nearlyFull = osds_.nearlyFull();
  const ClusterMap map = osds_.currentMap();
  full_.clear();
  for (const auto& [id, pool] : map.pools) {
    const auto aboveMark = [&](const auto& entry) {
      const OsdEntry& osd = entry.second;
      return serves(osd, pool) && osd.bytesUsed > tiering::bytesAtMark(osd, tiering::kFullPercent);
    };
    if (countPgs(map, pool).unavailable == pool.pgs.size())
      full_[id] = 0;
    else if (std::ranges::contains(nearlyFull, id) || std::ranges::any_of(map.osds, aboveMark))
      full_[id] = capacity(map, pool).bytesFree;
  }
}

void Steering::steer(schema::Command::Builder command, InodeId above) {
  const auto mutation = command.asReader().getMutation();
  InodeId ino;
  if (mutation.isAllocChunks()) ino = InodeId(mutation.getAllocChunks().getIno());
  if (mutation.isMake() && mutation.getMake().getOpen())
    ino = above ? above : InodeId(mutation.getMake().getParent());
  if (!ino) return;
  const auto& scarce = osds_.scarce();
  if (!overflows_ && scarce.empty()) return;
  auto inode = state_.inode(ino);
  if (!inode) return;
  const PoolId other = overflowPool(*inode);
  command.setOverflowPool(other.value);
  if (auto it = scarce.find(other ? other : inode->pool); it != scarce.end())
    writeScarceOsds(it->second, command);
}

PoolId Steering::overflowPool(const Inode& inode) {
  if (!overflows_) return {};
  findFullPools();
  if (!full_.contains(inode.pool)) return {};
  PoolId roomiest = inode.pool;  // statfs shows the free space of this pool
  for (PoolId pool : poolsOf(inode)) {
    if (!full_.contains(pool)) return pool;
    if (full_.at(pool) > full_.at(roomiest)) roomiest = pool;
  }
  return roomiest == inode.pool ? PoolId() : roomiest;
}

std::vector<PoolId> Steering::poolsOf(const Inode& inode) {
  std::vector<PoolId> pools{inode.pool};
  auto path = state_.tiering().inherited(inode.ino);
  if (!path) return pools;
  const auto [source, rule, pin] = tiering::effective(*path, reactor_.wallNow());
  if (!rule.overflow || (pin.pool && pin.untilNs == 0)) return pools;
  for (size_t i = rule.stageOf(inode.pool) + 1; i < rule.stages.size(); ++i)
    pools.push_back(rule.stages[i].pool);
  return pools;
}

}  // namespace cairn::mds
