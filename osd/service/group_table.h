// The placement groups that this OSD leads: whether they are active, the numbering of their
// mutations, and the progress of their joiners.
//
// One Group object is one primaryship. It begins when a map makes this OSD the primary. It ends
// when a map no longer does so. It also ends when the lease expires, because another OSD may then
// become primary without our knowledge. A task that works for a group holds a reference, and checks
// `over` after every wait.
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

// The smallest mutation number that an OSD may use if it becomes primary in this epoch.
constexpr ChunkVersion firstNumber(MapEpoch epoch) {
  return ChunkVersion{epoch.value << 32};
}

// True if the store's data of the group was declared lost (PlacementGroup::emptied). Such data must
// not be used, and Recovery removes it. `stored` is the group's id in the store.
Result<bool> isGivenUp(Store& store, const PlacementGroup& group, GroupId stored);

class PoolKind;
struct Sharing;  // sharer.cc

// A member that is being brought up to date.
struct Joiner {
  OsdId id;
  uint8_t shard = 0;  // its assigned shard; if that changes, recovery restarts
  // Once `tracked` is set, every mutation either reaches the joiner or adds its chunk to `behind`.
  bool tracked = false;
  bool following = false;  // true while new mutations are sent to the joiner
  bool listed = false;     // set once the initial backlog has been added to `behind`
  // The blocks in which the joiner may differ from the primary. Complete once `listed` is set.
  Backlog behind;
  std::multiset<ChunkId> working;  // chunks taken from `behind` and now being made equal
  std::set<ChunkId> cloned;        // the source chunk of each clone that the joiner missed
  std::shared_ptr<Sharing> sharing;
  // The number of fills (Store::fill) that the joiner was sent and still treats as uncommitted.
  size_t fills = 0;
  // The joiner may have missed mutations in flight that have numbers below this one.
  ChunkVersion followsFrom;
  // True if the MDS may already count the joiner as in sync. A mutation is then acknowledged only
  // if it is durable on the joiner, or if the MDS has confirmed the joiner's exclusion.
  bool announced = false;
  TimePoint failedAt{};  // when its recovery last failed
  bool over = false;     // set once the joiner leaves or is in sync, or the primaryship ends

  [[nodiscard]] bool lacks(ChunkId chunk) const {
    return behind.contains(chunk) || working.contains(chunk);
  }
};

// Counts a group's mutations in flight, including those from earlier primaryships.
struct UnderWay {
  explicit UnderWay(Reactor& reactor) : ended(reactor) {}
  size_t count = 0;
  Pulse ended;
};

// Counts one mutation in UnderWay for as long as this object lives.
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
  // Set once all in-sync members hold the same data and no other OSD can serve the group. Cleared
  // when the primaryship ends.
  bool active = false;
  // Set once the active group has enough in-sync members (PoolKind::commits). From then on, the
  // data that they agreed on at activation counts as committed. Until then, clients are not served:
  // this OSD may have the only copy of an unacknowledged change, which would be lost if this OSD
  // failed.
  bool committable = false;
  // True if `committable` is set and every absent OSD must go through recovery before it can be in
  // sync again (PoolKind::mayReturn is empty).
  bool alone = false;
  bool over = false;
  // The members that were made equal at activation, or have been recovered since.
  std::vector<OsdId> inSync;
  std::map<OsdId, std::shared_ptr<Joiner>> joiners;
  const std::shared_ptr<UnderWay> mutations;
  // The greatest GroupState::trimmed of the in-sync members. Removals up to this number may be
  // missing from their histories.
  ChunkVersion trimmed;
  Pulse changed;  // fires when a field above, the map or the committed number changes

  // ---- Numbers of mutations ----
  // Sets the first number of this primaryship, so that no number of the group is used twice, even
  // one that was never recorded. The numbers start at firstNumber(epoch) or above. They also leave
  // a gap after `last`, for a primary that restarts within one epoch: its last mutations before the
  // restart may be stored only on other members.
  void begin(ChunkVersion last, MapEpoch epoch) {
    constexpr uint64_t kMostUnderWay = 1 << 20;
    next_ = first_ = std::max(last.value + kMostUnderWay, firstNumber(epoch).value);
  }
  // No mutation of this primaryship has a smaller number.
  [[nodiscard]] ChunkVersion first() const { return ChunkVersion{first_}; }
  // Takes `count` consecutive numbers and returns the first. Each stays open until settle().
  ChunkVersion take(uint64_t count);
  // Call when the mutation is durable on all in-sync members, or on none.
  void settle(ChunkVersion first, uint64_t count);
  // Each mutation up to this number is settled: it is durable on all in-sync members, or on none.
  [[nodiscard]] ChunkVersion committed() const;
  // The committed number to send to members. Changes up to that number are never rechecked. So the
  // result is 0 unless `alone` is set. Without `alone`, an absent OSD with extra or missing changes
  // could return as an in-sync member.
  [[nodiscard]] ChunkVersion told() const { return alone ? committed() : ChunkVersion{}; }

  // True if `member` may lack committed changes, as a joiner may. If false, each mutation sent to
  // `member` must carry the committed number. The reason: the mutation may overwrite or remove the
  // slot of a change that was just committed, and a member that gives up a slot must record the
  // slot's change as committed (erasure/staged_slots.h).
  [[nodiscard]] bool lacksCommitted(OsdId member) const;
  // Call before relying on `member`'s copy of a chunk, while that chunk is locked. kUnavailable if
  // `member` is not in sync: its copy may then lack acknowledged writes, whatever its version.
  [[nodiscard]] Result<void> counts(OsdId member) const;
  // Starts sending mutations to `joiner`: every mutation that begins after this call.
  void follow(Joiner& joiner) const;
  // True if the backlog is empty and all mutations that began before follow() have ended.
  [[nodiscard]] bool lacksNothing(const Joiner& joiner) const;

 private:
  uint64_t next_ = 1, first_ = 1;
  std::set<uint64_t> open_;
};

using GroupRef = std::shared_ptr<Group>;

class GroupTable {
 public:
  // `map` must outlive this object. `onNew` is called when a primaryship begins, and activates the
  // group.
  GroupTable(Reactor& reactor, const MapState& map, std::function<void(GroupRef)> onNew)
      : reactor_(reactor), map_(map), onNew_(std::move(onNew)) {}

  // To be called before anything else.
  void setKinds(PoolKind& replicated, PoolKind& erasure) {
    replicated_ = &replicated;
    erasure_ = &erasure;
  }

  // Call when the map or the lease has changed.
  void follow();
  // Null if this OSD is not the group's primary.
  [[nodiscard]] GroupRef find(GroupId id) const;
  // Call when the members have been made equal. `epoch` is the group's epoch at that time. `last`
  // is the greatest number that any member has seen.
  void activate(const GroupRef& group, ChunkVersion last, MapEpoch epoch);
  // Call when a mutation's outcome is unknown: the members must be made equal before the group
  // serves again. Begins a new primaryship if we are still the primary.
  void restart(const GroupRef& group);
  // Ends all primaryships for good.
  void close();

  [[nodiscard]] const std::map<GroupId, GroupRef>& all() const { return groups_; }
  // The group's entry in the current map, or null.
  [[nodiscard]] const PlacementGroup* lists(GroupId id) const;
  [[nodiscard]] const Pool* pool(GroupId id) const;
  // If the pool is not in the map, returns the replicated kind. Its checks then refuse the group.
  [[nodiscard]] PoolKind& kind(GroupId id) const;
  // True if enough members are in sync to read all of the group's data. When an active group
  // becomes unreadable, follow() restarts its primaryship, because the MDS may then return former
  // members to the in-sync list.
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
  // Includes groups that we have stopped leading, while they have mutations in flight.
  std::map<GroupId, std::weak_ptr<UnderWay>> underWay_;
  PoolKind* replicated_ = nullptr;
  PoolKind* erasure_ = nullptr;
  uint64_t lapses_ = 0;
  bool closed_ = false;
};

}  // namespace cairn::osd
