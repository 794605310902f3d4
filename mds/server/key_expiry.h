// The leader's watch over client keys with a time of expiry: it warns first, and then expires them.
// Only the leader's clock counts. One reactor thread.
#pragma once

#include <map>
#include <vector>

#include "common/cluster/history_event.h"
#include "mds/server/proposer.h"

namespace cairn::mds {

class KeyExpiry {
 public:
  // The references must outlive this object.
  KeyExpiry(Env& env, StateMachine& state, Proposer& proposer)
      : env_(env), state_(state), proposer_(proposer) {}

  // Call for each request with this key. Only a key in use causes a warning.
  void noteUse(const ClientKey& key);
  // True if the key's time has come, but expireDue() has not expired it yet.
  [[nodiscard]] bool isDue(const ClientKey& key) const;
  // Call at the start, and then once a second. After a failure the next call tries again.
  Task<void> expireDue();
  // The keys in use that expire soon or have just expired, the earliest first. The pointers are
  // valid until the next command.
  [[nodiscard]] std::vector<const ClientKey*> endangered() const;
  // One alert for each of the first few endangered keys, and one for all others.
  [[nodiscard]] std::vector<HistoryEvent> alerts() const;

 private:
  Env& env_;
  StateMachine& state_;
  Proposer& proposer_;
  std::map<KeyId, TimePoint> lastUse_;
};

}  // namespace cairn::mds
