// Finds who uses a snapshot (common/schema/LOCKS.md), and warns if a use delays an automatic
// removal for long. Kept in memory only. One reactor thread.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/cluster/history_event.h"
#include "common/reactor/reactor.h"
#include "mds/server/lock_table.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

class SnapshotUses {
 public:
  // The references must outlive this object.
  SnapshotUses(Reactor& reactor, StateMachine& state, const LockTable& locks)
      : reactor_(reactor), state_(state), locks_(locks) {}

  // Returns a text that names one user of each snapshot that is in use, by snapshot number.
  [[nodiscard]] std::map<uint64_t, std::string> users() const;
  // Call before an automatic removal. Errors: kBusy if the snapshot is in use.
  Result<void> checkRemovable(const Snapshot& snapshot);
  // Call regularly. Returns an alert for each of the first few snapshots whose removal has waited
  // for a day, and one for all others.
  std::vector<HistoryEvent> alerts();

 private:
  [[nodiscard]] std::string describe(const FileLock& lock) const;

  Reactor& reactor_;
  StateMachine& state_;
  const LockTable& locks_;
  std::map<uint64_t, WallNs> firstRefusedNs_;  // by snapshot number
};

}  // namespace cairn::mds
