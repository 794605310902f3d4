// Volatile state of the live sessions: when each was last heard, which inodes it has open, and
// whether it has *reclaimed* (listed its open files and leases) since this server started. One
// reactor thread.
//
// An *orphan* is an inode that has lost its last name. A session *holds* an inode if it may have
// the inode open. An orphan is kept while a live session holds it. After a restart the MDS knows no
// open files or leases. So until a session has reclaimed, it counts as a holder of every inode.
// Until then, a request also waits if it could conflict with a lease of that session (leases.h).
//
// A session that has reclaimed holds the inodes that it has open. It may also hold a file that its
// reclaim did not list. Suppose that a request created and opened a file, and the reply was lost in
// the restart. The client does not know that file yet, so the reclaim cannot list the file. The
// session holds such a file until the client has retried the request and acknowledged the reply.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "common/base/result.h"
#include "common/base/units.h"
#include "common/cluster/activity.h"
#include "common/schema/mds.capnp.h"
#include "mds/server/open_table.h"

namespace cairn::mds {

class Sessions {
 public:
  // A session is *absent* from the moment at which its client cannot trust its leases, until
  // the session is heard again (common/schema/LEASES.md).
  struct Absence {
    bool cutOff = false;  // the connection was still open, so the process may be alive
  };
  // Each of these times counts from a session's last request.
  struct Patience {
    Duration silence = {};  // after this time, the client has stopped trusting its leases
    Duration grace = {};    // the setting mds.outage_grace
    Duration outage = {};   // the setting mds.outage_timeout
  };
  struct State {
    TimePoint heard;
    bool leases = false;      // the client answers recalls, so it may hold leases
    bool snapshots = false;   // the client never overwrites a frozen chunk
    bool protection = false;  // the client's writes respect Attr.protection
    bool lapses = false;      // the client drops its read leases after a silence
    bool refused = false;     // see refuse()
    schema::ReadOnlyRule readOnly = {};
    std::optional<Activity> activity = {};  // nullopt: no report since this MDS started
    std::optional<Absence> absent = {};
  };

  explicit Sessions(Duration timeout) : timeout_(timeout) {}
  Patience patience;

  // Adds a session from before the restart. `batches`: see SessionInfo::batches().
  void addKnown(SessionId id, TimePoint now, bool batches = false) {
    sessions_[id] = {.heard = now};
    if (batches) unreclaimedBatchers_.insert(id);
    unreclaimed_.insert(id);
  }
  // Adds a new session, which holds nothing.
  void addNew(SessionId id, TimePoint now, bool leases, bool snapshots = false) {
    sessions_[id] = {.heard = now, .leases = leases, .snapshots = snapshots};
  }
  void remove(SessionId id);

  // Records that the session was heard. kSessionExpired if the session is unknown or refused.
  Result<void> touch(SessionId id, TimePoint now);
  // Stores the activity that a live session reports.
  void noteActivity(SessionId id, Activity activity);
  [[nodiscard]] bool alive(SessionId id) const { return sessions_.contains(id); }
  [[nodiscard]] const State* find(SessionId id) const;
  [[nodiscard]] bool takesLeases(SessionId id) const {
    const State* s = find(id);
    return s != nullptr && s->leases;
  }
  void knowsSnapshots(SessionId id) {
    if (auto it = sessions_.find(id); it != sessions_.end()) it->second.snapshots = true;
  }
  void knowsProtection(SessionId id) {
    if (auto it = sessions_.find(id); it != sessions_.end()) it->second.protection = true;
  }
  void setReadOnlyRule(SessionId id, schema::ReadOnlyRule rule) {
    if (auto it = sessions_.find(id); it != sessions_.end()) it->second.readOnly = rule;
  }
  [[nodiscard]] bool knowsReadOnly(SessionId id) const {
    const State* s = find(id);
    return s != nullptr && s->readOnly != schema::ReadOnlyRule::UNAWARE;
  }
  [[nodiscard]] bool ignoresReadOnly(SessionId id) const {
    const State* s = find(id);
    return s != nullptr && s->readOnly == schema::ReadOnlyRule::EXEMPT;
  }
  [[nodiscard]] bool respectsProtection(SessionId id) const {
    const State* s = find(id);
    return s != nullptr && s->protection;
  }
  [[nodiscard]] bool replacesFrozen(SessionId id) const {
    const State* s = find(id);
    return s != nullptr && s->snapshots;
  }
  // Refuses all further requests of a session that is about to be ended. The refused requests do
  // not advance State::heard, and do not extend the client's leases.
  void refuse(SessionId id);
  // Refused sessions that have been silent for more than `longerThan`.
  [[nodiscard]] std::vector<SessionId> refused(TimePoint now, Duration longerThan) const;
  // Sessions that have been silent for too long, even if no other session waits for them.
  [[nodiscard]] std::vector<SessionId> expired(TimePoint now) const;

  void setLapses(SessionId id, bool lapses) {
    if (auto it = sessions_.find(id); it != sessions_.end()) it->second.lapses = lapses;
  }
  // Marks a silent session as absent. Returns false and does nothing if the session is absent
  // already, or has not reclaimed yet. The same holds if the client runs an older release, so that
  // State::lapses is false.
  bool markAbsent(SessionId id, bool cutOff);
  [[nodiscard]] bool absent(SessionId id) const {
    const State* s = find(id);
    return s != nullptr && s->absent;
  }
  // True if the session is absent, and other sessions must still wait for its files and locks.
  [[nodiscard]] bool spared(SessionId id, TimePoint now) const;
  // True if State::lapses is set, and the session has been silent for over half of
  // Patience::silence. Such a session has missed keepalives, and may be cut off from the MDS.
  [[nodiscard]] bool fading(SessionId id, TimePoint now) const;
  // Sessions that have been silent for more than `longerThan`.
  [[nodiscard]] std::vector<SessionId> silent(TimePoint now, Duration longerThan) const;
  // Call when this server was paused for the last `gap`. That time does not count as silence.
  void forgive(Duration gap, TimePoint now);

  // Records one batch of a reclaim. `inodes` lists inodes that the session has open. If `leases` is
  // true, sets State::leases. `last` is true for the batch that completes the reclaim.
  void reclaim(SessionId id, const std::vector<InodeId>& inodes, bool leases, bool last);
  // Call after a restart if the session's mutation `seq` created and opened `ino`, and the client
  // may have missed the reply. The session holds `ino` until heardAnswers() is called with a range
  // that includes `seq`.
  void noteMade(SessionId id, uint64_t seq, InodeId ino) { made_[{id, seq}] = ino; }
  // Call when the session acknowledges the replies to its mutations with `seq` in [from, to).
  // Returns true if noteMade() had recorded one of these mutations. An orphan may then have lost
  // its last holder.
  bool heardAnswers(SessionId id, uint64_t from, uint64_t to);
  // Errors: kTooManyFiles if opening the inode would take the session above kMaxOpensPerSession. An
  // inode that the session already has open is always allowed.
  [[nodiscard]] Result<void> mayOpen(SessionId id, InodeId ino) const;
  void noteOpen(SessionId id, InodeId ino);
  void release(SessionId id, InodeId ino) { opens_.remove(id, ino); }
  // All sessions that have, or may have, the inode open.
  [[nodiscard]] std::vector<SessionId> mayHold(InodeId ino) const;
  // True if it is certain that the session does not hold the inode.
  [[nodiscard]] bool surelyNotHolding(SessionId id, InodeId ino) const;

  [[nodiscard]] size_t size() const { return sessions_.size(); }
  // Sessions from before the restart that have not reclaimed yet.
  [[nodiscard]] size_t unreclaimed() const { return unreclaimed_.size(); }
  [[nodiscard]] bool isUnreclaimed(SessionId id) const { return unreclaimed_.contains(id); }
  [[nodiscard]] const std::set<SessionId>& unreclaimedSessions() const { return unreclaimed_; }
  // True if a session other than `id` has not reclaimed yet.
  [[nodiscard]] bool awaitsOthers(SessionId id) const {
    return unreclaimed_.size() > (unreclaimed_.contains(id) ? 1 : 0);
  }
  // Like awaitsOthers(), but counts only sessions that may hold write leases on directories.
  [[nodiscard]] bool awaitsBatchers(SessionId id) const {
    return unreclaimedBatchers_.size() > unreclaimedBatchers_.count(id);
  }
  [[nodiscard]] const OpenTable& opens() const { return opens_; }

  static constexpr size_t kMaxSessions = 65536;
  // Low enough that all open inodes of a session fit in one reclaim message.
  static constexpr size_t kMaxOpensPerSession = 100'000;

 private:
  const Duration timeout_;
  std::map<SessionId, State> sessions_;
  // One entry for each session that has recently returned from an outage. The key is the time at
  // which the session fell silent. Other sessions that fell silent at about that time probably
  // return soon too. The value is the time until which those sessions are spared().
  std::map<TimePoint, TimePoint> returns_;
  std::set<SessionId> unreclaimed_;          // a subset of `sessions_`
  std::set<SessionId> unreclaimedBatchers_;  // a subset of `unreclaimed_`
  // See noteMade(); emptied as sessions acknowledge their replies.
  std::map<std::pair<SessionId, uint64_t>, InodeId> made_;
  OpenTable opens_;
};

}  // namespace cairn::mds
