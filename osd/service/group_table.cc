#include "osd/service/group_table.h"

#include <algorithm>

#include "common/base/assert.h"
#include "osd/service/pool_kind.h"

namespace cairn::osd {
namespace {

uint64_t incarnationOf(const ClusterMap& map, OsdId id) {
  const OsdEntry* osd = map.osd(id);
  return osd == nullptr ? 0 : osd->incarnation;
}

}  // namespace

Result<bool> isGivenUp(Store& store, const PlacementGroup& group, GroupId stored) {
  if (!group.emptied) return false;
  auto state = store.groupState(stored);
  TRY(state);
  // An empty member may have received the committed number just below the first new mutation.
  return state->last != ChunkVersion{} && state->last.value + 1 < firstNumber(group.emptied).value;
}

ChunkVersion Group::take(uint64_t count) {
  const uint64_t first = next_;
  next_ += count;
  for (uint64_t n = first; n < next_; ++n) open_.insert(open_.end(), n);
  return ChunkVersion{first};
}

void Group::settle(ChunkVersion first, uint64_t count) {
  for (uint64_t n = first.value; n < first.value + count; ++n) {
    const size_t erased = open_.erase(n);
    CAIRN_ASSERT(erased == 1, "a number is settled once");
  }
  changed.fire();
}

ChunkVersion Group::committed() const {
  return ChunkVersion{(open_.empty() ? next_ : *open_.begin()) - 1};
}

void Group::follow(Joiner& joiner) const {
  joiner.tracked = joiner.following = true;
  joiner.followsFrom = ChunkVersion{next_};
}

bool Group::lacksNothing(const Joiner& joiner) const {
  return joiner.following && joiner.behind.empty() && joiner.working.empty() &&
         committed().value + 1 >= joiner.followsFrom.value;
}

Result<void> Group::counts(OsdId member) const {
  if (std::ranges::count(inSync, member) != 0) return {};
  return fail(Errc::kUnavailable,
              "osd." + std::to_string(member.value) + " is not in sync any more");
}

bool Group::lacksCommitted(OsdId member) const {
  const auto found = joiners.find(member);
  // A member in neither list left during a mutation, and may be back as a joiner before our map
  // shows it.
  if (found == joiners.end()) return !counts(member);
  const Joiner& joiner = *found->second;
  return !joiner.announced && !(joiner.listed && lacksNothing(joiner));
}

GroupRef GroupTable::find(GroupId id) const {
  auto it = groups_.find(id);
  return it == groups_.end() ? nullptr : it->second;
}

const PlacementGroup* GroupTable::lists(GroupId id) const {
  if (!map_.map()) return nullptr;
  auto found = map_.map()->group(id.pool, id.pg);
  return found ? *found : nullptr;
}

const Pool* GroupTable::pool(GroupId id) const {
  return map_.map() ? map_.map()->pool(id.pool) : nullptr;
}

bool GroupTable::readable(GroupId id) const {
  const PlacementGroup* now = lists(id);
  return now != nullptr && now->inSync() >= pool(id)->needed();
}

bool GroupTable::writesAwaitRecovery() const {
  for (const auto& [id, group] : groups_) {
    if (!group->active || group->joiners.empty()) continue;
    const PlacementGroup* members = lists(id);
    if (members != nullptr && members->inSync() < pool(id)->minSize) return true;
  }
  return false;
}

bool GroupTable::readableWithout(GroupId id, OsdId member) const {
  const PlacementGroup* now = lists(id);
  if (now == nullptr) return true;
  PlacementGroup without = *now;
  std::erase(without.osds, member);
  return without.inSync() >= pool(id)->needed();
}

void GroupTable::end(const GroupRef& group) {
  group->over = true;
  group->active = false;
  for (auto& [id, joiner] : group->joiners) joiner->over = true;
  group->changed.fire();
}

std::shared_ptr<UnderWay> GroupTable::underWay(GroupId id) {
  std::weak_ptr<UnderWay>& known = underWay_[id];
  auto underWay = known.lock();
  if (!underWay) known = underWay = std::make_shared<UnderWay>(reactor_);
  return underWay;
}

// `before`: our previous primaryship of the group, if any.
void GroupTable::begin(GroupId id, const GroupRef& before) {
  auto group = std::make_shared<Group>(reactor_, id, underWay(id));
  groups_[id] = group;
  followJoiners(*group, *lists(id));
  // The MDS may still act on an earlier announcement. Peering excludes these joiners.
  if (before)
    for (auto& [member, joiner] : group->joiners)
      if (auto was = before->joiners.find(member); was != before->joiners.end())
        joiner->announced = was->second->announced;
  onNew_(group);
}

void GroupTable::followJoiners(Group& group, const PlacementGroup& lists) const {
  std::erase_if(group.joiners, [&](auto& item) {
    if (std::ranges::count(lists.joining, item.first) != 0 &&
        lists.shardOf(item.first) == item.second->shard)
      return false;
    item.second->over = true;
    return true;
  });
  for (OsdId id : lists.joining) {
    auto& joiner = group.joiners[id];
    if (!joiner) joiner = std::make_shared<Joiner>();
    joiner->id = id;
    joiner->shard = lists.shardOf(id);
    joiner->incarnation = incarnationOf(*map_.map(), id);
  }
}

void GroupTable::follow() {
  if (closed_ || !map_.map()) return;
  const bool lapsed = std::exchange(lapses_, map_.lapses()) != map_.lapses();
  auto ours = [&](const PlacementGroup& g) {
    return !g.osds.empty() && g.osds.front() == map_.self();
  };
  std::map<GroupId, GroupRef> ended;
  std::erase_if(groups_, [&](auto& item) {
    const PlacementGroup* now = lists(item.first);
    if (!lapsed && now != nullptr && ours(*now) && goesOn(*item.second, *now)) {
      followJoiners(*item.second, *now);
      followMembers(*item.second);
      item.second->changed.fire();
      return false;
    }
    end(item.second);
    ended[item.first] = item.second;
    return true;
  });
  for (const auto& [poolId, pool] : map_.map()->pools)
    for (uint32_t i = 0; i < pool.pgs.size(); ++i) {
      const GroupId id{poolId, PgIndex{i}};
      if (ours(pool.pgs[i]) && !groups_.contains(id)) begin(id, ended[id]);
    }
}

// When a group becomes unreadable, the MDS may return former members to the in-sync list. We may
// miss the map that had too few, so an unexpected member also ends the primaryship.
bool GroupTable::goesOn(const Group& group, const PlacementGroup& lists) const {
  if (!group.active) return true;
  // A joiner that has restarted may run on an older copy of its store, without the data that we
  // have sent. The next primaryship withdraws its announcement and compares it again.
  for (const auto& [id, joiner] : group.joiners)
    if (std::ranges::count(lists.joining, id) != 0 &&
        joiner->incarnation != incarnationOf(*map_.map(), id))
      return false;
  return lists.inSync() >= pool(group.id)->needed() &&
         std::ranges::all_of(lists.osds, [&](OsdId id) {
           const auto joiner = group.joiners.find(id);
           return std::ranges::count(group.inSync, id) != 0 ||
                  (joiner != group.joiners.end() && joiner->second->announced);
         });
}

PoolKind& GroupTable::kind(GroupId id) const {
  const Pool* of = pool(id);
  return of != nullptr && of->erasureCoded() ? *erasure_ : *replicated_;
}

void GroupTable::followMembers(Group& group) const {
  if (!group.active) return;
  const PoolKind& rules = kind(group.id);
  const PlacementGroup& now = *lists(group.id);
  if (rules.commits(*pool(group.id), now)) group.committable = true;
  group.inSync = now.osds;
  group.alone = group.committable && rules.mayReturn(now).empty();
}

void GroupTable::activate(const GroupRef& group, ChunkVersion last, MapEpoch epoch) {
  group->begin(last, epoch);
  group->active = true;
  followMembers(*group);
  group->changed.fire();
}

void GroupTable::restart(const GroupRef& group) {
  if (group->over) return;
  end(group);
  groups_.erase(group->id);
  const PlacementGroup* now = lists(group->id);
  if (!closed_ && now != nullptr && !now->osds.empty() && now->osds.front() == map_.self())
    begin(group->id, group);
}

void GroupTable::close() {
  closed_ = true;
  for (auto& [id, group] : groups_) end(group);
  groups_.clear();
}

}  // namespace cairn::osd
