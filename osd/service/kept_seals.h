// Keeps seals of the audit trail (mds/audit/README.md) in the store. The seals reveal whether the
// trail was later cut or rewritten. One reactor thread.
#pragma once

#include "common/reactor/sync.h"
#include "osd/store.h"

namespace cairn::osd {

// The name of the note (Store::keepNote) that holds the seals, concatenated, the oldest first.
inline constexpr const char* kSealsNote = "seals";

// Returns `kept` with `seal` appended. If the newest kept seal is the predecessor of `seal`, that
// predecessor is dropped.
std::string withSeal(std::string kept, std::string_view seal);

class KeptSeals {
 public:
  // `store` must outlive this object.
  KeptSeals(Reactor& reactor, Store& store) : store_(store), scope_(reactor) {}

  // Stores a new seal in the background: the next heartbeat must not wait for the disk.
  void offer(std::string seal);
  // Call after the last offer().
  Task<void> close() { return scope_.join(); }

 private:
  Task<void> keep(std::string seal);

  Store& store_;
  std::string newest_;  // the newest seal that this object has made durable
  TaskScope scope_;
};

}  // namespace cairn::osd
