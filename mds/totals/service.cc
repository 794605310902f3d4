#include "mds/totals/service.h"

#include "common/base/snapshot_inodes.h"
#include "common/logging/log.h"
#include "mds/server/yield.h"

namespace cairn::mds {
namespace {
constexpr size_t kEntriesPerStep = 64;
constexpr Duration kWorkPerRequest = 100ms;
// The client of a count that stays paused for so long has gone.
constexpr Duration kLongestCountPause = 10s;
constexpr size_t kMaxCounts = 256;
}  // namespace

TotalsService::TotalsService(Env& env, StateMachine& state, size_t limit)
    : env_(env), state_(state), memo_(limit), turn_(env.reactor) {
  state_.observeInodes([this](const Inode& inode) { memo_.changed(inode); });
}

Task<Result<OutMessage>> TotalsService::answer(schema::TotalsRequest::Reader request) {
  auto count = resumeOrBegin(InodeId{request.getDir()}, request.getResume());
  CO_TRY(count);
  ++working_;
  const auto result = co_await work(*count);
  --working_;
  CO_TRY(result);
  CO_TRY(state_.inode(count->top()));  // a removed snapshot would leave partial sums
  if (memo_.full() && !std::exchange(warned_, true))
    env_.log.warning("some directories are counted anew for each request; raise mds.kept_totals");

  OutMessage out;
  auto reply = out.body<schema::MdsReply>().initTotals();
  if (const std::optional<TreeSums>& sums = *result) {
    reply.setFiles(sums->files);
    reply.setDirectories(sums->directories);
    reply.setApparentBytes(sums->apparentBytes);
    reply.setStoredBytes(sums->storedBytes);
    reply.setChangedNs(sums->changedNs);
  } else {
    reply.setResume(env_.random.next() | 1);
    paused_.emplace(reply.getResume(), Paused{std::move(*count), env_.reactor.now()});
  }
  co_return out;
}

Result<TreeCount> TotalsService::resumeOrBegin(InodeId dir, uint64_t token) {
  // The key's rights were checked for `dir`, so the token must not lead to another directory.
  if (auto paused = paused_.extract(token); paused && paused.mapped().count.top() == dir)
    return std::move(paused.mapped().count);
  const auto top = state_.inode(dir);
  TRY(top);
  if (!top->isDirectory()) return fail(Errc::kNotDirectory, "only a directory has totals");
  if (viewOf(dir) == kListView) return fail(Errc::kInvalid, "name one snapshot, not all of .snap");
  const TimePoint old = env_.reactor.now() - kLongestCountPause;
  std::erase_if(paused_, [old](const auto& paused) { return paused.second.since < old; });
  if (working_ + paused_.size() >= kMaxCounts)
    return fail(Errc::kBusyTryLater, "too many directories are being counted at once");
  return TreeCount(state_, memo_, dir);
}

// All counts together take one step in each turn of the event loop.
Task<Result<std::optional<TreeSums>>> TotalsService::work(TreeCount& count) {
  const TimePoint end = env_.reactor.now() + kWorkPerRequest;
  while (true) {
    const auto turn = co_await turn_.lock();
    co_await yieldToNetwork(env_.reactor, 1us);
    const auto sums = count.advance(kEntriesPerStep);
    if (!sums || *sums || env_.reactor.now() >= end) co_return sums;
  }
}

}  // namespace cairn::mds
