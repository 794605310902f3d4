#include "osd/service/peering.h"

#include <algorithm>

#include "common/logging/log.h"
#include "osd/service/erasure/shard_ids.h"
#include "osd/service/pool_kind.h"

namespace cairn::osd {

namespace {

constexpr uint64_t kGroupsAtOnce = 64;
constexpr size_t kPage = 4096;
constexpr Duration kFirstPause = 20ms, kLongestPause = 200ms;

Changed behind(ChunkVersion version) {
  return {version, ChunkId{UINT64_MAX}, false};
}

}  // namespace

Result<std::vector<Changed>> changesHere(Store& store, GroupId group, ChunkVersion after) {
  std::vector<Changed> all;
  Changed from = behind(after);
  while (true) {
    auto page = store.changes(group, from, kPage);
    TRY(page);
    for (const Changed& c : *page) all.push_back({c.version, onWire(c.chunk), c.removed});
    if (page->size() < kPage) return all;
    from = page->back();
  }
}

Peering::Peering(Env& env, Store& store, MapState& map, GroupTable& groups, MapSource& source,
                 MemberCalls& members, Membership& membership, Replicator& replicator,
                 std::function<void(const Error&)> onStoreError)
    : env_(env),
      store_(store),
      map_(map),
      groups_(groups),
      source_(source),
      members_(members),
      membership_(membership),
      replicator_(replicator),
      onStoreError_(std::move(onStoreError)),
      groupsAtOnce_(env.reactor, kGroupsAtOnce) {}

Task<void> Peering::activate(GroupRef group) {
  Duration pause = kFirstPause;
  while (!group->over) {
    co_await groupsAtOnce_.acquire();
    Result<void> done = fail(Errc::kBadMessage, "a member's answer is not readable");
    try {
      done = co_await attempt(group);
    } catch (const kj::Exception&) {  // `done` already holds the error
    }
    groupsAtOnce_.release();
    if (done || group->over) break;
    env_.log.debug("a group is not ready", {{"pool", group->id.pool.value},
                                            {"group", group->id.pg.value},
                                            {"reason", done.error().text()}});
    co_await group->changed.event().waitFor(pause);
    pause = std::min(pause * 2, kLongestPause);
  }
}

Task<Result<void>> Peering::attempt(const GroupRef& group) {
  if (group->over) co_return fail(Errc::kStaleEpoch, "not the primary any more");
  if (!map_.leased()) co_return fail(Errc::kUnavailable, "no lease");
  const auto joiners = group->joiners;  // a copy: they may change while we wait
  for (const auto& [id, joiner] : joiners)
    if (joiner->announced) CO_TRY(co_await membership_.exclude(group, id));
  while (group->mutations->count != 0) {
    if (group->over) co_return fail(Errc::kStaleEpoch, "not the primary any more");
    co_await group->mutations->ended.event().waitFor(kLongestPause);
  }
  co_await replicator_.applied(group->id);
  if (group->over) co_return fail(Errc::kStaleEpoch, "not the primary any more");
  const PlacementGroup* lists = groups_.lists(group->id);
  const MapEpoch epoch = lists->epoch;
  if (map_.adopted() < epoch) {
    source_.poke();
    co_return fail(Errc::kUnavailable, "an OSD with an older map may still serve");
  }
  if (!groups_.readable(group->id))
    co_return fail(Errc::kUnavailable, "too few shards are in sync to read anything");
  const GroupId stored = inStore(group->id, lists->shardOf(map_.self()));
  auto givenUp = isGivenUp(store_, *lists, stored);
  CO_TRY(givenUp);
  if (*givenUp)
    co_return fail(Errc::kUnavailable, "the remains of the group's lost data are being removed");
  auto ours = store_.groupState(stored);
  if (!ours) onStoreError_(ours.error());  // another OSD must take over
  CO_TRY(ours);
  const std::vector<OsdId> others(lists->osds.begin() + 1, lists->osds.end());

  PoolKind& kind = groups_.kind(group->id);
  ChunkVersion from = ours->committed;
  if (!kind.changesReachAll()) {
    std::vector<Task<Result<MemberChanges>>> states;
    for (OsdId id : others) states.push_back(changesOf(group, id, ChunkVersion{UINT64_MAX}));
    // Members that do not reply are handled below.
    auto results = co_await whenAll(env_.reactor, std::move(states));
    for (auto& state : results)
      if (state) from = std::min(from, state->state.committed);
  }
  std::vector<Task<Result<MemberChanges>>> asks;
  for (OsdId id : others) asks.push_back(changesOf(group, id, from));
  auto answers = co_await whenAll(env_.reactor, std::move(asks));
  ChunkVersion committed = ours->committed, last = ours->last, trimmed = ours->trimmed;
  for (size_t i = 0; i < others.size(); ++i) {
    if (!answers[i]) {
      const Error why = answers[i].error();
      if (why.code == Errc::kStaleEpoch) (void)co_await source_.refresh(MapEpoch{epoch.value + 1});
      if (why.code != Errc::kUnavailable) co_return fail(why);
      env_.log.warning("a member does not answer and is removed from the group",
                       {{"osd", others[i].value}, {"reason", why.message}});
      CO_TRY(co_await membership_.exclude(group, others[i]));
      co_return fail(why);
    }
    committed = std::max(committed, answers[i]->state.committed);
    last = std::max(last, answers[i]->state.last);
    trimmed = std::max(trimmed, answers[i]->state.trimmed);
  }

  if (group->over) co_return fail(Errc::kStaleEpoch, "not the primary any more");
  if (kind.changesReachAll()) from = committed;
  auto here = changesHere(store_, stored, from);
  if (!here) onStoreError_(here.error());
  CO_TRY(here);
  Histories histories{committed, from, last, std::move(*here), {}};
  for (size_t i = 0; i < others.size(); ++i)
    histories.others.emplace_back(others[i], std::move(answers[i]->changes));
  CO_TRY(co_await kind.reconcile(group, std::move(histories)));

  // The result does not cover members that joined or left meanwhile.
  if (group->over || !map_.leased() || groups_.lists(group->id)->epoch != epoch)
    co_return fail(Errc::kUnavailable, "the group changed meanwhile");
  group->trimmed = trimmed;
  groups_.activate(group, std::max(last, committed), epoch);
  replicator_.activated(*group);
  co_return Result<void>{};
}

Task<Result<MemberChanges>> Peering::changesOf(GroupRef group, OsdId member, ChunkVersion after) {
  auto all = co_await members_.changes(member, group->id, behind(after));
  CO_TRY(all);
  while (all->more) {
    auto page = co_await members_.changes(member, group->id, all->changes.back());
    CO_TRY(page);
    all->changes.insert(all->changes.end(), page->changes.begin(), page->changes.end());
    all->more = page->more;
  }
  co_return all;
}

}  // namespace cairn::osd
