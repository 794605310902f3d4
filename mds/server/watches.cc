// Clients cache Attr.watched under their leases, so these are recalled when files become watched.
#include "common/reactor/pulse.h"
#include "mds/audit/trail.h"
#include "mds/server/server.h"

namespace cairn::mds {

bool Server::isWatched(InodeId ino) {
  if (state_.trail().watches().empty()) return false;
  auto inode = state_.inode(ino);
  return inode && state_.trail().watched(*inode);
}

// Waits for no client. Mounts can hold millions of leases, so other requests run in between.
Task<std::vector<InodeId>> Server::recallWatched() {
  constexpr size_t kInodesInOneTurn = 256;
  std::vector<InodeId> watched;
  for (size_t seen = 0; InodeId ino : leases_.table().inodes([](InodeId) { return true; })) {
    if (isWatched(ino)) watched.push_back(ino);
    if (++seen % kInodesInOneTurn == 0) co_await yield(env_.reactor);
  }
  leases_.recallAll([&](InodeId ino) { return std::ranges::binary_search(watched, ino); });
  co_return watched;
}

// Every open that begins after this has completed is recorded.
Task<Result<void>> Server::announceWatch(Caller& caller) {
  const std::vector<InodeId> recalled = co_await recallWatched();
  for (InodeId ino : recalled) {
    Leases::Claim claim(leases_, caller, {}, ClaimKind::kChange, {ino});
    if (!claim.ready()) CO_TRY(co_await claim.wait());
  }
  co_return Result<void>{};
}

}  // namespace cairn::mds
