// The placement groups whose primary this OSD is: whether they are served already, the numbers of
// their mutations, and how far those who are joining have come.
//
// One Group object is one primaryship: from when a map made this OSD the primary until a map says
// otherwise, or until the lease has lapsed: in that time another OSD may have been the primary,
// unseen. Whoever works for a group holds a reference, and looks at `over` after every wait.
//
// One reactor thread; nothing here suspends.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "common/base/ids.h"
#include "common/cluster/cluster_map.h"
#include "common/reactor/pulse.h"
#include "osd/service/backlog.h"
#include "osd/service/map_state.h"
#include "osd/store.h"

namespace cairn::osd {

// The smallest number of a mutation whose primary begins to lead in this epoch.
constexpr ChunkVersion firstNumber(MapEpoch epoch) {
  return ChunkVersion{epoch.value << 32};
}

// What the store has of the group (by its name there) was given up for lost with all of the
// group's data (PlacementGroup::emptied): nobody may rely on it, and Recovery removes it.
Result<bool> isGivenUp(Store& store, const PlacementGroup& group, GroupId stored);

class PoolKind;
struct Sharing;  // sharer.cc

// An OSD that belongs to a group and lacks something.
struct Joiner {
  OsdId id;
  uint8_t shard = 0;  // which it is to hold; with another one it begins anew
  // From when this is set, every mutation either reaches it or its chunk is put into `behind`.
  bool tracked = false;
  bool following = false;  // it is sent new mutations
  bool listed = false;     // `behind` has had all that it lacked
  // Where it may differ from us, once what it lacked at the beginning was listed.
  Backlog behind;
  std::multiset<ChunkId> working;  // taken from `behind`, being made equal
  std::set<ChunkId> cloned;        // sources of clones that it was not sent
  std::shared_ptr<Sharing> sharing;
  size_t fills = 0;  // it was sent, and not told that they are committed (Store::fill)
  // Mutations below this may have passed it by while they were under way.
  ChunkVersion followsFrom;
  // The MDS may count it as in sync from now on: so a mutation is acknowledged only if it is
  // durable there, or the MDS has confirmed that it is not counted.
  bool announced = false;
  TimePoint failedAt{};  // its recovery, last
  bool over = false;     // it left the group, or is in sync

  [[nodiscard]] bool lacks(ChunkId chunk) const {
    return behind.contains(chunk) || working.contains(chunk);
  }
};

// How many mutations are under way in a group, whichever primaryship they began in.
struct UnderWay {
  explicit UnderWay(Reactor& reactor) : ended(reactor) {}
  size_t count = 0;
  Pulse ended;
};

// One of them, while it lives.
class Counted {
 public:
  explicit Counted(std::shared_ptr<UnderWay> underWay) : underWay_(std::move(underWay)) {
    ++underWay_->count;
  }
  Counted(const Counted&) = delete;
  Counted& operator=(const Counted&) = delete;
  ~Counted() {
    if (--underWay_->count == 0) underWay_->ended.fire();
  }

 private:
  const std::shared_ptr<UnderWay> underWay_;
};

class Group {
 public:
  Group(Reactor& reactor, GroupId group, std::shared_ptr<UnderWay> underWay)
      : id(group), mutations(std::move(underWay)), changed(reactor) {}

  const GroupId id;
  // All who are in sync hold the same, and nobody serves the group but us.
  bool active = false;
  // What they hold is committed: at some moment since it is active they were enough for that. (A
  // change that reached us alone, and was never acknowledged, could still vanish with us.)
  bool committable = false;
  // Nobody who was away can come into sync as they were.
  bool alone = false;
  bool over = false;
  std::vector<OsdId> inSync;  // since it is active: made equal then, or brought up to date
  std::map<OsdId, std::shared_ptr<Joiner>> joiners;
  const std::shared_ptr<UnderWay> mutations;
  ChunkVersion trimmed;  // the greatest of all who are in sync
  Pulse changed;         // any of the above, the map, or what is committed

  // ---- Numbers of mutations ----
  // No two primaries of a group use the same numbers, also where nothing was recorded under one,
  // nor two processes in one epoch: what the first had under way may be with others alone.
  void begin(ChunkVersion last, MapEpoch epoch) {
    constexpr uint64_t kMostUnderWay = 1 << 20;
    next_ = first_ = std::max(last.value + kMostUnderWay, firstNumber(epoch).value);
  }
  // No mutation of this primaryship has a smaller number.
  [[nodiscard]] ChunkVersion first() const { return ChunkVersion{first_}; }
  // The first of `count` numbers. Each is open until it is settled.
  ChunkVersion take(uint64_t count);
  // The mutation is durable on all who are in sync, or on none of them.
  void settle(ChunkVersion first, uint64_t count);
  // Everything up to here is durable on all who are in sync.
  [[nodiscard]] ChunkVersion committed() const;
  // What members in sync are told of that; what they have been told nobody looks at again. So it
  // is nothing while others, who may have more or less, could be in sync with them tomorrow.
  [[nodiscard]] ChunkVersion told() const { return alone ? committed() : ChunkVersion{}; }

  // Who is joining may lack some of what is committed. As soon as it does not it is told what is,
  // with every mutation: one of them may take away a slot that is committed since it was told last.
  [[nodiscard]] bool lacksCommitted(OsdId member) const;
  // kUnavailable if `member` is not in sync any more: what it has may be older than what was
  // acknowledged, whatever its number. To be asked with the chunk locked.
  [[nodiscard]] Result<void> counts(OsdId member) const;
  // `joiner` is sent every mutation that begins from now on.
  void follow(Joiner& joiner) const;
  // It lacks nothing: all that began before it followed has ended, and nothing is behind.
  [[nodiscard]] bool lacksNothing(const Joiner& joiner) const;

 private:
  uint64_t next_ = 1, first_ = 1;
  std::set<uint64_t> open_;
};

using GroupRef = std::shared_ptr<Group>;

class GroupTable {
 public:
  // `map` outlives it. `onNew` is told of each primaryship when it begins; it activates the group.
  GroupTable(Reactor& reactor, const MapState& map, std::function<void(GroupRef)> onNew)
      : reactor_(reactor), map_(map), onNew_(std::move(onNew)) {}

  // To be called before anything else.
  void setKinds(PoolKind& replicated, PoolKind& erasure) {
    replicated_ = &replicated;
    erasure_ = &erasure;
  }

  // The map or the lease has changed.
  void follow();
  // Null when we are not its primary.
  [[nodiscard]] GroupRef find(GroupId id) const;
  // The members have been made equal in `epoch` of the group; `last` is the greatest number that
  // any of them has seen.
  void activate(const GroupRef& group, ChunkVersion last, MapEpoch epoch);
  // A mutation's outcome is unknown: the members must be made equal before anything else happens in
  // the group. Begins a new primaryship if it is (still) ours.
  void restart(const GroupRef& group);
  // Nothing is served any more.
  void close();

  [[nodiscard]] const std::map<GroupId, GroupRef>& all() const { return groups_; }
  // What the map says of the group now; null if it is not there.
  [[nodiscard]] const PlacementGroup* lists(GroupId id) const;
  [[nodiscard]] const Pool* pool(GroupId id) const;
  // For a pool that is not in the map: the replicated kind, whose checks then refuse the group.
  [[nodiscard]] PoolKind& kind(GroupId id) const;
  // False when so few are in sync that not all of the group's data can be read. A group of which
  // that was true begins anew: others, who hold as much, may come into the list again.
  [[nodiscard]] bool readable(GroupId id) const;
  [[nodiscard]] bool readableWithout(GroupId id, OsdId member) const;

 private:
  void end(const GroupRef& group);
  void begin(GroupId id, const GroupRef& before);
  std::shared_ptr<UnderWay> underWay(GroupId id);
  static void followJoiners(Group& group, const PlacementGroup& lists);
  void followMembers(Group& group) const;
  bool goesOn(const Group& group, const PlacementGroup& lists) const;

  Reactor& reactor_;
  const MapState& map_;
  std::function<void(GroupRef)> onNew_;
  std::map<GroupId, GroupRef> groups_;
  // Also of groups that are not led here at the moment, for as long as anything is under way.
  std::map<GroupId, std::weak_ptr<UnderWay>> underWay_;
  PoolKind* replicated_ = nullptr;
  PoolKind* erasure_ = nullptr;
  uint64_t lapses_ = 0;
  bool closed_ = false;
};

}  // namespace cairn::osd
