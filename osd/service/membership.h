// Only the MDS decides a group's membership. With this class a primary asks the MDS to exclude a
// member that missed a mutation, or to count a recovered joiner as in sync.
//
// Such a request is called a *report*. The reports of all groups are batched into one message. Only
// one message is in flight at a time. One reactor thread.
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

  // Asks the MDS to exclude `member`. On success, the MDS does not count `member` as in sync, even
  // if a report from an earlier announce() reaches the MDS afterwards. Errors:
  //  - kStaleEpoch: this OSD has ceased to be the primary.
  //  - kUnavailable: this OSD's map lease has expired, or the group would be unreadable without the
  //    member.
  Task<Result<void>> exclude(GroupRef group, OsdId member);
  // Call when a client's request fails because a call to `member` failed with `why`. Excludes the
  // member if it is unavailable, so that the client's next attempt does without it. Keeps minSize
  // members in sync. Errors: as exclude().
  Task<Result<void>> excludeIfUnavailable(GroupRef group, OsdId member, Error why);
  // Calls exclude() for each OSD in PlacementGroup::complete. These OSDs have left the group but
  // have missed no write, so the MDS may count them as in sync again without recovery. After this
  // call has succeeded, these OSDs can return only through recovery.
  // Requires: the pool is erasure-coded.
  Task<Result<void>> excludeComplete(GroupRef group);
  // Reports `joiner` as in sync and sets `joiner.announced`. Requires: the joiner lacks no data.
  void announce(const GroupRef& group, Joiner& joiner);

  // Sends the reports, until stop().
  Task<void> run();
  void stop();

 private:
  // A pending request to the MDS about one member.
  struct Wish {
    bool synced = false;  // true: count the member as in sync; false: exclude it
    // Normally 0. Set when exclude() is called for a joiner that announce() has reported as in
    // sync. The MDS may still accept that earlier report for as long as the group's epoch stays the
    // same. So exclude() stores the group's current epoch here, and waits until the group has a
    // newer epoch.
    MapEpoch announcedAt;
    // Identifies the primaryship (this OSD's term as primary of the group) that made the wish. The
    // wish is dropped when that primaryship ends.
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
