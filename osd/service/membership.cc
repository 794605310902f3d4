#include "osd/service/membership.h"

#include <algorithm>

#include "common/logging/log.h"
#include "osd/service/pool_kind.h"

namespace cairn::osd {

namespace {
constexpr Duration kRetry = 50ms;
constexpr Duration kLeaseCheck = 100ms;
}  // namespace

Membership::Membership(Env& env, MapState& map, GroupTable& groups, MapSource& source)
    : env_(env), map_(map), groups_(groups), source_(source), work_(env.reactor) {}

// True if the MDS does not count `member` as in sync and cannot start to: the group's epoch is
// newer than any of our announcements.
bool Membership::excluded(const GroupId& group, const PlacementGroup& lists, OsdId member,
                          const Wish& wish) const {
  const bool returns = std::ranges::count(groups_.kind(group).mayReturn(lists), member) != 0;
  return std::ranges::count(lists.osds, member) == 0 && !returns && lists.epoch > wish.announcedAt;
}

void Membership::forget(const Key& key, const GroupRef& group) {
  if (auto wish = wishes_.find(key); wish != wishes_.end() && wish->second.group.lock() == group)
    wishes_.erase(wish);
}

Task<Result<void>> Membership::exclude(GroupRef group, OsdId member) {
  const Key key{group->id, member};
  Wish& mine = wishes_[key];
  if (mine.synced || mine.group.lock() != group) mine = {};
  mine.group = group;
  if (auto joiner = group->joiners.find(member);
      joiner != group->joiners.end() && joiner->second->announced)
    if (const PlacementGroup* lists = groups_.lists(group->id)) mine.announcedAt = lists->epoch;
  const Wish wish = mine;
  work_.set();
  while (true) {
    std::optional<Error> why;
    const PlacementGroup* lists = groups_.lists(group->id);
    if (group->over || stopped_)
      why.emplace(Errc::kStaleEpoch, "not the primary any more");
    else if (!map_.leased())
      why.emplace(Errc::kUnavailable,
                  "the lease ended before a member could be removed from the group");
    else if (lists == nullptr || excluded(group->id, *lists, member, wish))
      break;
    else if (!groups_.readableWithout(group->id, member))
      why.emplace(Errc::kUnavailable,
                  "osd." + std::to_string(member.value) +
                      " fails its requests, but the group cannot be read without it");
    if (why) {
      forget(key, group);
      co_return fail(*why);
    }
    co_await group->changed.event().waitFor(kLeaseCheck);
  }
  if (auto joiner = group->joiners.find(member); joiner != group->joiners.end())
    joiner->second->announced = false;
  co_return Result<void>{};
}

Task<Result<void>> Membership::excludeIfUnavailable(GroupRef group, OsdId member, Error why) {
  const PlacementGroup* lists = groups_.lists(group->id);
  if (why.code != Errc::kUnavailable || member == map_.self() || group->over || lists == nullptr)
    co_return Result<void>{};
  // With fewer members, the group would refuse writes. And although the member would miss none, it
  // could then return only through recovery.
  if (lists->inSync() <= groups_.pool(group->id)->minSize) co_return Result<void>{};
  env_.log.warning("a member does not answer and is removed from the group",
                   {{"osd", member.value}, {"group", group->id.pg.value}, {"reason", why.message}});
  co_return co_await exclude(group, member);
}

Task<Result<void>> Membership::excludeComplete(GroupRef group) {
  const std::vector<OsdId> others = groups_.lists(group->id)->complete;
  for (OsdId id : others) CO_TRY(co_await exclude(group, id));
  co_return Result<void>{};
}

void Membership::announce(const GroupRef& group, Joiner& joiner) {
  joiner.announced = true;
  wishes_[{group->id, joiner.id}] = {.synced = true, .announcedAt = {}, .group = group};
  work_.set();
}

// Returns the reports still to send. Drops fulfilled requests and those of ended primaryships.
std::vector<GroupReport> Membership::due() {
  std::vector<GroupReport> reports;
  std::erase_if(wishes_, [&](auto& item) {
    const auto& [group, member] = item.first;
    const GroupRef ours = groups_.find(group);
    const PlacementGroup* lists = groups_.lists(group);
    const Wish& wish = item.second;
    if (!ours || lists == nullptr || wish.group.lock() != ours) return true;
    if (wish.synced) {
      // Do not repeat the announcement of an earlier primaryship.
      auto joiner = ours->joiners.find(member);
      if (joiner == ours->joiners.end() || !joiner->second->announced || !joiner->second->tracked)
        return true;
    } else if (excluded(group, *lists, member, wish)) {
      return true;
    }
    reports.push_back({group, lists->epoch, member, wish.synced});
    return false;
  });
  return reports;
}

Task<void> Membership::run() {
  while (!stopped_) {
    std::vector<GroupReport> reports = due();
    if (reports.empty() || !map_.leased()) {
      work_.reset();
      if (reports.empty())
        co_await work_.wait();
      else
        co_await work_.waitFor(kLeaseCheck);
      continue;
    }
    // Failure reports come first, because writes wait for them.
    std::ranges::partition(reports, [](const GroupReport& r) { return !r.synced; });
    const MapEpoch before = map_.epoch();
    auto told = co_await source_.report(std::move(reports));
    if (stopped_ || (told && map_.epoch() != before)) continue;
    if (!told)
      env_.log.warning("a change in a group could not be reported to the MDS",
                       {{"reason", told.error().text()}});
    work_.reset();
    co_await work_.waitFor(kRetry);
  }
}

void Membership::stop() {
  stopped_ = true;
  work_.set();
}

}  // namespace cairn::osd
