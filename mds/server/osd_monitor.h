// Tracks the liveness of OSDs: heartbeats, leases, and the commands that mark an OSD down, up or
// lost. Heartbeat data is kept in memory only. One reactor thread.
//
// Why marking an OSD down is safe: its lease starts when it sends a heartbeat, while our timeout
// starts when that arrives, and is longer. Between the decision and the applied command, its
// heartbeats wait and then find it down. So none of them gets a lease on a map in which it is still
// up. Hence an OSD that is down in the map holds no lease.
//
// adopted(). An OSD that replaces another must not serve while the old one still may. An OSD acts
// on its current map, under a lease. It has at least the epoch that it reported in a heartbeat, and
// its process never goes back to an older one. A new process has no lease before its first
// heartbeat reply. So `actsOn`, the oldest map that an OSD may still act on, is
//   - unknown (0) if it was up when this server started;
//   - unset from when it is marked down, or registers after a restart, until its next reply;
//   - then the epoch of that reply, and later the newest epoch that it has reported.
// adopted() is the minimum over all OSDs: no OSD acts on an older map, now or later.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "common/base/env.h"
#include "common/cluster/activity.h"
#include "common/reactor/sync.h"
#include "mds/server/proposer.h"
#include "mds/server/rate_meter.h"

namespace cairn::mds {

struct RecoveryProgress {
  uint64_t chunksLeft = 0, bytesLeft = 0, bytesPerSec = 0;
};

// Totals over all OSDs, and the time of the least recently scrubbed group (Unix time; 0: never).
struct ScrubProgress {
  uint64_t groupsLeft = 0, errorsFound = 0, errorsRepaired = 0, unrepairable = 0;
  WallNs oldestNs = 0;
};

// Blocks that a disk failed to read back correctly (Heartbeat.badBlocks).
struct DiskDamage {
  uint64_t badBlocks = 0;
  WallNs lastNs = 0;
};

class OsdMonitor {
 public:
  struct Options {
    Duration lease = 1500ms;
    Duration outAfter = 10min;  // down time until an OSD is put out; 0: never
  };
  // All outlive it.
  OsdMonitor(Env& env, StateMachine& state, Proposer& proposer, Options options);

  // Call after the log is replayed. Restarts the timers of all OSDs.
  void start();
  // A registration was applied.
  void registered(OsdId id);
  // Marks the OSD up if the map has it down. The caller must reply with the map and a lease without
  // suspending first. Errors: kNotFound if the OSD must register (again).
  Task<Result<void>> heartbeat(schema::Heartbeat::Reader beat);
  // An OSD that is to rest (unfit_osds.h) has given up its lease. The next check() marks it down.
  void resigned(OsdId id);
  // Marks OSDs down that were silent for too long, and marks those lost that were down for too
  // long.
  Task<void> check();
  // The server was paused for `gap`, ending at `now`. That time does not count as silence.
  void forgive(Duration gap, TimePoint now);

  [[nodiscard]] Duration lease() const { return options_.lease; }
  // Every OSD that may serve has this epoch or a newer one; 0 while that is not known.
  [[nodiscard]] MapEpoch adopted() const;
  // Heartbeats received since the start. Two more than at some moment prove that the OSD was alive
  // after it, because the OSD sends the second only after the reply to the first.
  [[nodiscard]] uint64_t beats(OsdId id) const;
  // The state machine's map, with the latest heartbeat data.
  [[nodiscard]] ClusterMap currentMap() const;
  // The pools that use a nearly full OSD, in ascending order.
  [[nodiscard]] std::vector<PoolId> nearlyFull() const;
  // Why OSDs that were down for too long are not put out, and what to do; empty if they are.
  [[nodiscard]] std::string whyNotOut() const;
  // How long the OSD has been down, as far as this process knows.
  [[nodiscard]] Duration downFor(OsdId id) const;
  [[nodiscard]] size_t upCount() const;
  // Since when every group that has a list takes writes, as of the last check(): now, if one does
  // not.
  [[nodiscard]] TimePoint writableSince() const { return writableSince_; }
  // The activity reported by the OSDs that are up.
  [[nodiscard]] std::map<OsdId, Activity> activities() const;
  // Of all OSDs together.
  [[nodiscard]] RecoveryProgress recovery() const;
  [[nodiscard]] ScrubProgress scrub() const;
  // The disks for which bad blocks were reported.
  [[nodiscard]] std::map<OsdId, DiskDamage> damagedDisks() const;
  // Groups with blocks that are damaged in every copy that is up. Errors: kBusy if an OSD that is
  // up has not reported yet.
  using GroupKey = std::pair<PoolId, PgIndex>;
  [[nodiscard]] Result<std::set<GroupKey>> damaged() const;

 private:
  struct Heard {
    TimePoint last, downSince;
    uint64_t incarnation = 0;
    std::optional<MapEpoch> actsOn;
    bool judged = false;  // a command that marks it down is in flight
    uint64_t beats = 0;
    uint64_t bytesUsed = 0, bytesTotal = 0, bytesReserved = 0;
    bool nearlyFull = false;
    bool told = false;  // this incarnation has sent a heartbeat
    uint64_t chunksLeft = 0, bytesLeft = 0, bytesDone = 0;
    ScrubProgress scrub;
    std::set<GroupKey> damaged;
    DiskDamage disk;
    Activity activity;
  };
  Heard& heardOf(const OsdEntry& osd);
  void note(Heard& heard, schema::Heartbeat::Reader beat);
  Task<Result<void>> setState(std::vector<OsdId> ids, bool up);
  Task<void> callDown(std::vector<OsdId> silent);
  [[nodiscard]] std::vector<OsdId> lost() const;
  [[nodiscard]] bool writable();

  Env& env_;
  StateMachine& state_;
  Proposer& proposer_;
  const Options options_;
  std::map<OsdId, Heard> heard_;
  AsyncMutex judging_;  // held while a command that marks OSDs down is in flight
  RateMeter recovered_;
  TimePoint writableSince_{};
  MapEpoch writableAt_;  // for which `writable_` is known
  bool writable_ = false;
};

}  // namespace cairn::mds
