// The placement groups that this OSD *leads* (is the primary of). For each group, the table records
// whether the group is active, how its mutations are numbered, and how far its joining members
// (*joiners*) have come.
//
// One Group object is one primaryship: one term of this OSD as the primary of one group. The term
// begins when a cluster map makes this OSD the primary, and ends when this OSD is not the primary
// in a later map. The term also ends when this OSD gets a new lease on the map after the old lease
// has expired. During such a gap, another OSD may have been primary without our knowledge. A task
// that works for a group holds a GroupRef, and checks Group::over after every wait.
//
// The primary numbers the group's mutations. The *committed number* says how far the mutations are
// *settled*: each mutation up to that number is durable on all in-sync members, or has failed on
// all of them. The primary sends this number to the members with its mutations (Group::told).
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

// True if the group's data was declared lost (PlacementGroup::emptied), and the store still has
// data from before that declaration. Such data must not be used, and Recovery removes it. `stored`
// is the group's id in the store.
Result<bool> isGivenUp(Store& store, const PlacementGroup& group, GroupId stored);

class PoolKind;
struct Sharing;  // sharer.cc

// A member that is being brought up to date.
struct Joiner {
  OsdId id;
  uint8_t shard = 0;         // its assigned shard; if that changes, recovery restarts
  uint64_t incarnation = 0;  // the run of its daemon that the fields below describe
  // Once `tracked` is set, every mutation either reaches the joiner or adds the changed chunk to
  // `behind`.
  bool tracked = false;
  bool following = false;  // true while new mutations are sent to the joiner
  bool listed = false;     // set once the initial backlog has been added to `behind`
  // The blocks in which the joiner may differ from the primary. This list is complete once `listed`
  // is set.
  Backlog behind;
  std::multiset<ChunkId> working;  // chunks taken from `behind` and being recovered
  std::set<ChunkId> cloned;        // the source chunk of each clone that the joiner missed
  std::shared_ptr<Sharing> sharing;
  // The number of *fills* (writes of whole stripes into a hole) that were sent to the joiner while
  // Group::lacksCommitted() was true. A member must keep a record of each fill until it learns that
  // the fill is committed. A joiner learns that only near the end of its recovery. To keep these
  // records few, the primary stops using fills when this count reaches a limit.
  size_t fills = 0;
  // While `following` is set, mutations from this number on are sent to the joiner. A mutation with
  // a lower number can still be in flight without having been sent to the joiner.
  ChunkVersion followsFrom;
  // Set when the primary decides to report the joiner to the MDS as in sync. From then on, the MDS
  // may count the joiner as in sync. So before a mutation is acknowledged, it must be durable on
  // the joiner, or else the MDS must have confirmed that the joiner is excluded.
  bool announced = false;
  TimePoint failedAt{};  // when its recovery last failed
  // True if the joiner has refused data: it is full, or keeps its room (Recovery::checkRoom).
  bool waitsForRoom = false;
  // While `waitsForRoom` is set, the primary periodically sends the chunk removals that the joiner
  // has missed. This is the earliest time to send them again.
  TimePoint nextRemovals{};
  TimePoint nextComparison{};  // while `waitsForRoom` is set: the earliest time to try the backlog
  bool over = false;           // set once the joiner leaves or is in sync, or the primaryship ends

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
  // data that all in-sync members held at activation counts as committed. Clients are not served
  // until `committable` is set. Otherwise, with this OSD as the only in-sync member, a client could
  // read an unacknowledged change that exists nowhere else. If this OSD then failed, data that the
  // client has read would be lost.
  bool committable = false;
  // True if both of these hold:
  //   - `committable` is set.
  //   - Every absent OSD must go through recovery before it is in sync again (PoolKind::mayReturn
  //     is empty).
  bool alone = false;
  bool over = false;
  // The members whose data was made equal to the primary's, at activation or by a later recovery.
  std::vector<OsdId> inSync;
  std::map<OsdId, std::shared_ptr<Joiner>> joiners;
  // OSDs that have offered old data of the group, each with the shard that it has (salvager.h).
  std::set<std::pair<OsdId, uint8_t>> formerMembers;
  const std::shared_ptr<UnderWay> mutations;
  // A store records each removal of a chunk, and later forgets (trims) that record. `trimmed` is
  // the greatest GroupState::trimmed of the in-sync members. So some in-sync member may have
  // forgotten the removals with numbers up to `trimmed`.
  ChunkVersion trimmed;
  Pulse changed;  // fires when a field above, the map or the committed number changes

  // ---- Numbers of mutations ----
  // Sets the first number of this primaryship. A group must never use a number twice. A number
  // counts as used even if an earlier primary took it but never stored it. So the first number has
  // two lower bounds:
  //   - It is at least firstNumber(epoch), and thus above the numbers of earlier epochs.
  //   - It is well above `last`, the greatest known number. This gap matters if a primary restarts
  //     within one epoch. Its last mutations before the restart may have numbers above `last`, and
  //     may be stored only on other members.
  void begin(ChunkVersion last, MapEpoch epoch) {
    constexpr uint64_t kMostUnderWay = 1 << 20;
    next_ = first_ = std::max(last.value + kMostUnderWay, firstNumber(epoch).value);
  }
  // No mutation of this primaryship has a smaller number.
  [[nodiscard]] ChunkVersion first() const { return ChunkVersion{first_}; }
  // Takes `count` consecutive numbers and returns the first. committed() stays below these numbers
  // until settle() is called for them.
  ChunkVersion take(uint64_t count);
  // Call when the mutation is durable on all in-sync members, or on none.
  void settle(ChunkVersion first, uint64_t count);
  // Each mutation up to this number is settled: it is durable on all in-sync members, or on none.
  [[nodiscard]] ChunkVersion committed() const;
  // The committed number to send to members: committed() if `alone` is set, otherwise 0. Once a
  // number is sent, changes up to that number are never compared between members again. While
  // `alone` is false, an absent OSD with extra or missing changes could return as an in-sync
  // member. That OSD's changes would have to be compared, so the primary sends 0.
  [[nodiscard]] ChunkVersion told() const { return alone ? committed() : ChunkVersion{}; }

  // True if `member` may lack committed changes, as a joiner may. Mutations for such a member must
  // carry 0 as the committed number.
  //
  // Mutations for all other members must carry told(), because erasure-coded pools depend on that
  // number. In these pools, a member first stores each change in a *slot* (erasure/staged_slots.h).
  // A later mutation may overwrite or remove the slot. The committed number is then the member's
  // only proof that it has the change. Without that proof, a new primary would conclude that the
  // change never arrived.
  [[nodiscard]] bool lacksCommitted(OsdId member) const;
  // Call before relying on `member`'s copy of a chunk, while that chunk is locked. Returns
  // kUnavailable if `member` is not in sync. The copy may then lack acknowledged writes, even if
  // the copy's version looks current.
  [[nodiscard]] Result<void> counts(OsdId member) const;
  // Starts sending mutations to `joiner`: every mutation that begins after this call.
  void follow(Joiner& joiner) const;
  // True if all of these hold:
  //   - Joiner::following is set.
  //   - Joiner::behind and Joiner::working are empty.
  //   - All mutations that began before follow() are settled.
  [[nodiscard]] bool lacksNothing(const Joiner& joiner) const;

 private:
  uint64_t next_ = 1, first_ = 1;
  std::set<uint64_t> open_;
};

using GroupRef = std::shared_ptr<Group>;

class GroupTable {
 public:
  // `map` must outlive this object. `onNew` is called when a primaryship begins. That callback must
  // start the work that leads to activate().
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
  // If the pool is not in the map, returns the replicated kind. The checks of that PoolKind then
  // refuse the group.
  [[nodiscard]] PoolKind& kind(GroupId id) const;
  // True if enough members are in sync to read all of the group's data. If an active group becomes
  // unreadable, the MDS may put former members back on the in-sync list. This primaryship has not
  // checked their data, so follow() ends the primaryship and begins a new one.
  [[nodiscard]] bool readable(GroupId id) const;
  [[nodiscard]] bool readableWithout(GroupId id, OsdId member) const;
  // True if an active group accepts no writes until one of its joiners is in sync.
  [[nodiscard]] bool writesAwaitRecovery() const;

 private:
  void end(const GroupRef& group);
  void begin(GroupId id, const GroupRef& before);
  std::shared_ptr<UnderWay> underWay(GroupId id);
  void followJoiners(Group& group, const PlacementGroup& lists) const;
  void followMembers(Group& group) const;
  bool goesOn(const Group& group, const PlacementGroup& lists) const;

  Reactor& reactor_;
  const MapState& map_;
  std::function<void(GroupRef)> onNew_;
  std::map<GroupId, GroupRef> groups_;
  // Also includes groups that we have stopped leading, as long as they have mutations in flight.
  std::map<GroupId, std::weak_ptr<UnderWay>> underWay_;
  PoolKind* replicated_ = nullptr;
  PoolKind* erasure_ = nullptr;
  uint64_t lapses_ = 0;
  bool closed_ = false;
};

}  // namespace cairn::osd
