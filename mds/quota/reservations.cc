#include "mds/quota/reservations.h"

#include <algorithm>

#include "common/base/units.h"

namespace cairn::mds {
namespace {

constexpr uint64_t kMaxSlack = kChunkSize;
constexpr uint64_t kSlackShare = 8;  // one file's slack is at most an eighth of the free bytes
constexpr Duration kTightFor = 2s;

uint64_t excess(QuotaCount value, QuotaCount bound) {
  return value > bound ? saturated(value - bound) : 0;
}

}  // namespace

// The quotas of the directories above the file, and those of its owners that limit bytes.
std::vector<std::pair<Reservations::QuotaId, QuotaAccount>> Reservations::quotasOf(
    const Inode& file) const {
  std::vector<std::pair<QuotaId, QuotaAccount>> out;
  for (const Quota* quota : state_.quotas().chain(file.quota)) out.emplace_back(quota->dir, *quota);
  ownersOf(file).each([&](OwnerQuotaId id) {
    if (state_.owners().limitsBytes(id)) out.emplace_back(id, state_.owners().of(id));
  });
  return out;
}

// The free bytes of the file's tightest quota, after the reservations of other files.
Reservations::Room Reservations::left(const Inode& file, Outlook outlook) const {
  const bool soon = outlook == Outlook::kSoon;
  std::map<InodeId, uint64_t> sizes;
  for (const auto& [key, reservation] : all_)
    sizes[key.first] = std::max(sizes[key.first], soon ? reservation.needed : reservation.granted);
  std::map<QuotaId, QuotaCount> promised;
  for (const auto& [ino, size] : sizes) {
    auto other = state_.inode(ino);
    if (!other || ino == file.ino || (soon && other->nlink == 0)) continue;
    for (const auto& [id, quota] : quotasOf(*other))
      promised[id] += excess(size, Charge::of(*other).bytes);
  }
  Room least;
  for (const auto& [id, quota] : quotasOf(file)) {
    QuotaMeter meter = quota.bytes;
    meter.used += promised[id];
    // Clients report a close in the background, so a file can count for a moment after rm(1).
    const auto tight = tight_.find(id);
    if (soon && (tight == tight_.end() || tight->second.heldOpen != quota.unlinkedBytes))
      meter.used -= std::clamp<QuotaCount>(quota.unlinkedBytes - Charge::of(file).unlinkedBytes, 0,
                                           meter.used);
    if (meter.used <= meter.soft) meter.graceEndsNs = 0;
    if (const uint64_t bytes = meter.left(reactor_.wallNow()); bytes < least.bytes)
      least = {bytes, id};
  }
  return least;
}

Result<uint64_t> Reservations::reserve(SessionId session, schema::QuotaReserve::Reader request) {
  const InodeId ino(request.getIno());
  if (request.getSize() > kMaxFileSize) return fail(Errc::kTooBig);
  auto file = state_.inode(ino);
  TRY(file);
  if (leases_.held(session, ino) != LeaseMode::kWrite) return fail(Errc::kLeaseLost);
  const uint64_t charged = saturated(Charge::of(*file).bytes);
  const uint64_t needed = std::max(charged, roundUp(request.getSize(), kBlockSize));
  const uint64_t gain = needed - charged;
  const auto quotas = quotasOf(*file);
  const bool tight =
      std::ranges::any_of(quotas, [&](const auto& q) { return tight_.contains(q.first); });
  uint64_t slack = tight ? 0 : std::min(request.getSlack(), kMaxSlack);

  // Far from the limit, assume that all reservations are in this quota, instead of reading them.
  Room free;
  for (const auto& [id, quota] : quotas)
    free.bytes = std::min(free.bytes, excess(quota.bytes.left(reactor_.wallNow()), growth_));
  if (free.bytes < gain + slack * kSlackShare) {
    sweep();
    free = left(*file, Outlook::kNow);
  }
  if (gain > free.bytes) {
    if (gain <= left(*file, Outlook::kSoon).bytes) {
      const bool waits = request.getPatient();
      for (const auto& [id, quota] : quotas)
        tight_[id] = {reactor_.now() + kTightFor, waits ? 0 : quota.unlinkedBytes};
      if (waits) return fail(Errc::kBusyTryLater, "other files may give back a part of the quota");
    }
    if (const auto* id = std::get_if<OwnerQuotaId>(&free.quota)) return fail(quotaError(*id));
    return fail(Errc::kQuota, "the directory's quota is used up; see: cairn quota ls");
  }
  slack = roundDown(std::min(slack, (free.bytes - gain) / kSlackShare), kBlockSize);
  Reservation& reservation = all_[{ino, session}];
  growth_ -= reservation.growth;
  reservation = {needed, needed + slack, excess(needed + slack, file->size)};
  growth_ += reservation.growth;
  return reservation.granted;
}

void Reservations::lower(SessionId session, InodeId ino, uint64_t size) {
  const auto it = all_.find({ino, session});
  if (it == all_.end()) return;
  Reservation& reservation = it->second;
  reservation.needed = reservation.granted =
      roundUp(std::min(size, reservation.granted), kBlockSize);
}

void Reservations::sweep() {
  std::erase_if(tight_, [&](const auto& entry) { return entry.second.until <= reactor_.now(); });
  std::erase_if(all_, [&](const auto& entry) {
    const auto [ino, session] = entry.first;
    const Reservation& reservation = entry.second;
    auto file = state_.inode(ino);
    const bool over = !file || roundUp(file->size, kBlockSize) >= reservation.granted ||
                      leases_.held(session, ino) != LeaseMode::kWrite;
    if (over) growth_ -= reservation.growth;
    return over;
  });
}

}  // namespace cairn::mds
