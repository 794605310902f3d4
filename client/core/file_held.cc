// Changes of attributes, and closes, that do not wait for the servers.
#include "client/core/file.h"

namespace cairn::client {
namespace {

// The local kernel may allow more than the MDS allows a user key.
bool mayBeRefused(const UserMap& users, const Attr& file, const AttrChange& change) {
  return users.hasUser() && (!users.isUser(file.uid) || change.uid.value_or(file.uid) != file.uid ||
                             change.gid.value_or(file.gid) != file.gid);
}

}  // namespace

bool File::hold(const AttrChange& change, int64_t nowNs) {
  if (core_.options.closeWaits || nowNs == 0 || !pending() || state_.held().full()) return false;
  if (change.size || needsQuota(change) || protection().any()) return false;
  if (mayBeRefused(core_.mds.users(), state_.server(), change)) return false;
  if (!change.mode && !change.uid && !change.gid && !change.atime && !change.mtime) return false;
  // make(1) compares these with times that the MDS has given to other files.
  if ((change.atime && change.atime->now) || (change.mtime && change.mtime->now)) return false;
  // Set-id bits, capabilities and access control lists have rules that only the MDS applies.
  if (((state_.server().mode | change.mode.value_or(0)) & (S_ISUID | S_ISGID)) != 0) return false;
  if (!tryEnter(LeaseMode::kWrite, Urgency::kCanWait) || !core_.leases.bare(ino_)) return false;
  state_.hold(change, nowNs);
  notePending();
  return true;
}

// Requires: the data that was written before these changes is committed.
Task<Result<void>> File::sendHeld(uint64_t upTo) {
  auto lock = co_await committing_.lock();
  while (const HeldChanges::Held* held = state_.held().next(upTo)) {
    const uint64_t number = held->number;
    const bool chown = held->change.uid || held->change.gid;
    const SessionId session = core_.io.session();
    auto attr = co_await core_.mds.setattr(ino_, held->change, session, held->atNs);
    CO_TRY(stillIn(session));  // loseUnflushed() has told the handles
    if (!attr && attr.error().code == Errc::kCanceled) co_return fail(attr.error());
    state_.held().remove(number);
    if (!attr) recordLoss(attr.error());
    CO_TRY(attr);
    state_.learn(*attr);
    if (chown) reservedSize_ = 0;  // other quotas apply now
  }
  wasPending_ = pending();
  co_return Result<void>{};
}

// A larger file gains little, and would stay in memory for longer. Blocks of a file with holes are
// counted at close.
bool File::closesEarly() const {
  if (shared()) return false;  // the close orders these writes before those of other mounts
  return !core_.options.closeWaits && size() <= kPieceSize && !holes_ && !state_.server().sparse &&
         !core_.io.nearlyFull(pool()) && core_.leases.standing();
}

}  // namespace cairn::client
