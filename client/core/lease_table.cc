#include "client/core/lease_table.h"

#include <algorithm>

#include "common/base/assert.h"

namespace cairn::client {

namespace {
// Covers the time from the reply to a page fault until the faulting instruction runs again. Waking
// the process takes some tens of microseconds if a CPU is free.
constexpr Duration kTouchTime = 1ms;
// The kernel may forget a hundred thousand inodes at once. In one message: 100 KiB, a millisecond
// of the MDS's time.
constexpr size_t kMaxReturns = 4096;

bool includes(LeaseMode held, LeaseMode wanted) {
  return held == wanted || held == LeaseMode::kWrite;
}

bool allowsWrites(LeaseMode held) {
  return includes(held, LeaseMode::kShared);
}
}  // namespace

LeaseTable::LeaseTable(Env& env, Event& stop, TaskScope& scope, Hooks hooks)
    : env_(env), stop_(stop), scope_(scope), hooks_(std::move(hooks)), changed_(env.reactor) {}

void LeaseTable::touch(Entry& entry) {
  entry.lastUsed = env_.reactor.now();
  order_.splice(order_.end(), std::exchange(entry.idle, false) ? idle_ : order_, entry.at);
}

void LeaseTable::drop(InodeId ino) {
  auto it = entries_.find(ino);
  (it->second.idle ? idle_ : order_).erase(it->second.at);
  entries_.erase(it);
  if (hooks_.dropped) hooks_.dropped(ino);
}

// Ends a lease that the MDS may have ended already.
void LeaseTable::lose(InodeId ino) {
  Entry& e = entries_.at(ino);
  e.mode = LeaseMode::kNone;
  if (hooks_.forget && !isIdle(ino, e)) scope_.spawn(hooks_.forget(ino));
  if (!e.givingUp && e.users == 0) drop(ino);
}

// ---- Messages from the MDS ----

void LeaseTable::granted(InodeId ino, LeaseMode mode, uint64_t serial) {
  if (mode == LeaseMode::kNone) return;
  lastSerial_ = std::max(lastSerial_, serial);
  auto [it, isNew] = entries_.try_emplace(ino);
  Entry& e = it->second;
  if (isNew) e.at = order_.insert(order_.end(), ino);
  e.serial = std::max(e.serial, serial);
  e.soft = false;
  // A lease cannot begin or cease to be shared. An older MDS tries that after a reclaim.
  if (e.mode != LeaseMode::kNone &&
      (e.mode == LeaseMode::kShared) != (mode == LeaseMode::kShared)) {
    touch(e);
    return recalled(ino, serial, false);
  }
  // A grant that arrives while the lease is being given up is returned with it.
  if (!e.givingUp) {
    if (e.mode == LeaseMode::kNone) e.since = e.stamp = ++lastSince_;
    e.mode = std::max(e.mode, mode);
  }
  touch(e);
}

void LeaseTable::reclaimed(uint64_t serial) {
  lastSerial_ = std::max(lastSerial_, serial);
  for (auto& [ino, entry] : entries_) entry.serial = std::max(entry.serial, serial);
  for (InodeId ino : softReads()) recalled(ino, serial, false);
}

void LeaseTable::learnBare(InodeId ino, bool bare) {
  if (auto it = entries_.find(ino); it != entries_.end()) it->second.bare = bare;
}

void LeaseTable::recalled(InodeId ino, uint64_t serial, bool toRead) {
  lastSerial_ = std::max(lastSerial_, serial);
  auto it = entries_.find(ino);
  if (it == entries_.end()) {
    give({ino, serial, false});
    return;
  }
  Entry& e = it->second;
  e.serial = std::max(e.serial, serial);
  // The entry is left over from the previous session, still in use or being given up.
  if (e.mode == LeaseMode::kNone) {
    give({ino, e.serial, false});
    return;
  }
  if (e.givingUp) {
    e.toRead = e.toRead && toRead;
    return;
  }
  if (toRead && e.mode == LeaseMode::kRead) {
    give({ino, e.serial, true, e.soft});
    return;
  }
  if (returnIfIdle(ino)) return;
  e.givingUp = true;
  e.recalledAt = env_.reactor.now();
  recalls_.insert(e.recalledAt);
  e.toRead = toRead;
  scope_.spawn(giveUp(ino));
}

void LeaseTable::renewed(TimePoint sentAt, Duration lease) {
  if (!valid()) loseReads();
  lease_ = lease;
  validUntil_ = std::max(validUntil_, sentAt + lease);
  if (!lapsed_ || !valid()) return;
  lapsed_ = false;
  changed_.fire();
}

Task<void> LeaseTable::watchTime() {
  bool early = false;
  while (!stop_.isSet()) {
    const TimePoint now = env_.reactor.now(), half = validUntil_ - lease_ / 2;
    if (lapsed_) {
      co_await changed_.wait();
    } else if (now < half) {
      early = false;
      co_await stop_.waitFor(half - now);
    } else if (now < validUntil_) {
      if (!std::exchange(early, true) && hooks_.lapsesEarly && hooks_.lapsesEarly()) lapse();
      co_await stop_.waitFor(validUntil_ - now);
    } else {
      early = false;
      lapsed_ = true;
      lapse();
    }
  }
}

void LeaseTable::lapse() {
  ++lapses_;
  changed_.fire();  // write-back of mapped pages may begin
  if (hooks_.lapsed) hooks_.lapsed();
}

void LeaseTable::sessionLost() {
  ++session_;
  ++lapses_;
  lapsed_ = true;
  validUntil_ = {};
  returns_.clear();
  std::vector<InodeId> lost(order_.begin(), order_.end());
  lost.insert(lost.end(), idle_.begin(), idle_.end());
  for (InodeId ino : lost) lose(ino);
  changed_.fire();
}

// ---- For operations ----

LeaseMode LeaseTable::held(InodeId ino) const {
  auto it = entries_.find(ino);
  return it == entries_.end() || !valid() ? LeaseMode::kNone : it->second.mode;
}

bool LeaseTable::needsRenewal(InodeId ino) const {
  auto it = entries_.find(ino);
  return it != entries_.end() && it->second.mode == LeaseMode::kWrite && !valid();
}

bool LeaseTable::shared(InodeId ino) const {
  auto it = entries_.find(ino);
  return it != entries_.end() && it->second.mode == LeaseMode::kShared;
}

uint64_t LeaseTable::since(InodeId ino) const {
  auto it = entries_.find(ino);
  return it == entries_.end() || it->second.mode == LeaseMode::kNone ? 0 : it->second.since;
}

uint64_t LeaseTable::stamp(InodeId ino) const {
  auto it = entries_.find(ino);
  return it == entries_.end() || it->second.mode == LeaseMode::kNone ? 0 : it->second.stamp;
}

void LeaseTable::changed(InodeId ino) {
  auto it = entries_.find(ino);
  if (it == entries_.end()) return;
  it->second.stamp = ++lastSince_;
}

bool LeaseTable::bare(InodeId ino) const {
  auto it = entries_.find(ino);
  return it != entries_.end() && it->second.bare;
}

LeaseTable::Use LeaseTable::tryUse(InodeId ino, LeaseMode mode, Urgency urgency) {
  auto it = entries_.find(ino);
  if (it == entries_.end()) return {};
  Entry& e = it->second;
  const bool usable = !e.givingUp && includes(e.mode, mode) && valid();
  if (!usable && !admits(e, mode, urgency)) return {};
  ++e.users;
  touch(e);
  return {this, ino, e.since};
}

LeaseTable::Use LeaseTable::useAgain(InodeId ino) {
  Entry& e = entries_.at(ino);
  ++e.users;
  return {this, ino, e.since};
}

// Does not require a renewed session: the lease is ours until it is returned, and write-back does
// not require one either. After a lapse, pages are dropped with or without a recall, and before
// giveUp() reaches the buffered data.
bool LeaseTable::admits(const Entry& entry, LeaseMode mode, Urgency urgency) const {
  if (!includes(entry.mode, mode)) return false;
  if (valid() && env_.reactor.now() < entry.openUntil) return true;
  if (urgency == Urgency::kFromMapping && !valid()) return true;
  return entry.dropping && urgency >= entry.admits;
}

void LeaseTable::pageShown(InodeId ino) {
  if (auto it = entries_.find(ino); it != entries_.end())
    it->second.keptUntil = env_.reactor.now() + kTouchTime;
}

void LeaseTable::keepOpen(InodeId ino, Duration time) {
  entries_.at(ino).openUntil = env_.reactor.now() + time;
}

bool LeaseTable::dropping(InodeId ino) const {
  auto it = entries_.find(ino);
  return it != entries_.end() && it->second.dropping;
}

void LeaseTable::writeCleared(InodeId ino) {
  if (dropping(ino)) changed_.fire();
}

void LeaseTable::leave(InodeId ino) {
  auto it = entries_.find(ino);
  CAIRN_ASSERT(it != entries_.end() && it->second.users > 0, "a lease in use stays in the table");
  Entry& e = it->second;
  if (--e.users != 0) return;
  if (e.givingUp) {
    changed_.fire();
  } else if (e.mode == LeaseMode::kNone) {
    drop(ino);
  }
}

bool LeaseTable::givingUp(InodeId ino) const {
  auto it = entries_.find(ino);
  return it != entries_.end() && it->second.givingUp;
}

std::optional<TimePoint> LeaseTable::recalledAt(InodeId ino) const {
  if (!givingUp(ino)) return std::nullopt;
  return entries_.at(ino).recalledAt;
}

bool LeaseTable::anyRecalledBy(TimePoint time) const {
  return !recalls_.empty() && *recalls_.begin() <= time;
}

Task<void> LeaseTable::settled(InodeId ino, Urgency urgency, LeaseMode mode) {
  while (!stop_.isSet()) {
    auto it = entries_.find(ino);
    if (it == entries_.end() || !it->second.givingUp) co_return;
    if (admits(it->second, mode, urgency)) co_return;
    co_await changed_.wait();
  }
}

Duration LeaseTable::handOut(InodeId ino) {
  auto it = entries_.find(ino);
  if (it == entries_.end() || it->second.givingUp || !includes(it->second.mode, LeaseMode::kRead))
    return {};
  const TimePoint now = env_.reactor.now();
  if (now >= validUntil_) return {};
  touch(it->second);
  return validUntil_ - now;
}

std::vector<InodeId> LeaseTable::all(LeaseMode mode) const {
  std::vector<InodeId> out;
  for (const auto& [ino, e] : entries_)
    if (e.mode == mode) out.push_back(ino);
  std::ranges::sort(out);
  return out;
}

// ---- Giving up ----

Task<void> LeaseTable::forgetThenTell(InodeId ino, std::shared_ptr<bool> done) {
  co_await hooks_.forget(ino);
  *done = true;
  changed_.fire();
}

Task<void> LeaseTable::forget(InodeId ino) {
  if (!hooks_.forget || stop_.isSet()) co_return;
  const uint64_t session = session_;
  auto done = std::make_shared<bool>(false);
  scope_.spawn(forgetThenTell(ino, done));
  while (!*done && session == session_ && !stop_.isSet()) co_await changed_.wait();
}

Task<void> LeaseTable::unused(const Entry& entry) {
  while (entry.users != 0 && !stop_.isSet()) co_await changed_.wait();
}

// Drops mapped pages; their dirty data is written under the lease. No page may be left: its later
// write-back would undo the writes of other mounts. But a drop skips the pages of a write that
// waits, and may even give up. So those writes go first, and no write waits during the drop. Only a
// lapse can then put a write in the way again (page_request.h).
Task<void> LeaseTable::dropMapped(InodeId ino, Entry& entry) {
  entry.dropping = true;
  uint64_t lapses = 0;
  do {
    entry.admits = Urgency::kLocksPages;
    changed_.fire();
    while (entry.mode == LeaseMode::kWrite && hooks_.writeInTheWay(ino) && !stop_.isSet())
      co_await changed_.wait();
    lapses = lapses_;
    co_await forget(ino);
    entry.admits = Urgency::kHoldsPages;  // the last write may still be dropping its own pages
    co_await unused(entry);
  } while (lapses != lapses_ && entry.mode != LeaseMode::kNone && !stop_.isSet());
  entry.dropping = false;
}

Task<void> LeaseTable::giveUp(InodeId ino) {
  // The entry stays while it is being given up.
  Entry& e = entries_.at(ino);
  const uint64_t session = session_;
  co_await unused(e);
  const auto delay = [&] { return std::max(e.keptUntil, e.openUntil) - env_.reactor.now(); };
  while (delay() > Duration{} && !stop_.isSet()) {
    co_await stop_.waitFor(delay());
    co_await unused(e);
  }
  const bool mapped = allowsWrites(e.mode) && hooks_.mapped(ino);
  if (mapped) co_await dropMapped(ino, e);
  if (allowsWrites(e.mode) && !stop_.isSet()) co_await hooks_.writeBack(ino);
  LeaseReturn back{ino, 0, e.toRead && e.mode == LeaseMode::kWrite};
  // The lease is ours until the kernel's cache is invalidated: a reclaim meanwhile lists it.
  if (!back.keepRead && !mapped) co_await forget(ino);
  e.mode = back.keepRead ? LeaseMode::kRead : LeaseMode::kNone;
  back.serial = e.serial;
  back.soft = back.keepRead && e.soft;
  e.givingUp = false;
  recalls_.erase(recalls_.find(e.recalledAt));
  // A stopping mount does not wait for Uses to end; the last Use then drops the entry.
  if (e.mode == LeaseMode::kNone && e.users == 0) drop(ino);
  if (session == session_) give(back);
  changed_.fire();
}

void LeaseTable::give(LeaseReturn back) {
  returns_.push_back(back);
  if (sending_ || stop_.isSet()) return;
  sending_ = true;
  scope_.spawn(sendReturns());
}

Task<void> LeaseTable::sendReturns() {
  while (!returns_.empty() && !stop_.isSet()) {
    const auto end =
        returns_.begin() + static_cast<ptrdiff_t>(std::min(returns_.size(), kMaxReturns));
    std::vector<LeaseReturn> batch(returns_.begin(), end);
    returns_.erase(returns_.begin(), end);
    co_await hooks_.send(std::move(batch));
  }
  sending_ = false;
}

}  // namespace cairn::client
