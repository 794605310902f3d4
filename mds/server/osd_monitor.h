// Tracks the liveness of OSDs: heartbeats, leases, and the commands that mark an OSD down, up or
// lost. Heartbeat data is kept in memory only. The exception is each OSD's *progress*, a number
// that grows with each durable change of its store (see recordProgress()). One reactor thread.
//
// Why marking an OSD down is safe: the OSD's lease starts when it sends a heartbeat. The MDS's
// timeout starts later, when that heartbeat arrives, and is longer than the lease. So the lease has
// ended when the MDS decides to mark the OSD down. From then on, the MDS holds back its replies to
// the OSD's heartbeats, until the command that marks the OSD down is applied. So the OSD gets no
// new lease on the old map, in which it is still up. As a result, an OSD that is down in the map
// holds no lease.
//
// Why adopted() exists: an OSD that replaces another in a group must not serve while the replaced
// OSD may still serve. An OSD serves only while it holds a lease. It then follows the cluster map
// that it has: it *acts on* that map. An OSD process never goes back to an older map, and a new
// process has no lease before its first heartbeat reply. For each OSD, `actsOn` is the epoch of the
// oldest map that the OSD may act on:
//   - If the OSD was up when this server started, `actsOn` is 0 (any map) until the OSD reports an
//     epoch.
//   - When the OSD is marked down, or when a new process of the OSD registers, `actsOn` is unset
//     (no map). The next heartbeat reply sets `actsOn` to the epoch of the current map.
//   - While `actsOn` is set, it rises with the epochs that the OSD reports in its heartbeats.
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
#include "mds/cluster/scarcity.h"
#include "mds/server/caller.h"
#include "mds/server/proposer.h"
#include "mds/server/rate_meter.h"

namespace cairn::mds {

struct RecoveryProgress {
  uint64_t chunksLeft = 0, bytesLeft = 0, bytesPerSec = 0;
};

// Totals over all OSDs. `oldestNs` is the oldest of the groups' last scrub times (Unix time). It is
// 0 if no OSD has reported such a time.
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
  // with the map and a lease. It must not suspend between the end of this call and the reply.
  // Errors: kNotFound if the OSD must register (again).
  Task<Result<void>> heartbeat(schema::Heartbeat::Reader beat);
  // Call when an OSD has given up its lease and stopped serving because its disk stalls (the disk
  // is *unfit*, see unfit_osds.h). The next check() marks the OSD down.
  void resigned(OsdId id);
  // Marks an OSD down if it has been silent for too long. Marks an OSD *lost* if it has been down
  // for too long. A lost OSD is marked out, so that its data is rebuilt on other OSDs. Also
  // ends each maintenance whose time has run out.
  Task<void> check();
  // Waits until each OSD has proved that it was alive after the call began (see beats()), or is
  // marked down. The map then no longer shows a dead OSD as up. Fails if the caller leaves.
  // Requires: `waiters` is woken after each heartbeat() and check().
  Task<Result<void>> rollCall(Waiters& waiters, Caller& caller);
  // Durably records the progress that the OSDs have reported (mds/ops/osd_progress.cc). Proposes
  // one command for all OSDs. Does nothing if no OSD has reported new progress.
  Task<void> recordProgress();
  // Logs a warning if `registration` shows that the OSD's store has lost changes. Call before the
  // registration is proposed.
  void warnIfSetBack(schema::OsdRegister::Reader registration) const;
  // The server was paused for `gap`, ending at `now`. That time does not count as silence.
  void forgive(Duration gap, TimePoint now);
  void setOutAfter(Duration time) { options_.outAfter = time; }

  [[nodiscard]] Duration lease() const { return options_.lease; }
  // Every OSD that may serve has a map of at least the returned epoch. The result is 0 while the
  // epoch of any such OSD is unknown. An OSD's epoch is unknown if the OSD was up when this server
  // started, and has not reported an epoch since.
  [[nodiscard]] MapEpoch adopted() const;
  // True if every OSD that is up has reported a map of at least this epoch. This is stricter than
  // adopted() >= `epoch`. adopted() ignores an OSD without a lease, and assumes that an OSD has its
  // first map as soon as the MDS has sent that map.
  [[nodiscard]] bool allReported(MapEpoch epoch) const;
  // The number of the OSD's heartbeats since this server started. If the number grows by two after
  // a moment T, the OSD was alive after T. The first of the two heartbeats may have been sent
  // before T, but the OSD sends the second only after the reply to the first.
  [[nodiscard]] uint64_t beats(OsdId id) const;
  // The state machine's map, with the latest heartbeat data.
  // It lacks the secrets for permits, so it can be sent to any peer.
  [[nodiscard]] ClusterMap currentMap() const;
  // The pools that use a nearly full OSD, in ascending order.
  [[nodiscard]] std::vector<PoolId> nearlyFull() const;
  // The OSDs that new chunks should avoid. Pools without such OSDs have no entry.
  [[nodiscard]] const std::map<PoolId, std::vector<ScarceOsd>>& scarce() const;
  // If too many OSDs are down at once, check() marks none of them lost. whyNotOut() then returns a
  // message that explains this and says what to do. The message is empty if few enough OSDs are
  // down, or if no OSD is due to be marked lost (Options::outAfter).
  [[nodiscard]] std::string whyNotOut() const;
  // True if too many OSDs are down, and one of them has not yet been down for `outAfter`.
  [[nodiscard]] bool mayHoldRebuild() const;
  // How long the OSD has been down. For an OSD that is up, the time since its last heartbeat. Time
  // before this server started does not count.
  [[nodiscard]] Duration downFor(OsdId id) const;
  [[nodiscard]] size_t upCount() const;
  // The last time at which check() found a group that accepts no writes. If check() has never found
  // such a group, returns the time of start(). Groups without any in-sync member are ignored.
  // A heartbeat also advances the time if a cloud OSD reports a failing bucket, and that OSD is not
  // allowed to rest (unfit_osds.h).
  [[nodiscard]] TimePoint writableSince() const { return writableSince_; }
  // The activity reported by the OSDs that are up.
  [[nodiscard]] std::map<OsdId, Activity> activities() const;
  // Totals over all OSDs.
  [[nodiscard]] RecoveryProgress recovery() const;
  [[nodiscard]] ScrubProgress scrub() const;
  // The disks for which bad blocks were reported.
  [[nodiscard]] std::map<OsdId, DiskDamage> damagedDisks() const;
  // One sentence if OSDs cannot use their peer network; otherwise empty.
  [[nodiscard]] std::string detours() const;
  // One sentence if osd.recovery_limit slows a recovery; otherwise empty.
  [[nodiscard]] std::string slowedRecovery() const;
  // damaged() returns the groups that may have a block with no intact copy. Copies on the OSD that
  // is to be removed (`removal`) do not count. The result comes from the OSDs' damage reports:
  //   - The primary of an available group reports for all members.
  //   - For an unavailable group, the call also uses the last report of each OSD that is down.
  //   - A restart of this server loses those reports. So the result also includes an unavailable
  //     group if a member's report is missing. OsdRemove.force turns this rule off.
  // Fails with kBusy in three cases:
  //   - An OSD is up, but has not sent a heartbeat yet.
  //   - The OSD to remove has left a damaged group but keeps its old data, and OsdRemove.loseData
  //     is not set.
  //   - A group is damaged, the OSD to remove has not told this server which old data it keeps, and
  //     OsdRemove.force is not set.
  using GroupKey = std::pair<PoolId, PgIndex>;
  [[nodiscard]] Result<std::set<GroupKey>> damaged(schema::OsdRemove::Reader removal) const;

 private:
  struct Heard {
    TimePoint last, downSince;
    std::optional<TimePoint> excusedAt;  // when check() last saw the OSD in maintenance
    uint64_t incarnation = 0;
    std::optional<MapEpoch> actsOn;
    MapEpoch reported;    // in the last heartbeat
    bool judged = false;  // true while a command that marks the OSD down is in flight
    uint64_t beats = 0;
    uint64_t progress = 0;  // the greatest progress that `incarnation` has reported
    uint64_t bytesUsed = 0, bytesTotal = 0, bytesReserved = 0;
    bool nearlyFull = false;
    bool told = false;  // set once the OSD's current process (`incarnation`) has sent a heartbeat
    uint64_t chunksLeft = 0, bytesLeft = 0, bytesDone = 0, slowedTo = 0;
    ScrubProgress scrub;
    std::set<GroupKey> damaged, kept;
    bool toldKept = false;  // `kept` is known
    DiskDamage disk;
    std::string detour;
    Activity activity;
  };
  Heard& heardOf(const OsdEntry& osd);
  void note(Heard& heard, schema::Heartbeat::Reader beat);
  Task<Result<void>> setState(std::vector<OsdId> ids, bool up);
  Task<void> callDown(std::vector<OsdId> silent);
  Task<void> watchMaintenance();
  [[nodiscard]] std::vector<OsdId> lost() const;
  // Empty unless too many OSDs are down to put any of them out.
  [[nodiscard]] std::string massFailure() const;
  [[nodiscard]] bool writable();

  Env& env_;
  StateMachine& state_;
  Proposer& proposer_;
  Options options_;
  std::map<OsdId, Heard> heard_;
  AsyncMutex judging_;  // held while a command that marks OSDs down is in flight
  RateMeter recovered_;
  TimePoint writableSince_{};
  MapEpoch writableAt_;  // the epoch for which `writable_` was computed
  bool writable_ = false;
  mutable std::map<PoolId, std::vector<ScarceOsd>> scarce_;
  mutable TimePoint scarceValidUntil_{};
};

}  // namespace cairn::mds
