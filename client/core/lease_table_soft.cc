// Unused leases, and the soft leases that they can become (common/schema/LEASES.md).
//
// A soft lease is *idle* if it has been unused for two lease periods. The kernel caches a name or
// attributes for at most one lease period. So the mount can return an idle lease at once, without
// invalidating the kernel's cache.
#include "client/core/lease_table.h"

namespace cairn::client {

namespace {
constexpr Duration kLongestIdle = 1h;
}  // namespace

bool LeaseTable::soft(InodeId ino) const {
  const auto it = entries_.find(ino);
  return it != entries_.end() && it->second.soft;
}

bool LeaseTable::isIdle(InodeId ino, const Entry& entry) const {
  return entry.idle && !entry.givingUp && !hooks_.keep(ino);
}

bool LeaseTable::returnIfIdle(InodeId ino) {
  const auto it = entries_.find(ino);
  if (it == entries_.end() || !isIdle(ino, it->second)) return false;
  give({ino, it->second.serial});
  drop(ino);
  return true;
}

Task<void> LeaseTable::returnUnused() {
  while (!co_await stop_.waitFor(std::max<Duration>(lease_, 1s))) {
    const TimePoint old = env_.reactor.now() - 2 * lease_;
    std::vector<InodeId> open;
    for (auto it = order_.begin(); it != order_.end();) {
      const InodeId ino = *it++;
      Entry& e = entries_.at(ino);
      if (e.lastUsed > old) break;
      if (e.users != 0 || e.givingUp) continue;
      if (hooks_.keep(ino))
        open.push_back(ino);
      else
        retire(ino, e);
    }
    for (InodeId ino : open) touch(entries_.at(ino));
    trimIdle();
  }
}

void LeaseTable::retire(InodeId ino, Entry& entry) {
  if (entry.mode == LeaseMode::kShared || !hooks_.worthKeeping || !hooks_.worthKeeping(ino)) {
    give({ino, entry.serial});
    return drop(ino);
  }
  const bool wasSoft = std::exchange(entry.soft, true);
  // A write lease becomes a soft read lease first, and idle in the next round.
  if (entry.mode == LeaseMode::kWrite) return recalled(ino, entry.serial, true);
  if (!wasSoft) give({.ino = ino, .serial = entry.serial, .keepRead = true, .soft = true});
  entry.idle = true;
  idle_.splice(idle_.end(), order_, entry.at);
}

void LeaseTable::trimIdle() {
  while (!idle_.empty()) {
    Entry& oldest = entries_.at(idle_.front());
    if (env_.reactor.now() - oldest.lastUsed < kLongestIdle && !hooks_.crowded()) return;
    if (!returnIfIdle(idle_.front())) touch(oldest);
  }
}

std::vector<InodeId> LeaseTable::softReads() const {
  std::vector<InodeId> found;
  for (const auto* inodes : {&idle_, &order_})
    for (InodeId ino : *inodes)
      if (const Entry& e = entries_.at(ino); e.soft && e.mode == LeaseMode::kRead)
        found.push_back(ino);
  return found;
}

// After a lapse, the MDS may or may not have revoked these leases.
void LeaseTable::loseReads() {
  for (InodeId ino : all(LeaseMode::kRead)) {
    give({ino, entries_.at(ino).serial});
    lose(ino);
  }
}

// After a reconnect, the mount lists its leases in a *reclaim* request, and the MDS drops all
// unlisted leases. The list must include the soft leases that the kernel may still rely on.
// reclaimed() gives up these soft leases afterwards.
void LeaseTable::reconnecting() {
  for (InodeId ino : valid() ? softReads() : all(LeaseMode::kRead))
    if (!valid() || isIdle(ino, entries_.at(ino))) lose(ino);
}

}  // namespace cairn::client
