// Only the MDS decides a group's membership. With this class a primary asks the MDS to exclude a
// member that missed a mutation, or to count a recovered joiner as in sync.
//
// One reactor thread. The reports of all groups are batched into one message. Only one message is
// in flight at a time.
#pragma once

#include <map>

#include "common/base/env.h"
#include "osd/service/group_table.h"
#include "osd/service/mds_link.h"

namespace cairn::osd {

class Membership {
 public:
  // The references must outlive this object.
  Membership(Env& env, MapState& map, GroupTable& groups, MapSource& source);
  Membership(const Membership&) = delete;
  Membership& operator=(const Membership&) = delete;

  // Waits until the MDS no longer counts `member` as in sync, and no earlier announce() of it can
  // still take effect. kStaleEpoch: this OSD is no longer the primary. kUnavailable: the lease has
  // expired, or the group would be unreadable without the member.
  Task<Result<void>> exclude(GroupRef group, OsdId member);
  // Excludes all OSDs that could return without recovery (PlacementGroup::complete).
  Task<Result<void>> excludeComplete(GroupRef group);
  // Reports `joiner` as in sync and sets `joiner.announced`. Requires: the joiner lacks no data.
  void announce(const GroupRef& group, Joiner& joiner);

  // Sends the reports, until stop().
  Task<void> run();
  void stop();

 private:
  struct Wish {
    bool synced = false;
    // For an exclusion: an announcement from this epoch or earlier may still take effect.
    MapEpoch announcedAt;
    // The requesting primaryship. Requests of earlier primaryships are dropped.
    std::weak_ptr<Group> group;
  };
  using Key = std::pair<GroupId, OsdId>;
  [[nodiscard]] bool excluded(const GroupId& group, const PlacementGroup& lists, OsdId member,
                              const Wish& wish) const;
  void forget(const Key& key, const GroupRef& group);
  std::vector<GroupReport> due();

  Env& env_;
  MapState& map_;
  GroupTable& groups_;
  MapSource& source_;
  std::map<Key, Wish> wishes_;
  bool stopped_ = false;
  Event work_;
};

}  // namespace cairn::osd
