// Clients cache Attr.watched under their leases, so these are recalled when files become watched.
#include "mds/audit/trail.h"
#include "mds/server/server.h"

namespace cairn::mds {

bool Server::isWatched(InodeId ino) {
  if (state_.trail().watches().empty()) return false;
  auto inode = state_.inode(ino);
  return inode && state_.trail().watched(*inode);
}

// Waits for nothing.
std::vector<InodeId> Server::recallWatched() {
  std::vector<InodeId> recalled;
  leases_.recallAll([&](InodeId ino) {
    const bool watched = isWatched(ino);
    if (watched) recalled.push_back(ino);
    return watched;
  });
  std::ranges::sort(recalled);
  return recalled;
}

// Every open that begins after this has completed is recorded.
Task<Result<void>> Server::announceWatch(Caller& caller) {
  for (InodeId ino : recallWatched()) {
    Leases::Claim claim(leases_, caller, {}, ClaimKind::kChange, {ino});
    if (!claim.ready()) CO_TRY(co_await claim.wait());
  }
  co_return Result<void>{};
}

}  // namespace cairn::mds
