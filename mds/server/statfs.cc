// The reply to statfs(2): the space for new data in a directory or a file.
#include "common/base/snapshot_inodes.h"
#include "common/cluster/capacity.h"
#include "mds/server/server.h"
#include "mds/tiering/service.h"

namespace cairn::mds {
namespace {

// Pools may share OSDs, so a sum could count free space twice.
Capacity roomiestOf(const ClusterMap& map, const std::vector<PoolId>& pools) {
  Capacity most;
  for (PoolId id : pools) {
    const Pool* pool = map.pool(id);
    if (pool == nullptr) continue;
    const Capacity space = capacity(map, *pool);
    if (most.bytesTotal == 0 || space.bytesFree > most.bytesFree) most = space;
  }
  return most;
}

}  // namespace

Result<OutMessage> Server::statfs(InodeId of) {
  const ClusterMap map = osds_.currentMap();
  auto inode = state_.inode(liveOf(of));
  if (!inode || map.pool(inode->pool) == nullptr) inode = state_.inode(kRootInode);
  TRY(inode);
  std::vector<PoolId> pools = tiering_->poolsOf(*inode);
  const Capacity space = roomiestOf(map, pools);
  OutMessage out;
  auto reply = out.body<schema::MdsReply>().initStatfs();
  reply.setBytesTotal(space.bytesTotal);
  reply.setBytesFree(space.bytesFree);
  reply.setInodes(state_.counts().inodes);
  // Inodes are not preallocated. Free space limits them, at one block each.
  reply.setInodesFree(space.bytesFree / kBlockSize);
  if (!inode->isRegular()) {  // the files below a directory may use any pool
    pools.clear();
    for (const auto& [id, pool] : map.pools) pools.push_back(id);
  }
  reply.setRoomIfPurged(trash_.roomIfPurged(map, pools));
  reply.setReadOnly(readOnly_.covers(liveOf(of)));
  quotas_.limit(of, reply);
  return out;
}

}  // namespace cairn::mds
