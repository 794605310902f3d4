#include "osd/service/erasure/slot_sweeper.h"

#include <algorithm>

#include "osd/service/erasure/shard_ids.h"

namespace cairn::osd {

namespace {
constexpr Duration kSweepEvery = 1s;
constexpr size_t kSweptAtOnce = 256;  // chunks
}  // namespace

void SlotSweeper::begin() {
  if (!std::exchange(sweeping_, true)) scope_.spawn(sweepIdle());
}

Task<Result<void>> SlotSweeper::sweep(GroupRef group, std::vector<ChunkId> chunks) {
  for (size_t at = 0; at < chunks.size(); at += kSweptAtOnce) {
    const auto from = chunks.begin() + static_cast<ptrdiff_t>(at);
    const size_t count = std::min(kSweptAtOnce, chunks.size() - at);
    CO_TRY(co_await sweepSome(group, {from, from + static_cast<ptrdiff_t>(count)}));
  }
  co_return Result<void>{};
}

Task<Result<void>> SlotSweeper::sweepSome(GroupRef group, std::vector<ChunkId> chunks) {
  if (group->over) co_return fail(Errc::kStaleEpoch, "not the primary any more");
  // The next primaryship waits for this sweep, which therefore cannot remove its slots.
  const Counted counted(group->mutations);
  for (ChunkId id : chunks) {
    while (slots_.closed(id)) {  // another sweep is running
      if (group->over) co_return fail(Errc::kStaleEpoch, "not the primary any more");
      co_await group->changed.wait();
    }
    if (group->over) co_return fail(Errc::kStaleEpoch, "not the primary any more");
    slots_.close(group, id);
  }
  Result<void> done = fail(Errc::kBadMessage, "a member's answer is not readable");
  try {
    done = co_await trySweep(group, chunks);
  } catch (const kj::Exception&) {  // `done` already holds the error
  }
  for (ChunkId id : chunks) {
    if (done)
      slots_.removed(id);
    else
      slots_.reopen(id);
  }
  group->changed.fire();
  co_return done;
}

Task<Result<void>> SlotSweeper::trySweep(GroupRef group, const std::vector<ChunkId>& chunks) {
  Mutation gone;
  gone.kind = Mutation::Kind::kRemove;
  for (ChunkId id : chunks) {
    while (true) {
      if (group->over) co_return fail(Errc::kStaleEpoch, "not the primary any more");
      auto last = slots_.settled(id);
      if (last && group->committed() >= *last) break;
      co_await group->changed.wait();
    }
    gone.removed.push_back(staged(id));
  }
  std::ranges::sort(gone.removed);
  const PlacementGroup* lists = groups_.lists(group->id);
  if (lists == nullptr) co_return fail(Errc::kStaleEpoch, "the group is gone");
  const ChunkVersion committed = group->told();
  if (!committed) co_return fail(Errc::kUnavailable, "absent OSDs may return and need the slots");
  std::vector<Task<Result<void>>> sends;
  for (OsdId id : lists->osds)
    sends.push_back(replicator_.send(group, id, lists->shardOf(id), gone, {}, committed));
  const size_t counted = sends.size();
  std::vector<std::shared_ptr<Joiner>> following;
  for (const auto& [id, joiner] : group->joiners) {
    if (!joiner->following) continue;
    following.push_back(joiner);
    sends.push_back(replicator_.send(group, id, joiner->shard, gone, {},
                                     group->lacksCommitted(id) ? ChunkVersion{} : committed));
  }
  const auto results = co_await whenAll(env_.reactor, std::move(sends));
  for (size_t i = 0; i < results.size(); ++i) {
    if (results[i]) continue;
    if (i < counted || following[i - counted]->announced) co_return fail(results[i].error());
    following[i - counted]->following = false;  // until its recovery is retried
  }
  co_return Result<void>{};
}

// Writes wait for a sweep of their chunk, so a sweep should not wait for a timeout.
bool SlotSweeper::allAnswer(const GroupRef& group) {
  const PlacementGroup* lists = groups_.lists(group->id);
  if (lists == nullptr) return true;
  const auto silent =
      std::ranges::find_if(lists->osds, [&](OsdId id) { return members_.isSuspect(id); });
  if (silent != lists->osds.end()) members_.ping(*silent);
  return silent == lists->osds.end();
}

Task<void> SlotSweeper::sweepIdle() {
  while (!slots_.empty()) {
    if (co_await stop_.waitFor(kSweepEvery)) break;
    slots_.forgetOthers();
    for (auto& [group, chunks] : slots_.idleSince(env_.reactor.now() - kSweepEvery))
      if (!stop_.isSet() && allAnswer(group)) (void)co_await sweep(group, std::move(chunks));
  }
  sweeping_ = false;
}

}  // namespace cairn::osd
