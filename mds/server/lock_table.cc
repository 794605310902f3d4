#include "mds/server/lock_table.h"

#include <algorithm>

#include "common/base/snapshot_inodes.h"

namespace cairn::mds {

const LockTable::File* LockTable::find(const Key& key) const {
  auto it = files_.find(key);
  return it == files_.end() ? nullptr : &it->second;
}

template <class F>
bool LockTable::forEachInTheWay(const File& file, const FileLock& lock, F f) const {
  const LockPiece& p = lock.piece;
  if (p.type == LockType::kNone || (p.type == LockType::kRead && file.writing == 0)) return false;
  for (const auto& [owner, ranges] : file.held) {
    if (owner == lock.owner) continue;
    if (auto piece = ranges.excluding(p.start, p.end, p.type); piece && f(owner, *piece))
      return true;
  }
  return false;
}

bool LockTable::blocked(const File& file, const FileLock& lock) const {
  return forEachInTheWay(file, lock, [](auto&, auto&) { return true; });
}

// A waiter waits for all conflicting holders, so a chain of waits from one of them back to the
// owner is a deadlock. An owner with several threads may have several waits. As in Linux, such a
// cycle counts as a deadlock even though another thread could break it.
bool LockTable::wouldDeadlock(const File& file, const FileLock& lock) const {
  if (lock.owner.space != LockSpace::kRange) return false;
  std::set<LockOwner> seen;
  std::vector<LockOwner> next;
  auto visit = [&](const LockOwner& owner, const LockPiece&) {
    if (owner == lock.owner) return true;
    if (seen.insert(owner).second) next.push_back(owner);
    return false;
  };
  forEachInTheWay(file, lock, visit);
  while (!next.empty()) {
    auto waits = waitsOf_.find(next.back());
    next.pop_back();
    if (waits == waitsOf_.end()) continue;
    for (const Wait* wait : waits->second)
      if (forEachInTheWay(*find(keyOf(wait->lock)), wait->lock, visit)) return true;
  }
  return false;
}

bool LockTable::tooMany(const File& file, const FileLock& lock) const {
  if (lock.piece.type == LockType::kNone) {
    // An unlock adds a piece only if it splits one.
    auto own = file.held.find(lock.owner);
    if (own == file.held.end()) return false;
    const LockPiece& p = lock.piece;
    if (p.start == 0 || p.end == kLastLockByte) return false;
    const auto around = own->second.within(p.start - 1, p.end + 1);
    if (around.empty() || around.front().start >= p.start || around.front().end <= p.end)
      return false;
  }
  return file.pieces + 2 > kMaxPerFile || heldBy(lock.owner.session) + 2 > kMaxPerSession;
}

bool LockTable::apply(File& file, const FileLock& lock) {
  ++serial_;
  auto own = file.held.find(lock.owner);
  if (own == file.held.end()) {
    if (lock.piece.type == LockType::kNone) return false;
    own = file.held.try_emplace(lock.owner).first;
  }
  LockRanges& ranges = own->second;
  Session& session = sessions_[lock.owner.session];
  const bool lessened = ranges.lessened(lock.piece);
  const size_t pieces = ranges.size(), writing = ranges.writing();
  ranges.set(lock.piece);
  file.pieces += ranges.size() - pieces;
  file.writing += ranges.writing() - writing;
  session.pieces += ranges.size() - pieces;
  size_ += ranges.size() - pieces;
  const std::pair at{keyOf(lock), lock.owner};
  if (ranges.empty()) {
    file.held.erase(own);
    session.holds.erase(at);
  } else {
    session.holds.insert(at);
  }
  return lessened;
}

LockOutcome LockTable::set(const FileLock& lock, std::optional<uint64_t> wait, TimePoint now) {
  const Key key = keyOf(lock);
  File& file = files_[key];
  bool lessened = false;
  const LockOutcome outcome = [&] {
    if (lock.owner.space == LockSpace::kFlock) {
      auto own = file.held.find(lock.owner);
      if (own != file.held.end()) {
        if (own->second.all().front().type == lock.piece.type) return LockOutcome::kGranted;
        FileLock old = lock;
        old.piece.type = LockType::kNone;
        lessened = apply(file, old);
      }
    }
    if (blocked(file, lock)) {
      if (!wait) return LockOutcome::kConflict;
      if (wouldDeadlock(file, lock)) return LockOutcome::kDeadlock;
      auto session = sessions_.find(lock.owner.session);
      // The file's limit is not checked: the awaited locks may be the ones that fill it.
      if (file.waits.size() >= kMaxWaitsPerFile ||
          heldBy(lock.owner.session) + 2 > kMaxPerSession ||
          (session != sessions_.end() && session->second.waits.size() >= kMaxWaitsPerSession))
        return LockOutcome::kTooMany;
      enqueue(file, {lock, *wait, now});
      return LockOutcome::kWaiting;
    }
    if (tooMany(file, lock)) return LockOutcome::kTooMany;
    lessened = apply(file, lock) || lessened;
    return LockOutcome::kGranted;
  }();
  if (lessened) wake(key);
  tidy(key);
  tidy(lock.owner.session);
  return outcome;
}

std::optional<FileLock> LockTable::test(const FileLock& lock) const {
  std::optional<FileLock> first;
  const File* file = find(keyOf(lock));
  if (file == nullptr) return first;
  forEachInTheWay(*file, lock, [&](const LockOwner& owner, const LockPiece& piece) {
    if (!first || piece.start < first->piece.start) first = FileLock{lock.ino, owner, piece};
    return false;
  });
  return first;
}

std::set<SessionId> LockTable::inTheWay(const FileLock& lock) const {
  std::set<SessionId> out;
  const File* file = find(keyOf(lock));
  if (file == nullptr) return out;
  forEachInTheWay(*file, lock, [&](const LockOwner& owner, const LockPiece&) {
    out.insert(owner.session);
    return false;
  });
  return out;
}

// ---- Waiting ----

void LockTable::enqueue(File& file, const Wait& wait) {
  auto at = file.waits.insert(file.waits.end(), wait);
  const LockOwner& owner = wait.lock.owner;
  sessions_[owner.session].waits[wait.id] = at;
  if (owner.space == LockSpace::kRange) waitsOf_[owner].insert(&*at);
  ++waiting_;
}

void LockTable::dequeue(File& file, Waits::iterator wait) {
  const LockOwner owner = wait->lock.owner;
  sessions_.at(owner.session).waits.erase(wait->id);
  if (auto of = waitsOf_.find(owner); of != waitsOf_.end()) {
    of->second.erase(&*wait);
    if (of->second.empty()) waitsOf_.erase(of);
  }
  file.waits.erase(wait);
  --waiting_;
}

bool LockTable::waits(SessionId session, uint64_t wait) const {
  auto it = sessions_.find(session);
  return it != sessions_.end() && it->second.waits.contains(wait);
}

bool LockTable::cancel(SessionId session, uint64_t wait) {
  if (!waits(session, wait)) return false;
  auto at = sessions_.at(session).waits.at(wait);
  const Key key = keyOf(at->lock);
  dequeue(files_.at(key), at);
  tidy(key);
  tidy(session);
  return true;
}

void LockTable::cancelAll(SessionId session) {
  while (sessions_.contains(session) && !sessions_.at(session).waits.empty())
    cancel(session, sessions_.at(session).waits.begin()->first);
}

void LockTable::wake(const Key& key) {
  auto it = files_.find(key);
  if (it == files_.end()) return;
  File& file = it->second;
  // A grant can also downgrade its owner's locks and unblock other waiters, so repeat.
  for (bool lessened = true; lessened;) {
    lessened = false;
    for (auto next = file.waits.begin(); next != file.waits.end();) {
      auto wait = next++;
      if (blocked(file, wait->lock)) continue;
      const Wait granted = *wait;
      dequeue(file, wait);
      lessened = apply(file, granted.lock) || lessened;
      grants_.push_back({granted.lock.owner.session, granted.id, serial_});
    }
  }
}

// ---- Whole sessions and inodes ----

bool LockTable::replace(SessionId session, const std::vector<FileLock>& locks) {
  std::set<Key> touched;
  if (auto it = sessions_.find(session); it != sessions_.end()) {
    while (!it->second.waits.empty()) {
      auto wait = it->second.waits.begin()->second;
      const Key key = keyOf(wait->lock);
      dequeue(files_.at(key), wait);
      touched.insert(key);
    }
    while (!it->second.holds.empty()) {
      const auto [key, owner] = *it->second.holds.begin();
      apply(files_.at(key), {key.first, owner, {}});
      touched.insert(key);
    }
  }
  bool all = true;
  for (const FileLock& lock : locks) {
    const Key key = keyOf(lock);
    File& file = files_[key];
    touched.insert(key);
    if (blocked(file, lock))
      all = false;
    else
      apply(file, lock);
  }
  for (const Key& key : touched) {
    wake(key);
    tidy(key);
  }
  tidy(session);
  return all;
}

void LockTable::dropInode(InodeId ino) {
  for (LockSpace space : {LockSpace::kFlock, LockSpace::kRange}) {
    const Key key{ino, space};
    auto it = files_.find(key);
    // Each round grants some waits, until no waiter and no lock is left.
    while (it != files_.end()) {
      File& file = it->second;
      std::set<SessionId> sessions;
      while (!file.held.empty()) {
        const LockOwner owner = file.held.begin()->first;
        sessions.insert(owner.session);
        apply(file, {ino, owner, {}});
      }
      wake(key);
      for (SessionId session : sessions) tidy(session);
      tidy(key);
      it = files_.find(key);
    }
  }
}

void LockTable::tidy(const Key& key) {
  auto it = files_.find(key);
  if (it != files_.end() && it->second.held.empty() && it->second.waits.empty()) files_.erase(it);
}

void LockTable::tidy(SessionId session) {
  auto it = sessions_.find(session);
  if (it != sessions_.end() && it->second.holds.empty() && it->second.waits.empty())
    sessions_.erase(it);
}

std::vector<LockTable::Blocker> LockTable::blockers(InodeId ino) const {
  std::vector<Blocker> out;
  for (LockSpace space : {LockSpace::kFlock, LockSpace::kRange}) {
    const File* file = find({ino, space});
    if (file == nullptr) continue;
    for (const Wait& wait : file->waits)
      forEachInTheWay(*file, wait.lock, [&](const LockOwner& owner, const LockPiece& piece) {
        auto known = std::ranges::find_if(out, [&](const Blocker& b) {
          return b.session == owner.session && b.pid == piece.pid;
        });
        if (known == out.end())
          out.push_back({owner.session, piece.pid, wait.since});
        else
          known->since = std::min(known->since, wait.since);
        return false;
      });
  }
  return out;
}

std::vector<FileLock> LockTable::locksOf(SessionId session) const {
  std::vector<FileLock> out;
  auto it = sessions_.find(session);
  if (it == sessions_.end()) return out;
  for (const auto& [key, owner] : it->second.holds)
    for (const LockPiece& piece : find(key)->held.at(owner).all())
      out.push_back({key.first, owner, piece});
  return out;
}

bool LockTable::blocksOthers(SessionId session,
                             const std::function<bool(SessionId)>& ignored) const {
  auto it = sessions_.find(session);
  if (it == sessions_.end()) return false;
  return std::ranges::any_of(it->second.holds, [&](const auto& at) {
    const auto& [key, owner] = at;
    const File& file = files_.at(key);
    const LockRanges& ranges = file.held.at(owner);
    return std::ranges::any_of(file.waits, [&](const Wait& w) {
      const LockPiece& p = w.lock.piece;
      const SessionId waiter = w.lock.owner.session;
      return waiter != session && !(ignored && ignored(waiter)) &&
             ranges.excluding(p.start, p.end, p.type);
    });
  });
}

bool LockTable::anyOn(InodeId ino) const {
  return files_.contains({ino, LockSpace::kFlock}) || files_.contains({ino, LockSpace::kRange});
}

std::optional<FileLock> LockTable::firstInView(uint32_t view) const {
  for (auto it = files_.lower_bound({inView(view, {}), LockSpace{}});
       it != files_.end() && viewOf(it->first.first) == view; ++it)
    for (const auto& [owner, ranges] : it->second.held)
      if (const auto piece = ranges.excluding(0, kLastLockByte, LockType::kWrite))
        return FileLock{it->first.first, owner, *piece};
  return std::nullopt;
}

size_t LockTable::heldBy(SessionId session) const {
  auto it = sessions_.find(session);
  return it == sessions_.end() ? 0 : it->second.pieces;
}

}  // namespace cairn::mds
