// Clients cache Attr.watched under their leases, so these are recalled when files become watched.
#include "mds/audit/trail.h"
#include "mds/ops/context.h"
#include "mds/server/server.h"
#include "mds/server/yield.h"

namespace cairn::mds {
namespace {

Task<std::vector<InodeId>> leasedInodes(Reactor& reactor, const LeaseTable& table) {
  constexpr size_t kScannedInOneTurn = 8192;
  LeaseTable::Scan scan;
  while (table.advance(scan, kScannedInOneTurn)) co_await yieldToNetwork(reactor);
  co_return std::move(scan.found);
}

}  // namespace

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

// Takes inodes from `left`, recalls those that are watched, and returns them. Mounts can hold
// millions of leases, so one call recalls only some thousands, and lets other requests run.
Task<std::vector<InodeId>> Server::recallWatched(std::vector<InodeId>& left) {
  constexpr size_t kInodesInOneTurn = 1024, kRecallsAtOnce = 4096;
  std::vector<InodeId> recalled;
  for (size_t recalls = 0; !left.empty() && recalls < kRecallsAtOnce; left.pop_back()) {
    if (left.size() % kInodesInOneTurn == 0) co_await yieldToNetwork(env_.reactor);
    if (!isWatched(left.back())) continue;
    recalls += leases_.table().holders(left.back()).size();
    leases_.recall(recalled.emplace_back(left.back()));
  }
  co_return recalled;
}

// The watch is in force even if its request was interrupted. An empty `left` means that the request
// ended before all sessions had reclaimed, so the leases are not listed yet.
Task<void> Server::finishWatch(std::vector<InodeId> left) {
  constexpr Duration kTimeToAnswer = 50ms;
  if (left.empty()) {
    // A dead session may linger for long, so the sessions that are back do not wait for it.
    for (size_t listedAt = 0; sessions_.unreclaimed() != 0;) {
      if (left.empty() &&
          std::exchange(listedAt, sessions_.unreclaimed()) != sessions_.unreclaimed())
        left = co_await leasedInodes(env_.reactor, leases_.table());
      if (co_await stopped_.waitFor(kTimeToAnswer)) co_return;
      co_await recallWatched(left);
    }
    left = co_await leasedInodes(env_.reactor, leases_.table());
  }
  while (!left.empty()) {
    if (co_await stopped_.waitFor(kTimeToAnswer)) break;
    co_await recallWatched(left);
  }
}

// Every open that begins after this has completed is recorded.
Task<Result<void>> Server::announceWatch(Caller& caller) {
  // After a restart, the table lacks leases. A claim on no inode waits only for the reclaims.
  Leases::Claim reclaims(leases_, caller, {}, ClaimKind::kChange, {});
  const auto reclaimed = co_await reclaims.wait();
  if (!reclaimed && !stopped_.isSet()) scope_.spawn(finishWatch({}));
  CO_TRY(reclaimed);
  std::vector<InodeId> left = co_await leasedInodes(env_.reactor, leases_.table());
  while (!left.empty()) {
    auto recalled = co_await recallWatched(left);
    for (InodeId ino : recalled) {
      Leases::Claim claim(leases_, caller, {}, ClaimKind::kChange, {ino});
      if (claim.ready()) continue;
      const auto returned = co_await claim.wait();
      if (!returned && !left.empty() && !stopped_.isSet())
        scope_.spawn(finishWatch(std::exchange(left, {})));
      CO_TRY(returned);
    }
  }
  co_return Result<void>{};
}

}  // namespace cairn::mds
