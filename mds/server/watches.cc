// Clients cache Attr.watched under their leases, so these are recalled when files become watched.
#include "common/reactor/pulse.h"
#include "mds/audit/trail.h"
#include "mds/ops/context.h"
#include "mds/server/server.h"

namespace cairn::mds {

bool Server::isWatched(InodeId ino) {
  if (state_.trail().watches().empty()) return false;
  auto inode = state_.inode(ino);
  return inode && state_.trail().watched(*inode);
}

// Requires: the rename has succeeded. The lease of a renamed inode itself is recalled already.
bool Server::movedTreeIntoWatch(schema::Rename::Reader rename) {
  const InodeId from{rename.getParent()}, to{rename.getNewParent()};
  const bool forward = isWatched(to);
  if (forward == isWatched(from)) return false;
  // The old name exists only after an exchange.
  const auto arrived = forward ? state_.lookup(to, nameOf(rename.getNewName()))
                               : state_.lookup(from, nameOf(rename.getName()));
  return arrived && arrived->isDirectory() && arrived->size != 0;
}

// Every open that begins after this has completed is recorded. Mounts can hold millions of leases,
// so other requests run in between.
Task<Result<void>> Server::announceWatch(Caller& caller) {
  constexpr size_t kInodesInOneTurn = 256;
  std::vector<InodeId> recalled;
  for (size_t seen = 0; InodeId ino : leases_.table().inodes([](InodeId) { return true; })) {
    if (isWatched(ino)) leases_.recall(recalled.emplace_back(ino));
    if (++seen % kInodesInOneTurn == 0) co_await yield(env_.reactor);
  }
  for (InodeId ino : recalled) {
    Leases::Claim claim(leases_, caller, {}, ClaimKind::kChange, {ino});
    if (!claim.ready()) CO_TRY(co_await claim.wait());
  }
  co_return Result<void>{};
}

}  // namespace cairn::mds
