// Keeps seals of the audit trail (mds/audit/README.md) in the store. A seal is a signature over the
// trail up to some record. The seals reveal whether the trail was later cut or rewritten. One
// reactor thread.
#pragma once

#include "common/reactor/sync.h"
#include "osd/store.h"

namespace cairn::osd {

// The name of the note (Store::keepNote) that holds the seals. A *note* is a named string in the
// store. The seals are concatenated in this note, the oldest first.
inline constexpr const char* kSealsNote = "seals";

// Returns `kept` (the text of the note kSealsNote) with `seal` appended. Each seal contains the
// hash of its predecessor. If the last seal in `kept` is the predecessor of `seal`, that last seal
// is removed first. So the list grows only where the chain of seals has a gap. If the list would
// exceed 256 seals, the oldest seal is dropped.
std::string withSeal(std::string kept, std::string_view seal);

class KeptSeals {
 public:
  // `store` must outlive this object.
  KeptSeals(Reactor& reactor, Store& store) : store_(store), scope_(reactor) {}

  // Stores a new seal in the background, so that the OSD's heartbeats do not wait for the disk.
  // Does nothing while another seal is being stored. That is harmless, because the reply to the
  // next heartbeat brings the seal again.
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
