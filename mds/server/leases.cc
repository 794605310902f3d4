#include "mds/server/leases.h"

#include <algorithm>
#include <set>

#include "mds/server/admission.h"
#include "mds/server/yield.h"
#include "mds/state/versions.h"

namespace cairn::mds {
namespace {

constexpr Duration kUntilExpiry = 1h;  // a session that does not answer is expired much sooner

schema::Lease wireMode(LeaseMode mode) {
  switch (mode) {
    case LeaseMode::kNone:
      return schema::Lease::NONE;
    case LeaseMode::kRead:
      return schema::Lease::READ;
    case LeaseMode::kWrite:
      return schema::Lease::WRITE;
  }
  return schema::Lease::NONE;
}

// The mode that other sessions may keep while one holds `mode`.
LeaseMode besides(LeaseMode mode) {
  return mode == LeaseMode::kWrite ? LeaseMode::kNone : LeaseMode::kRead;
}

}  // namespace

Leases::Leases(Env& env, const Sessions& sessions, Push push)
    : reactor_(env.reactor),
      sessions_(sessions),
      push_(std::move(push)),
      recalls_(env.metrics.counter("mds_recalls", "Leases that clients were asked to give back")),
      sharedGrants_(
          env.metrics.counter("mds_shared_leases", "Leases granted for parallel writes")) {}

void Leases::start(TimePoint now, uint64_t serial) {
  started_ = now;
  nextSerial_ = std::max(nextSerial_, serial);
}

// ---- Claim ----

Leases::Claim::Claim(Leases& leases, Caller& caller, SessionId session, ClaimKind kind,
                     std::initializer_list<InodeId> inodes)
    : leases_(leases),
      caller_(caller),
      session_(session),
      kind_(kind),
      wait_(leases.reactor_, caller) {
  CAIRN_ASSERT(inodes.size() <= kMaxInodes, "a request claims few inodes");
  for (InodeId ino : inodes) {
    const auto end = entries_.begin() + static_cast<ptrdiff_t>(count_);
    if (!ino || std::any_of(entries_.begin(), end, [&](auto& e) { return e.ino == ino; })) continue;
    Claims::Entry& entry = entries_[count_++];
    entry.ino = ino;
    entry.session = session;
    entry.kind = kind;
    entry.owner = this;
    leases_.claims_.add(entry);
  }
}

Leases::Claim::~Claim() {
  for (size_t i = 0; i < count_; ++i)
    leases_.claims_.remove(entries_[i], [](Claims::Entry& e) { claimOf(e).wait_.wake(); });
}

bool Leases::Claim::ready() {
  if (leases_.sessions_.awaitsOthers(session_) || frozen()) return false;
  bool free = true;
  for (size_t i = 0; i < count_; ++i) {
    const Claims::Entry& entry = entries_[i];
    if (!entry.admitted) {
      free = false;
    } else if (leases_.table_.othersHoldMore(entry.ino, session_, othersKeep())) {
      free = false;
      leases_.push(
          leases_.table_.recall(entry.ino, session_, othersKeep(), leases_.reactor_.now()));
    }
  }
  return free;
}

Task<Result<void>> Leases::Claim::wait() {
  while (!ready() && !endsStale()) {
    CO_TRY(caller_.mayWait());
    const bool unsettled = leases_.sessions_.awaitsOthers(session_) || frozen();
    std::list<Claim*>::iterator at;
    if (unsettled) at = leases_.unsettled_.insert(leases_.unsettled_.end(), this);
    co_await wait_;
    if (unsettled) leases_.unsettled_.erase(at);
  }
  co_return Result<void>{};
}

bool Leases::Claim::acquired(InodeId ino) const {
  if (kind_ == ClaimKind::kChange || count_ != 1 || entries_[0].ino != ino) return false;
  return entries_[0].admitted && !leases_.table_.othersHoldMore(ino, session_, othersKeep()) &&
         !leases_.sessions_.awaitsOthers(session_);
}

SessionId Leases::silentHolder(InodeId ino, Duration silence) const {
  for (SessionId id : table_.holders(ino)) {
    const Sessions::State* session = sessions_.find(id);
    if (session != nullptr && reactor_.now() - session->heard > silence) return id;
  }
  return {};
}

bool Leases::behind(SessionId session, const Inode& inode) const {
  return namesBehind(session, inode.ino) || (inode.isRegular() && sessions_.awaitsOthers(session));
}

bool Leases::namesBehind(SessionId session, InodeId dir) const {
  return table_.othersHoldMore(dir, session, LeaseMode::kRead) || sessions_.awaitsBatchers(session);
}

// ---- Freeze ----

Leases::Freeze::Freeze(Leases& leases, Caller& caller, Covers covers)
    : leases_(leases), caller_(caller), covers_(std::move(covers)), wait_(leases.reactor_, caller) {
  leases_.freezes_.push_back(this);
}

Leases::Freeze::~Freeze() {
  leases_.freezes_.remove(this);
  if (!closed_) return;
  for (Claim* claim : leases_.unsettled_) claim->wait_.wake();
  for (Wait* wait : leases_.toMove_) wait->wake();
}

// Recalls the covered write leases and returns their inodes. Both lists ascend.
std::vector<InodeId> Leases::Freeze::recall(const std::vector<InodeId>& except) {
  std::vector<InodeId> covered;
  for (InodeId ino : leases_.table_.written())
    if (!std::ranges::binary_search(except, ino) && covers_(ino)) covered.push_back(ino);
  for (InodeId ino : covered) leases_.recallWriter(ino);
  return covered;
}

Task<Result<bool>> Leases::Freeze::until(std::function<bool()> done, Duration patience) {
  const TimePoint end = leases_.reactor_.now() + patience;
  while (!done()) {
    if (leases_.reactor_.now() >= end) co_return false;
    CO_TRY(caller_.mayWait());
    co_await wait_;
  }
  co_return true;
}

Task<Result<void>> Leases::Freeze::answered(std::vector<InodeId> recalled) {
  CO_TRY(co_await until(
      [&] {
        while (!recalled.empty() && leases_.table_.debtors(recalled.back()).empty())
          recalled.pop_back();
        return recalled.empty();
      },
      kUntilExpiry));
  co_return Result<void>{};
}

Task<Result<void>> Leases::Freeze::flush() {
  CO_TRY(co_await until([this] { return leases_.sessions_.unreclaimed() == 0; }, kUntilExpiry));
  const std::vector<InodeId> known = recall();
  CO_TRY(co_await answered(known));
  // The recalls may have made clients send batches, with new files that have buffered data.
  co_return co_await answered(recall(known));
}

Task<Result<bool>> Leases::Freeze::close(Duration patience) {
  closed_ = true;
  auto still = co_await until([this] { return leases_.moving_ == 0; }, patience);
  if (!still || !*still) co_return still;
  std::vector<InodeId> left;
  const auto& written = leases_.table_.written();
  co_return co_await until(
      [&] {
        while (!left.empty() && !written.contains(left.back())) left.pop_back();
        if (left.empty()) left = recall();  // batches create and move files under write leases
        return left.empty();
      },
      patience);
}

bool Leases::closedFor(InodeId ino) const {
  return std::ranges::any_of(freezes_,
                             [ino](const Freeze* f) { return f->closed_ && f->covers_(ino); });
}

bool Leases::anyClosed() const {
  return std::ranges::any_of(freezes_, [](const Freeze* f) { return f->closed_; });
}

Task<Result<Leases::Moving>> Leases::move(Caller& caller) {
  while (anyClosed()) {
    CO_TRY(caller.mayWait());
    Wait wait(reactor_, caller);
    const auto at = toMove_.insert(toMove_.end(), &wait);
    co_await wait;
    toMove_.erase(at);
  }
  co_return Moving(*this);
}

// Wakes the claims that no lease on this inode blocks any more. A return by one of many holders
// wakes no claim.
void Leases::wake(InodeId ino) {
  look();
  claims_.forEachAdmitted(ino, [this, ino](Claims::Entry& e) {
    Claim& claim = claimOf(e);
    if (!table_.othersHoldMore(ino, claim.session_, claim.othersKeep())) claim.wait_.wake();
  });
}

void Leases::push(const std::vector<Recall>& recalls) {
  for (const Recall& recall : recalls) {
    ++recalls_;
    push_(recall);
  }
}

// ---- Grants ----

LeaseMode Leases::Grants::grant(InodeId ino, LeaseMode wanted, const Claim* claim) {
  Leases& l = leases_;
  // Conflicts are unknown until all sessions have reclaimed.
  if (!l.sessions_.takesLeases(session_) || l.sessions_.unreclaimed() != 0) return LeaseMode::kNone;
  // Clients never cache the list of snapshots.
  if (viewOf(ino) == kListView) return LeaseMode::kNone;
  if (wanted == LeaseMode::kWrite && l.closedFor(ino)) wanted = LeaseMode::kRead;
  const LeaseMode holds = l.table_.held(session_, ino);
  if (holds == LeaseMode::kWrite && l.table_.shared(ino)) return LeaseMode::kNone;
  // Do not piggyback a write lease during a freeze: the new grant would cancel the recall.
  if (!l.freezes_.empty() && holds == LeaseMode::kWrite && claim == nullptr)
    return LeaseMode::kNone;
  LeaseMode mode = std::max(holds, wanted);
  if (claim == nullptr || !claim->acquired(ino)) {
    if (l.claims_.foreign(ino, session_)) return LeaseMode::kNone;
    if (holds == LeaseMode::kNone && l.table_.heldBy(session_) >= kMaxLeasesPerSession)
      return LeaseMode::kNone;
    while (mode > holds && l.table_.othersHoldMore(ino, session_, besides(mode)))
      mode = static_cast<LeaseMode>(static_cast<uint8_t>(mode) - 1);
    if (mode == LeaseMode::kNone) return mode;
  }
  if (serial_ == 0) serial_ = l.nextSerial_++;
  l.table_.grant(session_, ino, mode, serial_);
  return mode;
}

void Leases::Grants::attr(const Inode& inode, schema::Attr::Builder attr, LeaseMode wanted,
                          const Claim* claim) {
  if (!inode.isRegular()) wanted = std::min(wanted, LeaseMode::kRead);
  attr.setLease(wireMode(grant(inode.ino, wanted, claim)));
  leases_.describe(session_, inode, attr);
}

// No holder can clean the tail, because the uncommitted data of the others lies there. So they may
// extend the file only if its tail was clean when the first of them got the lease.
Sharing Leases::Grants::share(const Inode& file) {
  Leases& l = leases_;
  Sharing sharing = l.table_.sharing(file.ino);
  // The allocation of a first chunk would make one holder the file's only writer (Inode::writer).
  if (sharing == Sharing::kNo)
    sharing = l.sealed(file) && file.chunkCount != 0 ? Sharing::kExtending : Sharing::kWithinSize;
  if (serial_ == 0) serial_ = l.nextSerial_++;
  l.table_.grant(session_, file.ino, LeaseMode::kWrite, serial_, sharing);
  ++l.sharedGrants_;
  return sharing;
}

void Leases::describe(SessionId session, const Inode& inode, schema::Attr::Builder attr) const {
  inode.write(attr);
  attr.setDataFence(dataFences_.of(inode.ino).value + 1);
  attr.setExpiredWriter(dataFences_.writerOf(inode.ino).value);
  attr.setWatched(watched && watched(inode));
  if (addQuotas) addQuotas(inode, attr);
  if (table_.held(session, inode.ino) != LeaseMode::kWrite) return;
  attr.setTailUnclean(inode.tailUncleanFor(session));
  attr.setReadOnly(readOnly && !sessions_.ignoresReadOnly(session) && readOnly(inode.ino));
}

// The checks keep grant() from falling back to a read lease, of which the client would not learn.
bool Leases::Grants::delegate(InodeId ino) {
  return !leases_.freezing() && !leases_.table_.othersHoldMore(ino, session_, LeaseMode::kNone) &&
         grant(ino, LeaseMode::kWrite, nullptr) == LeaseMode::kWrite;
}

void Leases::grantUnborn(SessionId session, InodeId ino) {
  if (table_.held(session, ino) == LeaseMode::kWrite) return;  // from a reclaim
  table_.dropInode(ino);  // only a false reclaim can have given it to another session
  table_.grant(session, ino, LeaseMode::kWrite, 0);  // with serial 0, every return counts
}

bool Leases::Grants::directory(InodeId dir) {
  return grant(dir, LeaseMode::kRead, nullptr) != LeaseMode::kNone;
}

// ---- Returns and reclaims ----

void Leases::giveBack(SessionId session, schema::LeaseReturn::Reader back, TimePoint now) {
  const InodeId ino{back.getIno()};
  const auto given = table_.giveBack(session, ino, back.getSerial(),
                                     back.getKeepRead() ? LeaseMode::kRead : LeaseMode::kNone, now);
  if (given.recalledAt) answers_.record(now - *given.recalledAt);
  if (back.getSoft()) table_.soften(session, ino, back.getSerial());
  if (given.less) wake(ino);
}

bool Leases::revokeSoft(SessionId session, size_t limit, uint64_t belowSerial) {
  const std::vector<InodeId> revoked = table_.dropSoft(session, belowSerial, limit);
  if (!revoked.empty()) wake(revoked);
  return !revoked.empty();
}

Task<void> Leases::revokeAllSoft(SessionId session, uint64_t belowSerial) {
  // Ending a million leases at once would stall the server for a second.
  constexpr size_t kRevokedAtOnce = 8192;
  ++revoking_;
  while (revokeSoft(session, 1 + kRevokedAtOnce / revoking_, belowSerial))
    co_await yieldToNetwork(reactor_);
  --revoking_;
}

uint64_t Leases::reclaim(SessionId session, schema::Reclaim::Reader reclaim, uint64_t serial,
                         const std::function<bool(InodeId)>& mayWrite) {
  if (serial == 0) {
    // Without this limit, one client could push the serials of all others past kSerialsEnd. The
    // limit grows with the clock, so that the next run of the server still accepts those serials.
    const uint64_t limit =
        kSerialsEnd / 2 + static_cast<uint64_t>(std::max<WallNs>(reactor_.wallNow(), 0));
    nextSerial_ = std::max(nextSerial_, std::min(reclaim.getSerial(), limit) + 1);
    serial = nextSerial_++;
  }
  if (!sessions_.takesLeases(session)) return serial;
  const bool isNew = sessions_.isUnreclaimed(session);
  std::set<uint64_t> shared;
  for (uint64_t ino : reclaim.getShared()) shared.insert(ino);
  auto take = [&](uint64_t id, LeaseMode mode) {
    const InodeId ino{id};
    if (!ino) return;
    if (table_.held(session, ino) != LeaseMode::kNone) {
      // A return may have been lost with a broken connection, so the client may hold less than we
      // recorded. It never holds more.
      if (table_.renew(session, ino, mode, serial, reactor_.now())) wake(ino);
      return;
    }
    const bool writes = mode == LeaseMode::kWrite;
    // The lease may have been revoked while the client's clock stood still.
    if (!writes && !isNew && sessions_.find(session)->lapses)
      return push_({session, ino, serial, LeaseMode::kNone});
    const bool shares = writes && shared.contains(id);
    const bool free = !table_.othersHoldMore(ino, shares ? kSharers : session,
                                             isNew ? LeaseMode::kRead : besides(mode)) &&
                      (isNew || !claims_.foreign(ino, session)) &&
                      (!writes || (!closedFor(ino) && mayWrite(ino)));
    if (!free) return push_({session, ino, serial, LeaseMode::kNone});
    // Any client can claim a read lease falsely. That must not cost the writer its buffered data.
    const bool displaces = writes && !table_.shared(ino);
    for (SessionId reader : displaces ? table_.holders(ino) : std::vector<SessionId>()) {
      table_.giveBack(reader, ino, nextSerial_, LeaseMode::kNone, reactor_.now());
      push_({reader, ino, nextSerial_++, LeaseMode::kNone});
    }
    table_.grant(session, ino, mode, serial, shares ? Sharing::kWithinSize : Sharing::kNo);
  };
  for (uint64_t ino : reclaim.getWrite()) take(ino, LeaseMode::kWrite);
  for (uint64_t ino : reclaim.getRead()) take(ino, LeaseMode::kRead);
  return serial;
}

std::vector<Recall> Leases::reclaimed(SessionId session, uint64_t serial) {
  wake(table_.dropOlder(session, serial));
  for (Claim* claim : unsettled_) claim->wait_.wake();
  return table_.owedBy(session);
}

void Leases::fenced(SessionId session, MapEpoch fence) {
  if (sessions_.isUnreclaimed(session)) return fencedUnknown(fence);
  for (InodeId ino : table_.written())
    if (table_.held(session, ino) == LeaseMode::kWrite) dataFences_.raise(ino, fence, session);
}

void Leases::drop(SessionId session) {
  wake(table_.dropSession(session));
  for (Claim* claim : unsettled_) claim->wait_.wake();
}

void Leases::dropInode(InodeId ino) {
  if (table_.dropInode(ino)) wake(ino);
}

}  // namespace cairn::mds
