// The requests of MdsOps for file locks (common/schema/LOCKS.md).
#include "client/core/decode.h"
#include "client/core/mds_codec.h"
#include "client/core/mds_ops.h"

namespace cairn::client {

using Request = schema::MdsRequest::Builder;

Task<Result<LockAnswer>> MdsOps::lock(HeldLock what, bool gone, std::function<uint64_t()> begin,
                                      std::function<bool()> givenUp, Event* early) {
  auto reply = co_await session_.query(
      [&](Request r) {
        auto lock = r.initLock();
        writeLock(what, lock.initLock());
        const uint64_t id = begin();
        lock.setWait(id != 0);
        lock.setId(id);
        lock.setGone(gone);
      },
      std::move(givenUp), early);
  CO_TRY(reply);
  co_return decode(*reply, [](const InMessage& m) -> Result<LockAnswer> {
    auto body = m.body<schema::MdsReply>();
    if (!body.isLock() || static_cast<uint16_t>(body.getLock().getOutcome()) > 3)
      return fail(Errc::kBadMessage, "unexpected type of reply from the MDS");
    auto lock = body.getLock();
    return LockAnswer{static_cast<LockAnswer::Outcome>(lock.getOutcome()), lock.getSerial()};
  });
}

Task<Result<LockPiece>> MdsOps::testLock(HeldLock what) {
  auto reply = co_await session_.query([&](Request r) { writeLock(what, r.initLockTest()); });
  CO_TRY(reply);
  co_return decode(*reply, [](const InMessage& m) -> Result<LockPiece> {
    auto body = m.body<schema::MdsReply>();
    if (!body.isLockHeld() || static_cast<uint16_t>(body.getLockHeld().getType()) > 2)
      return fail(Errc::kBadMessage, "unexpected type of reply from the MDS");
    auto held = body.getLockHeld();
    return LockPiece{held.getStart(), held.getEnd(), static_cast<LockType>(held.getType()),
                     held.getPid()};
  });
}

Task<Result<void>> MdsOps::cancelLock(uint64_t id, bool once) {
  CO_TRY(co_await session_.query([id](Request r) { r.setLockCancel(id); }, [once] { return once; },
                                 nullptr));
  co_return Result<void>{};
}

Task<Result<void>> MdsOps::lockProbed(InodeId ino, uint64_t serial) {
  CO_TRY(co_await session_.query([=](Request r) {
    auto probed = r.initLockProbed();
    probed.setIno(ino.value);
    probed.setSerial(serial);
  }));
  co_return Result<void>{};
}

}  // namespace cairn::client
