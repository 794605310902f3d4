// Tracks the liveness of OSDs: heartbeats, leases, and the commands that mark an OSD down, up or
// lost. Heartbeat data is kept in memory only, except for the progress of stores. One reactor
// thread.
//
// Why marking an OSD down is safe: the OSD's lease starts when it sends a heartbeat. Our timeout
// starts when that heartbeat arrives, and is longer than the lease. So the lease has ended when we
// decide to mark the OSD down. From then on, we hold back the replies to its heartbeats until the
// command that marks it down is applied. So the OSD gets no new lease on the old map, in which it
// is still up. As a result, an OSD that is down in the map holds no lease.
//
// Why adopted() exists: an OSD that replaces another in a group must not serve while the old one
// may still serve. An OSD serves only under a lease, and only by its current map: it *acts on* that
// map. An OSD process never goes back to an older map, and a new process has no lease before its
// first heartbeat reply. For each OSD, `actsOn` is the epoch of the oldest map that it may act on:
//   - If the OSD was up when this server started, `actsOn` is 0 (any map) until the OSD reports an
//     epoch.
//   - When the OSD is marked down, or registers after a restart, `actsOn` is unset (no map). The
//     next heartbeat reply sets it to the epoch of the current map.
//   - While it is set, `actsOn` rises with the epochs that the OSD reports in its heartbeats.
// adopted() is the minimum of all `actsOn` that are set: no OSD acts on an older map, now or later.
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

// Totals over all OSDs. `oldestNs` is when the least recently scrubbed group was scrubbed (Unix
// time; 0: never).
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
    Duration outAfter = 10min;  // an OSD that is down this long is marked lost; 0: never
  };
  // `env`, `state` and `proposer` must outlive this object.
  OsdMonitor(Env& env, StateMachine& state, Proposer& proposer, Options options);

  // Call after the log is replayed. Restarts the timers of all OSDs.
  void start();
  // Call after the OSD's registration has been applied.
  void registered(OsdId id);
  // Records a heartbeat, and marks the OSD up if it is down in the map. The caller must then reply
  // with the map and a lease, without suspending between this call's end and the reply. Errors:
  // kNotFound if the OSD must register (again).
  Task<Result<void>> heartbeat(schema::Heartbeat::Reader beat);
  // Call when an OSD has given up its lease and stopped serving because its disk stalls (the disk
  // is *unfit*, see unfit_osds.h). The next check() marks the OSD down.
  void resigned(OsdId id);
  // Marks an OSD down if it has been silent for too long. Marks it lost (puts it out, so that its
  // data is rebuilt on other OSDs) if it has been down for too long.
  Task<void> check();
  // Makes the progress that the OSDs have reported durable (mds/ops/osd_progress.cc). Proposes one
  // command for all OSDs, or none if no store has changed.
  Task<void> recordProgress();
  // Logs a warning if the store has lost changes. Call before the registration is proposed.
  void warnIfSetBack(schema::OsdRegister::Reader registration) const;
  // The server was paused for `gap`, ending at `now`. That time does not count as silence.
  void forgive(Duration gap, TimePoint now);

  [[nodiscard]] Duration lease() const { return options_.lease; }
  // Every OSD that may serve has a map of this epoch or a newer one. The result is 0 while the
  // epoch of such an OSD is unknown: the OSD was up when this server started, and has not reported
  // an epoch since.
  [[nodiscard]] MapEpoch adopted() const;
  // The number of the OSD's heartbeats since this server started. If the number grows by two after
  // a moment T, the OSD was alive after T. The first of the two heartbeats may have been sent
  // before T, but the OSD sends the second only after the reply to the first.
  [[nodiscard]] uint64_t beats(OsdId id) const;
  // The state machine's map, with the latest heartbeat data.
  [[nodiscard]] ClusterMap currentMap() const;
  // The pools that use a nearly full OSD, in ascending order.
  [[nodiscard]] std::vector<PoolId> nearlyFull() const;
  // If too many OSDs are down at once, check() marks none of them lost. Returns a message that
  // explains this and says what to do. The message is empty if few enough OSDs are down, or if no
  // OSD is due to be marked lost (Options::outAfter).
  [[nodiscard]] std::string whyNotOut() const;
  // How long the OSD has been down. Time before this server started does not count.
  [[nodiscard]] Duration downFor(OsdId id) const;
  [[nodiscard]] size_t upCount() const;
  // The time since which every check() has found all groups writable. It is never before start().
  // Groups without any in-sync member are ignored.
  [[nodiscard]] TimePoint writableSince() const { return writableSince_; }
  // The activity reported by the OSDs that are up.
  [[nodiscard]] std::map<OsdId, Activity> activities() const;
  // Totals over all OSDs.
  [[nodiscard]] RecoveryProgress recovery() const;
  [[nodiscard]] ScrubProgress scrub() const;
  // The disks for which bad blocks were reported.
  [[nodiscard]] std::map<OsdId, DiskDamage> damagedDisks() const;
  // Groups in which some block has no intact copy on an OSD that is up. Errors: kBusy if an OSD
  // that is up has not reported yet.
  using GroupKey = std::pair<PoolId, PgIndex>;
  [[nodiscard]] Result<std::set<GroupKey>> damaged() const;

 private:
  struct Heard {
    TimePoint last, downSince;
    uint64_t incarnation = 0;
    std::optional<MapEpoch> actsOn;
    bool judged = false;  // true while a command that marks the OSD down is in flight
    uint64_t beats = 0;
    uint64_t progress = 0;  // the greatest that `incarnation` has reported
    uint64_t bytesUsed = 0, bytesTotal = 0, bytesReserved = 0;
    bool nearlyFull = false;
    bool told = false;  // set once the OSD's current process (`incarnation`) has sent a heartbeat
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
  MapEpoch writableAt_;  // the epoch for which `writable_` was computed
  bool writable_ = false;
};

}  // namespace cairn::mds
