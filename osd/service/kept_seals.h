// Seals of the audit trail, kept in the store as evidence against a trail that is cut or rewritten
// later (mds/audit/README.md). One reactor thread.
#pragma once

#include "common/reactor/sync.h"
#include "osd/store.h"

namespace cairn::osd {

// The note with the seals, one after the other, the oldest first.
inline constexpr const char* kSealsNote = "seals";

// A seal takes the place of the newest kept one only if it names that one as its predecessor.
std::string withSeal(std::string kept, std::string_view seal);

class KeptSeals {
 public:
  // `store` outlives it.
  KeptSeals(Reactor& reactor, Store& store) : store_(store), scope_(reactor) {}

  // Stores a new seal in the background: the next heartbeat must not wait for the disk.
  void offer(std::string seal);
  // After the last offer().
  Task<void> close() { return scope_.join(); }

 private:
  Task<void> keep(std::string seal);

  Store& store_;
  std::string newest_;  // durable
  TaskScope scope_;
};

}  // namespace cairn::osd
