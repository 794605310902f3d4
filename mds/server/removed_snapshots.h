// Frees removed snapshots in the background. If a restore of the metadata brings a removed snapshot
// back, renames that snapshot to show that its data may have changed.
//
// Once a snapshot is removed, its chunks may stop being frozen, and clients can then overwrite
// them. But an older *dump* (a backup of the metadata) still contains the snapshot. After a restore
// of that dump, the snapshot would show the new data. So the MDS records each removal in a journal
// (RestoreJournal), which is stored beside the dumps. If a restored snapshot is listed in the
// journal, the MDS renames it to `removed.NUMBER.NAME`.
//
// A restore drops the snapshots that are newer than its dump, and a second restore can bring them
// back. So the journal also records, for each restore, the period in which those were taken.
//
// One reactor thread. The constructor's arguments must outlive the object.
#pragma once

#include <set>

#include "mds/server/leases.h"
#include "mds/server/proposer.h"
#include "mds/tiering/journal.h"

namespace cairn::mds {

class RemovedSnapshots {
 public:
  RemovedSnapshots(Env& env, StateMachine& state, Proposer& proposer, Leases& leases,
                   RestoreJournal& journal)
      : env_(env), state_(state), proposer_(proposer), leases_(leases), journal_(journal) {}

  Task<void> run(const Event& stopped);
  // Call after each removal, and after `stopped` is set.
  void kick() { work_.set(); }
  // Writes all removals to the journal. Call before a removal is acknowledged. If the write fails,
  // run() repeats it. Returns the removed snapshots that are not completely purged.
  Task<std::vector<Snapshot>> journal();
  // Renames the removed snapshots that have come back.
  // Call when the metadata has gone back to an earlier state, before any OSD gets a lease. Once a
  // call has succeeded, the new names are durable and later calls do nothing.
  Task<Result<void>> renameRevived();
  // Journals that the newer snapshots are lost. Call just before the first OSD gets a lease: until
  // then their chunks cannot change, and another restore may bring them back intact.
  Task<void> journalLoss();

 private:
  Env& env_;
  StateMachine& state_;
  Proposer& proposer_;
  Leases& leases_;
  RestoreJournal& journal_;
  const WallNs startedNs_ = env_.reactor.wallNow();
  std::set<uint64_t> journaled_;  // the numbers of snapshots that are not completely purged yet
  bool unwritten_ = false;        // the journal has entries that are not written yet
  bool renamed_ = false;
  AsyncMutex journaling_{env_.reactor};
  Event work_{env_.reactor};
};

}  // namespace cairn::mds
