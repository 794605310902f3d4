// Growing a file under a quota (mds/quota/README.md). The client reserves the new size at the MDS
// before it accepts the data. So write(2) reports EDQUOT, and accepted data is never refused later.
#include "client/core/decode.h"
#include "client/core/file.h"

namespace cairn::client {

namespace {
// An unused reservation goes back after this time. Other writers may be waiting for it.
constexpr Duration kReservationKept = 300ms;
// How long a writer waits for such reservations, and for removed files to be freed.
constexpr Duration kReservationPatience = 2s;
constexpr uint64_t kMaxUnreservedBytes = 256 * kKiB;
}  // namespace

Task<Result<uint64_t>> MdsOps::reserveQuota(Clock& clock, InodeId ino, uint64_t size,
                                            uint64_t slack) {
  const TimePoint patientUntil = clock.now() + kReservationPatience;
  auto reply = co_await session_.query([&](schema::MdsRequest::Builder r) {
    auto reserve = r.initQuotaReserve();
    reserve.setIno(ino.value);
    reserve.setSize(size);
    reserve.setSlack(slack);
    reserve.setPatient(clock.now() < patientUntil);
  });
  CO_TRY(reply);
  co_return decode(*reply, [size](const InMessage& m) -> Result<uint64_t> {
    auto body = m.body<schema::MdsReply>();
    if (body.isReserved() && body.getReserved() >= size) return body.getReserved();
    return fail(Errc::kBadMessage, "the MDS replied without reserving the size");
  });
}

Task<Result<void>> MdsOps::returnQuota(InodeId ino, uint64_t size) {
  CO_TRY(co_await session_.query([=](schema::MdsRequest::Builder r) {
    auto kept = r.initQuotaReturn();
    kept.setIno(ino.value);
    kept.setSize(size);
  }));
  co_return Result<void>{};
}

void File::skipFirstReservation() {
  unreservedUntil_ = core_.env.reactor.now() + kReservationKept;
}

bool File::needsQuota(uint64_t end) const {
  if (end <= kMaxUnreservedBytes && core_.env.reactor.now() < unreservedUntil_) return false;
  return state_.server().underQuota && end > std::max(reservedSize_, roundUp(size(), kBlockSize));
}

bool File::needsQuota(const AttrChange& change) const {
  if (!state_.server().ownerQuotas || change.caller.uid == 0) return false;
  const Attr now = state_.merged(0);
  return change.uid.value_or(now.uid) != now.uid || change.gid.value_or(now.gid) != now.gid;
}

Task<Result<void>> File::reserveQuota(uint64_t end, SessionId session) {
  auto lock = co_await reserving_.lock();
  if (!needsQuota(end)) co_return Result<void>{};
  // Asking for as much again as the file holds keeps the number of requests logarithmic.
  auto granted = co_await core_.mds.reserveQuota(core_.env.reactor.clock(), ino_, end, size());
  CO_TRY(stillIn(session));
  CO_TRY(granted);
  reservedSize_ = *granted;
  if (std::exchange(grantedSize_, *granted) == 0)
    core_.scope.spawn(returnQuota(shared_from_this()));
  co_return Result<void>{};
}

Task<void> File::returnQuota(std::shared_ptr<File> self) {
  if (co_await self->core_.stop.waitFor(kReservationKept)) co_return;
  // Writes in progress rely on the reservation, and size() does not include them yet.
  auto gate = co_await self->gate_.lock(0, 1, true);
  auto lock = co_await self->reserving_.lock();
  self->reservedSize_ = 0;
  const uint64_t used = roundUp(self->size(), kBlockSize);
  if (std::exchange(self->grantedSize_, 0) <= used) co_return;
  gate.unlock();
  // If this fails, the reservation ends with the write lease.
  (void)co_await self->core_.mds.returnQuota(self->ino_, used);
}

}  // namespace cairn::client
