// Access times: decides which reads through this mount update atime, and sends the updates to the
// MDS.
//
// A read never waits for the MDS to store an atime. When a read must update atime, the mount notes
// the new time, and stat(2) on this mount shows it at once. The mount sends the updates in the
// background, many inodes in one message. An unsent update does not keep the inode or its lease
// alive. At most 65,536 updates wait to be sent; they are dropped if the session ends.
//
// If an inode is read and then changed, the MDS must not apply the atime update after the change.
// Three rules prevent that:
//   - Call supersede() before this mount sets the atime explicitly, as for utimensat(2).
//   - Call hurry() before returning the lease under which the inode was read. Another client's
//     change waits for that lease, so the MDS applies the update before that change.
//   - An update waits while the inode has *uncommitted times* (Hooks::unsettled). These are times
//     that this mount has changed, but has not yet reported to the MDS. With relatime, the MDS
//     compares the atime with the mtime and ctime. If those two were outdated, the MDS might
//     wrongly skip the update.
//
// One reactor thread; the constructor's arguments outlive this object. Set `stop` and let run() end
// before destruction.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "client/core/filesystem.h"
#include "client/core/mds_ops.h"
#include "common/reactor/pulse.h"
#include "common/schema/handover.capnp.h"

namespace cairn::client {

class AccessTimes {
 public:
  struct Hooks {
    // Whether the inode has times that the MDS does not know yet.
    std::function<bool(InodeId)> unsettled;
    // Called when the MDS has stored this atime.
    std::function<void(InodeId, int64_t)> taken;
    // Called when the inode's cached atime may be stale.
    std::function<void(InodeId)> doubted;
  };
  AccessTimes(Env& env, Event& stop, TaskScope& scope, MdsOps& mds, AccessPolicy policy,
              Hooks hooks);
  AccessTimes(const AccessTimes&) = delete;
  AccessTimes& operator=(const AccessTimes&) = delete;

  void follow(AccessPolicy policy) { policy_ = policy; }

  // Notes a read of an inode. `known` holds its attributes, of which only the inode number, file
  // type and times are used.
  void read(const Attr& known);

  // Returns `attr` with this mount's pending atime update applied.
  [[nodiscard]] Attr shown(Attr attr) const;

  // Call before setting the inode's atime for an application. Drops the inode's unsent update,
  // which must not overwrite that atime. Then waits until no update of the inode is in flight.
  Task<void> supersede(InodeId ino);
  // Call before returning the inode's lease. Sends the inode's unsent update at once. Drops the
  // update instead if the inode has uncommitted times, or if an earlier update of the inode is in
  // flight.
  void hurry(InodeId ino);
  // Call when other clients have read these inodes. Marks their cached atimes as stale.
  void readElsewhere(const std::vector<InodeId>& inodes);
  void sessionLost() { noted_.clear(); }

  // Sends updates until `stop` is set.
  Task<void> run();
  // Sends the remaining updates, and waits only briefly for the MDS.
  Task<void> finish();
  // Call after setting `stop`.
  void wake();
  // For a reload; see succession.h.
  void save(schema::Handover::Accesses::Builder out) const;
  void restore(schema::Handover::Accesses::Reader in);

 private:
  void note(InodeId ino, int64_t atNs);
  [[nodiscard]] const int64_t* find(InodeId ino) const;
  std::vector<AccessTime> take(InodeId from);
  Task<void> send(std::vector<AccessTime> batch);
  Task<void> sendAll();
  static Task<void> setWhenSent(AccessTimes& self, std::shared_ptr<Event> sent);

  Env& env_;
  Event& stop_;
  TaskScope& scope_;
  MdsOps& mds_;
  AccessPolicy policy_;
  const Hooks hooks_;
  std::map<InodeId, int64_t> noted_;
  std::map<InodeId, int64_t> sending_;
  Event wanted_;
  Pulse sent_;
};

}  // namespace cairn::client
