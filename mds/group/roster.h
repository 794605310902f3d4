// The leader's list of followers. Decides which of them are in sync, and keeps the arbiter's record
// up to date. One reactor thread.
//
// Invariant: a FollowerLink has Standing::kInSync whenever the arbiter might list its follower as
// in sync. So a link gets kInSync before the leader sends the swap that lists the follower. The
// link loses kInSync only after the arbiter has acknowledged the swap that takes the follower out.
#pragma once

#include <list>

#include "mds/group/arbiter.h"
#include "mds/group/follower_link.h"

namespace cairn::mds {

class Roster {
 public:
  // Starts the links and the background work. The references must outlive this object.
  Roster(Term& term, Arbiter& arbiter);
  // Asks a follower to take over, and ends all tasks. Requires: the term has ended.
  Task<void> close();

  // True if no other member can be the leader at this moment.
  [[nodiscard]] bool mayAnswer() const;
  // The time at which mayAnswer() will become false, unless followers confirm more orders.
  [[nodiscard]] TimePoint permittedUntil() const;
  // True if `test` holds for each follower that a commit must wait for (kJoining or kInSync).
  [[nodiscard]] bool allNeeded(const std::function<bool(const FollowerLink&)>& test) const;
  [[nodiscard]] const std::list<FollowerLink>& links() const { return links_; }
  // The in-sync follower that should take over. The criteria are, in this order:
  // FollowerLink::canRelieve(), no reported problem, the longest FollowerLink::preferredFor(), and
  // the most free space. Null if no follower could take over.
  [[nodiscard]] FollowerLink* successor();
  [[nodiscard]] GroupStatus status() const;

  // Notes a new member, or a member's new address, for the next change of the record.
  Result<void> join(uint64_t token, const std::string& address);
  // Removes a member that is down. Errors: kNotFound, kBusy, kTimeout.
  Task<Result<void>> remove(uint32_t id);

  FileVersions filesShared = {1, 1};  // the versions that all in-sync members must have
  // Earlier leaders may have granted longer leases than this leader does. True once
  // Leader::inherit() has waited for the extra time that those leases may last.
  bool oldLeasesOver = false;

 private:
  Task<void> run();
  [[nodiscard]] const FollowerLink* linkTo(uint64_t token) const;
  GroupRecord nextRecord();
  void admit(FollowerLink& link, bool urgent);
  Task<void> store(GroupRecord next);
  Task<void> adopt(GroupRecord next);
  void addLinks();
  void noteArbiter(std::string problem);

  Term& term_;
  Arbiter& arbiter_;
  std::list<FollowerLink> links_;
  std::map<uint64_t, std::string> joining_;  // addresses by token
  std::set<uint32_t> removing_;
  std::string arbiterProblem_;
  TaskScope scope_;
};

}  // namespace cairn::mds
