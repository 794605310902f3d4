// Keeps buffered writes within the limits on bytes. A client *reserves* a size before it lets a
// file grow to that size (README.md). Kept in memory only. One reactor thread; no call waits.
#pragma once

#include <map>
#include <utility>
#include <variant>
#include <vector>

#include "mds/quota/owner_table.h"
#include "mds/quota/table.h"
#include "mds/server/leases.h"

namespace cairn::mds {

class Reservations {
 public:
  // The references must outlive this object.
  Reservations(Reactor& reactor, StateMachine& state, const Leases& leases)
      : reactor_(reactor), state_(state), leases_(leases) {}

  // Returns the size that the file may grow to. Errors:
  //   - kQuota: the needed size does not fit.
  //   - kBusyTryLater: that size may fit soon, and the client is willing to wait.
  //   - kLeaseLost: the session does not hold the file's write lease.
  Result<uint64_t> reserve(SessionId session, schema::QuotaReserve::Reader request);
  // Reduces the session's reservation for the file to `size`.
  void lower(SessionId session, InodeId ino, uint64_t size);
  // Ends the reservations that are used up, or whose write lease has ended. Call periodically.
  void sweep();
  // An upper bound on the bytes that are reserved, but not committed, in all quotas together.
  [[nodiscard]] QuotaCount growth() const { return growth_; }

 private:
  struct Reservation {
    uint64_t needed = 0, granted = 0;  // sizes of the file; the difference is the *slack*
    uint64_t growth = 0;               // an upper bound on the bytes that the file may still gain
  };
  // Slack and the bytes of unlinked files may become free soon. With kNow, left() counts both as
  // used. With kSoon, it counts both as free.
  enum class Outlook : uint8_t { kNow, kSoon };
  // A quota in which a writer has recently had to wait. New reservations in this quota get no
  // slack.
  struct Tight {
    TimePoint until;
    QuotaCount heldOpen = 0;  // Quota::unlinkedBytes when a writer last gave up waiting
  };

  using QuotaId = std::variant<InodeId, OwnerQuotaId>;
  struct Room {
    uint64_t bytes = QuotaMeter::kUnlimited;
    QuotaId quota = {};
  };

  [[nodiscard]] std::vector<std::pair<QuotaId, QuotaAccount>> quotasOf(const Inode& file) const;
  [[nodiscard]] Room left(const Inode& file, Outlook outlook) const;

  Reactor& reactor_;
  StateMachine& state_;
  const Leases& leases_;
  // Each holder of a shared lease has its own reservation for the file.
  std::map<std::pair<InodeId, SessionId>, Reservation> all_;
  QuotaCount growth_ = 0;  // the sum over all_
  std::map<QuotaId, Tight> tight_;
};

}  // namespace cairn::mds
