// Purges the trash in the background (README.md). An entry is purged when it is older than
// TrashBin::keepSec, when its bin exceeds TrashBin::maxBytes, or when its file's pool is nearly
// full. One reactor thread.
#pragma once

#include "mds/server/osd_monitor.h"
#include "mds/server/proposer.h"
#include "mds/trash/table.h"

namespace cairn::mds {

class TrashExpiry {
 public:
  // The references must outlive this object.
  TrashExpiry(Env& env, StateMachine& state, Proposer& proposer, OsdMonitor& osds)
      : env_(env), state_(state), proposer_(proposer), osds_(osds) {}

  // Works until `stopped` is set.
  Task<void> run(Event& stopped);
  // True if a write into a full pool should wait, because purging the trash may free space.
  [[nodiscard]] bool mayFree() const;
  // See StatfsReply.roomIfPurged in mds.capnp. If the statfs request names a regular file, `pools`
  // lists the pools that can get the file's new chunks. Otherwise it lists all pools.
  [[nodiscard]] uint64_t roomIfPurged(const ClusterMap& map, std::span<const PoolId> pools) const;
  // The sum of one field over all bins.
  [[nodiscard]] uint64_t total(uint64_t TrashBin::* field) const;

 private:
  // The search for files to purge from nearly full pools. It spans many calls of step(). It works
  // in *rounds*: each round frees 1 % of the smallest of these pools.
  struct Search {
    std::vector<PoolId> pools;
    std::map<InodeId, uint64_t> after = {};  // for each bin, the id of the last examined entry
    uint64_t wantedBytes = 0;                // still to be freed in this round
    uint64_t trashBytes = 0;                 // the size of the trash at the last step
    uint64_t garbage = 0;  // the next round waits for the garbage queue to shrink to this length
    TimePoint started{}, lastPurge{};
    bool exhausted = false, reported = false;
  };
  // Lower bounds for the id and time of a bin's oldest entry.
  struct Head {
    uint64_t after = 0;
    int64_t timeNs = 0;
  };

  Result<void> addExpired(const TrashBin& bin, WallNs restoredNs, std::vector<TrashRef>& batch);
  [[nodiscard]] CompressedSize compressedIn(const ClusterMap& map,
                                            std::span<const PoolId> pools) const;
  void planRound();
  Result<void> addForRoom(std::vector<TrashRef>& batch);
  Result<bool> freesRoom(const Inode& file);
  Task<Result<bool>> step();

  Env& env_;
  StateMachine& state_;
  Proposer& proposer_;
  OsdMonitor& osds_;
  std::map<InodeId, Head> heads_;  // by bin
  Search search_;
};

}  // namespace cairn::mds
