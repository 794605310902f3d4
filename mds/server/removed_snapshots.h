// Frees removed snapshots in the background, and keeps a restore from passing them off as intact.
//
// Once a snapshot is removed, clients overwrite the chunks that it had frozen. An older dump still
// has the snapshot, which would show these newer bytes. So each removal goes into the journal
// beside the dumps, and a restored MDS renames the snapshots that it finds there.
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
                   MoveJournal& journal)
      : env_(env), state_(state), proposer_(proposer), leases_(leases), journal_(journal) {}

  Task<void> run(const Event& stopped);
  // Call after each removal, and after `stopped` is set.
  void kick() { work_.set(); }
  // Call when the metadata has gone back to an earlier state. The new names are durable on success,
  // and later calls then do nothing.
  Task<Result<void>> renameRevived();

 private:
  Task<void> journal(const std::vector<Snapshot>& removed);

  Env& env_;
  StateMachine& state_;
  Proposer& proposer_;
  Leases& leases_;
  MoveJournal& journal_;
  std::set<uint64_t> journaled_;  // the numbers of snapshots that are not completely purged yet
  bool unwritten_ = false;        // the last write of the journal has failed
  bool renamed_ = false;
  Event work_{env_.reactor};
};

}  // namespace cairn::mds
