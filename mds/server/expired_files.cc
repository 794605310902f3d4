// The removal of an expired file (mds/expiry/README.md). It takes the locks of a client's unlink.
#include "mds/audit/auditor.h"
#include "mds/server/server.h"

namespace cairn::mds {

Task<Result<bool>> Server::removeExpired(const DueName& due) {
  const InodeId ino = due.inode.ino;
  const auto inUse = [&] {
    return !sessions_.mayHold(ino).empty() || (due.countsOpens && marker_.isPending(ino));
  };
  const auto lock = co_await names_.lock(NameLocks::key(due.dir, due.name), scheduler_);
  CO_TRY(lock);
  if (inUse()) co_return false;
  for (InodeId leased : {due.dir, ino})
    if (leases_.hasSilentHolder(leased, options_.clientLease / 2)) co_return false;
  // A client reports its reads and commits its writes before it returns a lease.
  Leases::Claim claim(leases_, scheduler_, {}, ClaimKind::kChange, {due.dir, ino});
  if (!claim.ready()) CO_TRY(co_await claim.wait());
  if (inUse()) co_return false;
  const RemovalGate::Guard removal = removals_.enter(ino);

  Draft draft;
  auto remove = draft.mutation().initRemove();
  remove.setParent(due.dir.value);
  remove.setName(kj::arrayPtr(due.name.data(), due.name.size()).asBytes());
  remove.setDirectory(due.inode.isDirectory());
  remove.setExpired(true);
  auto only = remove.initOnly();
  only.setIno(ino.value);
  only.setSize(due.inode.size);
  only.setMtimeNs(due.inode.mtimeNs);
  CO_TRY(auditor_->admits(draft.mutation()));
  const auto removed = co_await proposer_.propose(std::move(draft));
  forgetIfGone(ino);
  if (removed) co_return true;
  for (Errc changed : {Errc::kBusy, Errc::kNotFound, Errc::kStale, Errc::kPermission})
    if (removed.error().code == changed) co_return false;
  co_return fail(removed.error());
}

}  // namespace cairn::mds
