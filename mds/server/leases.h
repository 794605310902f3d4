// The server's side of leases (common/schema/LEASES.md): grants, recalls and returns. A request
// uses a Claim to wait until all conflicting leases are returned. One reactor thread.
//
// Why there is no deadlock. A request waits, in this order, for
//   1. the locks on names (NameLocks). The request locks no further name once it has a claim.
//   2. its single claim. The claim enters the queues of all its inodes in one step and waits only
//      for earlier claims, so claims cannot form a cycle, whatever inodes they share.
//   3. the return of leases on these inodes. The holder returns a lease once its operations under
//      that lease have ended. These operations wait only for OSDs and for *holder requests* to the
//      MDS: commitWrite and the like, leaseReturn, reclaim, keepalive. A holder request never waits
//      for another client. A client that does not answer is expired, see overdue().
//   4. RemovalGate and the command itself, which wait only for the log.
// The number of waiting requests on a connection is limited (Caller::kMaxWaits), so holder requests
// always find room. Waits end when the connection closes (Caller::leave), so they do not block the
// client's new connection.
#pragma once

#include <array>
#include <functional>
#include <initializer_list>
#include <list>
#include <utility>
#include <vector>

#include "common/base/env.h"
#include "common/metrics/metrics.h"
#include "common/reactor/task.h"
#include "common/schema/mds.capnp.h"
#include "mds/server/caller.h"
#include "mds/server/claims.h"
#include "mds/server/lease_table.h"
#include "mds/server/sessions.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

class Leases {
 public:
  // `push` sends a recall if the session is connected. `env` and `sessions` must outlive this
  // object.
  // A recall never overtakes the reply that granted the lease. Other requests for the inode
  // wait behind the granting request's Claim (below). Destroying that Claim wakes them, but does
  // not run them at once. They run later, from the event loop, and send their recalls only then.
  using Push = std::function<void(const Recall&)>;
  Leases(Env& env, const Sessions& sessions, Push push);

  // A session from an earlier run of the server might hold any lease until it has *reclaimed*, that
  // is, listed its leases again. Each grant of a lease has a sequence number, its *serial*. This
  // run's serials start at `serial`, which must exceed all serials of earlier runs.
  void start(TimePoint now, uint64_t serial);

  // ---- claims ----

  // A request's intent to change some inodes, to get a lease on them, or to read their current
  // attributes. While the claim exists, another session gets a lease on these inodes only through a
  // claim that was queued earlier. Once ready() is true, no other session holds a conflicting
  // lease. Keep the claim until the reply is built and the reply's leases are granted.
  class Claim {
   public:
    static constexpr size_t kMaxInodes = 4;
    // Ignores zero and duplicate inodes.
    Claim(Leases& leases, Caller& caller, SessionId session, ClaimKind kind,
          std::initializer_list<InodeId> inodes);
    ~Claim();
    Claim(const Claim&) = delete;
    Claim& operator=(const Claim&) = delete;

    // Recalls conflicting leases. True if nothing blocks the claim.
    [[nodiscard]] bool ready();
    // Waits until ready(). Errors: kUnavailable, kBusyTryLater (see Caller).
    Task<Result<void>> wait();
    // True if this claim asks for a lease on `ino`, and that lease can be granted without conflict.
    [[nodiscard]] bool acquired(InodeId ino) const;

   private:
    friend class Leases;
    // True if the claim must wait for the end of a Freeze.
    [[nodiscard]] bool frozen() const {
      return kind_ == ClaimKind::kAcquireWrite && leases_.closedFor(entries_[0].ino);
    }
    [[nodiscard]] LeaseMode othersKeep() const {
      return kind_ == ClaimKind::kAcquireRead ? LeaseMode::kRead : LeaseMode::kNone;
    }
    Leases& leases_;
    Caller& caller_;
    const SessionId session_;
    const ClaimKind kind_;
    std::array<Claims::Entry, kMaxInodes> entries_;
    size_t count_ = 0;
    Wait wait_;
  };

  // Pauses writes to the files that `covers` selects, so that no client has uncommitted changes to
  // them. Use it in two steps:
  //   1. flush() makes clients write back their buffered data, but lets them go on writing.
  //   2. close() stops their writes until the Freeze is destroyed.
  // A Freeze waits only for lease returns, for reclaims, and for links and renames that are being
  // logged (Moving). The only claims that it blocks are those that acquire a write lease.
  class Freeze {
   public:
    using Covers = std::function<bool(InodeId)>;
    Freeze(Leases& leases, Caller& caller, Covers covers);
    ~Freeze();
    Freeze(const Freeze&) = delete;
    Freeze& operator=(const Freeze&) = delete;

    // Recalls the write leases, but does not block new ones. When it completes, all writes from
    // before the call are committed.
    Task<Result<void>> flush();
    // Blocks new write leases, hard links, and renames between directories. Waits for the links and
    // renames in progress, then recalls the write leases and waits for their return. Returns false
    // if either wait exceeds `patience`.
    Task<Result<bool>> close(Duration patience);
    // Waits until `done` returns true. Calls `done` at every lease return and every look(). False
    // if `patience` runs out first.
    Task<Result<bool>> until(std::function<bool()> done, Duration patience);

   private:
    friend class Leases;
    std::vector<InodeId> recall();
    Leases& leases_;
    Caller& caller_;
    const Covers covers_;
    Wait wait_;
    bool closed_ = false;
  };
  // Marks a hard link, or a rename between directories, as in progress. Such an operation can
  // change which files a Freeze covers, so the two exclude each other:
  //   - move(), which returns a Moving, waits while any Freeze is blocking writers (Freeze::close).
  //   - Freeze::close waits until every Moving is destroyed.
  // A request that holds a Moving may wait only for the log.
  class Moving {
   public:
    Moving() = default;
    explicit Moving(Leases& leases) : leases_(&leases) { ++leases.moving_; }
    Moving(Moving&& o) noexcept : leases_(std::exchange(o.leases_, nullptr)) {}
    Moving& operator=(Moving&& o) noexcept {
      std::swap(leases_, o.leases_);
      return *this;
    }
    ~Moving() {
      if (leases_ != nullptr && --leases_->moving_ == 0) leases_->look();
    }

   private:
    Leases* leases_ = nullptr;
  };
  Task<Result<Moving>> move(Caller& caller);
  // Call periodically, so that freezes recheck their deadlines and conditions.
  void look() {
    for (Freeze* freeze : freezes_) freeze->wait_.wake();
  }
  // Recalls all leases on inodes for which `wanted` is true. Does not wait.
  void recallAll(const std::function<bool(InodeId)>& wanted);

  // True if a session other than `session` may be writing the file. The MDS's attributes of the
  // file may then be stale.
  [[nodiscard]] bool behind(SessionId session, const Inode& inode) const;
  // True if the OSDs must hold no data past the end of the file; `cairn fsck` checks this. The
  // result is true when all of these hold:
  //   - No session is writing the file.
  //   - The tail is not marked unclean.
  //   - The last writer's session is still alive.
  // The last writer may then extend the file without zeroing the tail first. Any data past the end
  // would become visible.
  [[nodiscard]] bool sealed(const Inode& file) const {
    return !behind({}, file) && !file.tailUnclean && sessions_.alive(file.writer);
  }
  [[nodiscard]] LeaseMode held(SessionId session, InodeId ino) const {
    return table_.held(session, ino);
  }

  // ---- grants ----

  // A hook that computes Attr.watched: whether the audit trail records each open of the inode for
  // reading. If the hook is not set, no inode is watched.
  std::function<bool(const Inode&)> watched;

  // `told` is called whenever any request grants a write lease.
  void onWriter(std::function<void(InodeId)> told) { table_.onWriter = std::move(told); }

  // The leases that one reply grants. Create and use it while building the reply, without
  // suspending, so that any later recall is sent after the reply.
  class Grants {
   public:
    Grants(Leases& leases, SessionId session) : leases_(leases), session_(session) {}
    // Writes the inode's attributes into the reply, and grants the session a lease if possible. The
    // lease has the mode `wanted`, or a weaker one if `wanted` conflicts. It is never weaker than
    // the lease that the session already holds, or than the lease that `claim` acquires.
    // Requires: `claim` is null, or it belongs to this session, is ready(), and has kind
    // kAcquireRead or kAcquireWrite.
    void attr(const Inode& inode, schema::Attr::Builder attr, LeaseMode wanted = LeaseMode::kRead,
              const Claim* claim = nullptr);
    // Grants a read lease on the directory if possible. True if it was granted.
    bool directory(InodeId dir);
    // The serial (sequence number) that all leases of this reply share; 0 if none was granted.
    [[nodiscard]] uint64_t serial() const { return serial_; }

   private:
    LeaseMode grant(InodeId ino, LeaseMode wanted, const Claim* claim);
    Leases& leases_;
    const SessionId session_;
    uint64_t serial_ = 0;
  };

  // ---- returns, reclaims and the end of sessions ----

  void giveBack(SessionId session, schema::LeaseReturn::Reader back, TimePoint now);
  // A long reclaim arrives in several parts; this handles one. For the first part on a connection,
  // pass `serial` 0. Returns the serial to pass with the other parts. A listed lease is recalled at
  // once if it conflicts with a Freeze, or with another session's lease or claim. A correct client
  // lists no such lease.
  uint64_t reclaim(SessionId session, schema::Reclaim::Reader reclaim, uint64_t serial);
  // Completes a reclaim and drops the leases that the session did not list. Returns the session's
  // unanswered recalls, to be resent after the reply.
  std::vector<Recall> reclaimed(SessionId session, uint64_t serial);
  // The session was ended.
  void drop(SessionId session);
  // The inode is gone.
  void dropInode(InodeId ino);

  // Returns the sessions to expire. A session qualifies only if it keeps others waiting, for its
  // answer to a recall or for its reclaim. In addition, one of these must hold:
  //   - It has been silent for more than `silence`.
  //   - More than `patience` has passed since the recall (for a reclaim: since start()). Time
  //     before `ableSince` does not count, because the session may have been unable to write back
  //     to the OSDs until then.
  [[nodiscard]] std::vector<SessionId> overdue(TimePoint now, Duration silence, Duration patience,
                                               TimePoint ableSince) const;
  // The server was paused for `gap`; that time does not count towards timeouts.
  void forgive(Duration gap);

  [[nodiscard]] const LeaseTable& table() const { return table_; }
  [[nodiscard]] const Claims& claims() const { return claims_; }
  // The time from a recall to its answer.
  [[nodiscard]] const LatencyHistogram& answers() const { return answers_; }

  // A session with this many leases gets new ones only on request, not piggybacked on replies.
  // Bounds the memory that one client can use by browsing the namespace.
  static constexpr size_t kMaxLeasesPerSession = 500'000;

 private:
  [[nodiscard]] bool closedFor(InodeId ino) const;
  [[nodiscard]] bool anyClosed() const;
  void wake(InodeId ino);
  void wake(const std::vector<InodeId>& inodes) {
    for (InodeId ino : inodes) wake(ino);
  }
  [[nodiscard]] static Claim& claimOf(const Claims::Entry& entry) {
    return *static_cast<Claim*>(entry.owner);
  }
  void push(const std::vector<Recall>& recalls);

  Reactor& reactor_;
  const Sessions& sessions_;
  const Push push_;
  LeaseTable table_;
  Claims claims_;
  // Claims that wait for other sessions to reclaim, or for the end of a freeze.
  std::list<Claim*> unsettled_;
  std::list<Freeze*> freezes_;
  std::list<Wait*> toMove_;
  size_t moving_ = 0;
  TimePoint started_;
  uint64_t nextSerial_ = 1;
  uint64_t& recalls_;
  LatencyHistogram answers_;
};

}  // namespace cairn::mds
