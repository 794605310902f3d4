#include "mds/server/lease_table.h"

#include <algorithm>
#include <utility>

#include "common/base/assert.h"
#include "common/base/snapshot_inodes.h"

namespace cairn::mds {

SessionId LeaseTable::Lease::owner() const {
  return sharing == Sharing::kNo ? session->id : kSharers;
}

const LeaseTable::Lease* LeaseTable::find(SessionId session, InodeId ino) const {
  auto s = sessions_.find(session);
  if (s == sessions_.end()) return nullptr;
  auto lease = s->second.leases.find(ino);
  return lease == s->second.leases.end() ? nullptr : &lease->second;
}

LeaseMode LeaseTable::held(SessionId session, InodeId ino) const {
  const Lease* lease = find(session, ino);
  return lease == nullptr ? LeaseMode::kNone : lease->mode;
}

bool LeaseTable::othersHoldMore(InodeId ino, SessionId session, LeaseMode keep) const {
  auto it = byInode_.find(ino);
  if (it == byInode_.end()) return false;
  // A writer is the only holder, and readers all have the same mode, so check one other holder.
  const Lease* lease = it->second;
  if (lease->owner() == kSharers) return session != kSharers;
  if (lease->session->id == session) lease = lease->next;
  return lease != nullptr && lease->mode > keep;
}

Sharing LeaseTable::sharing(InodeId ino) const {
  const auto it = byInode_.find(ino);
  return it == byInode_.end() ? Sharing::kNo : it->second->sharing;
}

std::vector<SessionId> LeaseTable::holders(InodeId ino) const {
  std::vector<SessionId> out;
  auto it = byInode_.find(ino);
  for (const Lease* l = it == byInode_.end() ? nullptr : it->second; l != nullptr; l = l->next)
    out.push_back(l->session->id);
  return out;
}

size_t LeaseTable::heldBy(SessionId session) const {
  auto it = sessions_.find(session);
  return it == sessions_.end() ? 0 : it->second.leases.size();
}

void LeaseTable::grant(SessionId id, InodeId ino, LeaseMode mode, uint64_t serial,
                       Sharing sharing) {
  CAIRN_ASSERT(mode != LeaseMode::kNone, "a granted lease has a mode");
  const bool conflict =
      othersHoldMore(ino, sharing == Sharing::kNo ? id : kSharers,
                     mode == LeaseMode::kWrite ? LeaseMode::kNone : LeaseMode::kRead);
  CAIRN_ASSERT(!conflict, "one writer, or readers");
  if (mode == LeaseMode::kWrite && onWriter) onWriter(ino);
  Session& session = sessions_[id];
  session.id = id;
  auto [it, isNew] = session.leases.try_emplace(ino);
  Lease& lease = it->second;
  if (isNew) {
    Lease*& newest = byInode_[ino];
    lease.session = &session;
    lease.next = newest;
    if (newest != nullptr) newest->previous = &lease;
    newest = &lease;
    ++size_;
    if (inSnapshot(ino)) inSnapshots_.insert(ino);
  } else if (lease.keep < lease.mode) {
    answered(session, ino);
  }
  setMode(lease, ino, mode);
  lease.keep = mode;
  harden(lease);
  lease.sharing = sharing;
  lease.serial = serial;
}

std::vector<Recall> LeaseTable::recall(InodeId ino, SessionId except, LeaseMode keep,
                                       TimePoint now) {
  std::vector<Recall> out;
  auto it = byInode_.find(ino);
  if (it == byInode_.end()) return out;
  if (it->second->owner() == kSharers) keep = LeaseMode::kNone;
  for (Lease* lease = it->second; lease != nullptr; lease = lease->next) {
    if (lease->owner() == except || lease->keep <= keep) continue;
    lease->keep = keep;
    lease->session->owed.try_emplace(ino, now);
    debtors_.insert(lease->session->id);
    out.push_back({lease->session->id, ino, lease->serial, keep});
  }
  return out;
}

LeaseTable::GivenBack LeaseTable::giveBack(SessionId session, InodeId ino, uint64_t serial,
                                           LeaseMode keep, TimePoint now) {
  GivenBack out;
  Lease* lease = find(session, ino);
  if (lease == nullptr || serial < lease->serial) return out;
  if (lease->owner() == kSharers) keep = LeaseMode::kNone;
  out.less = keep < lease->mode;
  if (lease->keep < lease->mode) {
    auto owed = lease->session->owed.find(ino);
    if (keep <= lease->keep) {
      out.recalledAt = owed->second;
      answered(*lease->session, ino);
      lease->keep = lease->mode;
    } else if (out.less) {
      owed->second = now;  // the first of two recalls is answered; restart the timer
    }
  }
  if (!out.less) return out;
  if (keep == LeaseMode::kNone) {
    remove(*lease->session, ino);
    return out;
  }
  setMode(*lease, ino, keep);
  lease->keep = std::min(lease->keep, keep);
  return out;
}

bool LeaseTable::renew(SessionId session, InodeId ino, LeaseMode atMost, uint64_t serial,
                       TimePoint now) {
  Lease* lease = find(session, ino);
  if (lease == nullptr) return false;
  CAIRN_ASSERT(atMost != LeaseMode::kNone, "a reclaimed lease has a mode");
  lease->serial = serial;
  harden(*lease);  // after a reload, the client may be too old to know soft leases
  return atMost < lease->mode && giveBack(session, ino, serial, atMost, now).less;
}

std::vector<InodeId> LeaseTable::dropOlder(SessionId session, uint64_t serial, bool alsoSoft) {
  std::vector<InodeId> out;
  auto it = sessions_.find(session);
  if (it == sessions_.end()) return out;
  for (const auto& [ino, lease] : it->second.leases)
    if (lease.serial < serial && (alsoSoft || !lease.soft)) out.push_back(ino);
  for (InodeId ino : out) remove(it->second, ino);
  return out;
}

void LeaseTable::soften(SessionId session, InodeId ino, uint64_t serial) {
  Lease* lease = find(session, ino);
  if (lease == nullptr || lease->mode != LeaseMode::kRead || serial < lease->serial) return;
  if (std::exchange(lease->soft, true)) return;
  lease->softAt = static_cast<uint32_t>(lease->session->soft.size());
  lease->session->soft.push_back(ino);
}

void LeaseTable::softenAll(SessionId session) {
  if (const auto it = sessions_.find(session); it != sessions_.end())
    for (const auto& [ino, lease] : it->second.leases)
      if (!lease.soft) soften(session, ino, lease.serial);
}

void LeaseTable::harden(Lease& lease) {
  if (!std::exchange(lease.soft, false)) return;
  std::vector<InodeId>& soft = lease.session->soft;
  lease.session->leases.at(soft.back()).softAt = lease.softAt;
  soft[lease.softAt] = soft.back();
  soft.pop_back();
}

std::vector<InodeId> LeaseTable::dropSoft(SessionId id, uint64_t serial, size_t limit) {
  std::vector<InodeId> out;
  auto it = sessions_.find(id);
  if (it == sessions_.end() || it->second.soft.empty()) return out;
  Session& session = it->second;
  const auto ends = [serial](const Lease& lease) { return lease.soft && lease.serial < serial; };
  for (auto at = session.soft.rbegin(); at != session.soft.rend() && out.size() < limit; ++at)
    if (ends(session.leases.at(*at)) && !session.owed.contains(*at)) out.push_back(*at);
  for (const auto& [ino, since] : session.owed)
    if (ends(session.leases.at(ino))) out.push_back(ino);
  for (InodeId ino : out) remove(session, ino);
  return out;
}

std::vector<InodeId> LeaseTable::dropSession(SessionId session) {
  auto out = dropOlder(session, UINT64_MAX, true);
  sessions_.erase(session);
  return out;
}

bool LeaseTable::dropInode(InodeId ino) {
  bool any = false;
  for (auto it = byInode_.find(ino); it != byInode_.end(); it = byInode_.find(ino)) {
    remove(*it->second->session, ino);
    any = true;
  }
  return any;
}

std::vector<Recall> LeaseTable::owedBy(SessionId session) const {
  std::vector<Recall> out;
  auto it = sessions_.find(session);
  if (it == sessions_.end()) return out;
  for (const auto& [ino, since] : it->second.owed) {
    const Lease* lease = find(session, ino);
    out.push_back({session, ino, lease->serial, lease->keep});
  }
  return out;
}

void LeaseTable::progressed(SessionId session, InodeId ino, TimePoint now) {
  if (auto it = sessions_.find(session); it != sessions_.end() && it->second.owed.contains(ino))
    it->second.progressedAt = now;
}

std::vector<LeaseTable::Debtor> LeaseTable::debtors() const {
  std::vector<Debtor> out;
  for (SessionId id : debtors_) {
    TimePoint since = TimePoint::max();
    for (const auto& [ino, at] : sessions_.at(id).owed) since = std::min(since, at);
    out.push_back({id, std::max(since, sessions_.at(id).progressedAt)});
  }
  return out;
}

std::vector<LeaseTable::Debtor> LeaseTable::debtors(InodeId ino) const {
  std::vector<Debtor> out;
  auto it = byInode_.find(ino);
  for (const Lease* l = it == byInode_.end() ? nullptr : it->second; l != nullptr; l = l->next)
    if (l->keep < l->mode) out.push_back({l->session->id, l->session->owed.at(ino)});
  return out;
}

void LeaseTable::forgive(Duration gap) {
  for (SessionId id : debtors_) {
    Session& session = sessions_.at(id);
    session.progressedAt += gap;
    for (auto& [ino, at] : session.owed) at += gap;
  }
}

void LeaseTable::setMode(Lease& lease, InodeId ino, LeaseMode mode) {
  if (mode == LeaseMode::kWrite)
    written_.insert(ino);
  else if (lease.mode == LeaseMode::kWrite && lease.previous == nullptr && lease.next == nullptr)
    written_.erase(ino);
  lease.mode = mode;
}

bool LeaseTable::advance(Scan& scan, size_t count) const {
  // A rehash moves inodes between buckets. It doubles the table, so a scan seldom begins again.
  if (scan.buckets != byInode_.bucket_count()) scan = {{}, 0, byInode_.bucket_count()};
  for (; count != 0 && scan.bucket < scan.buckets; --count, ++scan.bucket)
    for (auto at = byInode_.begin(scan.bucket); at != byInode_.end(scan.bucket); ++at)
      scan.found.push_back(at->first);
  return scan.bucket < scan.buckets;
}

// Marks the recall as answered; the caller sets `keep`.
void LeaseTable::answered(Session& session, InodeId ino) {
  session.owed.erase(ino);
  if (session.owed.empty()) debtors_.erase(session.id);
}

void LeaseTable::remove(Session& session, InodeId ino) {
  auto it = session.leases.find(ino);
  Lease& lease = it->second;
  if (lease.keep < lease.mode) answered(session, ino);
  harden(lease);
  setMode(lease, ino, LeaseMode::kNone);
  if (lease.next != nullptr) lease.next->previous = lease.previous;
  if (lease.previous != nullptr) {
    lease.previous->next = lease.next;
  } else if (lease.next != nullptr) {
    byInode_[ino] = lease.next;
  } else {
    byInode_.erase(ino);
    inSnapshots_.erase(ino);
  }
  session.leases.erase(it);
  --size_;
}

}  // namespace cairn::mds
