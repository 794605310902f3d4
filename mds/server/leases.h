// The server's side of leases (common/schema/LEASES.md): grants, recalls and returns, and claims,
// which wait until all conflicting leases are returned. One reactor thread.
//
// Why there is no deadlock. A request waits, in this order, for
//   1. names (NameLocks). It locks no further name once it has a claim.
//   2. its single claim. The claim enters the queues of all its inodes in one step and waits only
//      for earlier claims, so claims cannot form a cycle, whatever inodes they share.
//   3. the return of leases on these inodes. A client returns a lease once its operations under
//      that lease have ended. These operations wait only for OSDs and for the holder's own requests
//      (commitWrite and the like, leaseReturn, reclaim, keepalive). Those requests never wait for
//      another client. A client that does not answer is expired, see overdue().
//   4. RemovalGate and the command itself, which wait only for the log.
// Also, a connection always has room for a holder's requests (Caller::kMaxWaits). Waiting requests
// do not keep a new connection from replacing the old one (Caller::leave).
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
  // Push sends a recall if the session is connected. Destroying a Claim only wakes the next claims,
  // which call Push later, from the event loop. So a recall is always sent after the reply that
  // granted the lease. `env` and `sessions` must outlive this object.
  using Push = std::function<void(const Recall&)>;
  Leases(Env& env, const Sessions& sessions, Push push);

  // A session from an earlier run of the server might hold any lease until it has *reclaimed*, that
  // is, listed its leases again. `serial` must exceed all lease serials of earlier runs.
  void start(TimePoint now, uint64_t serial);

  // ---- claims ----

  // A request's intent to change some inodes, or to acquire their leases or current attributes.
  // While the claim exists, another session is granted a lease on them only through an earlier
  // claim. Once ready() is true, no other session holds a conflicting lease. Keep the claim until
  // the reply is built and its leases are granted.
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

  // Pauses writes to the files that `covers` selects, so that the MDS knows of all writes to them.
  // In flush(), clients write back their buffered data but keep running. After close(), they stop
  // writing until the Freeze is destroyed. A Freeze waits only for lease returns, reclaims, and
  // links and renames that are being logged (Moving). The only claims that it blocks are those that
  // acquire a write lease.
  class Freeze {
   public:
    using Covers = std::function<bool(InodeId)>;
    Freeze(Leases& leases, Caller& caller, Covers covers);
    ~Freeze();
    Freeze(const Freeze&) = delete;
    Freeze& operator=(const Freeze&) = delete;

    // Recalls the write leases once. When it completes, all earlier writes are committed.
    Task<Result<void>> flush();
    // Recalls the write leases and blocks new ones. Also blocks hard links, and renames between
    // directories. False if a session still holds a write lease after `patience`.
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
  // A hard link, or a rename between directories, can change which files a Freeze covers, so move()
  // waits while any Freeze is blocking writers (Freeze::close). In turn, Freeze::close waits until
  // the Moving that move() returned is destroyed. A request that holds a Moving may wait only for
  // the log.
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

  // True if another session may be writing the file, so that our attributes may be stale.
  [[nodiscard]] bool behind(SessionId session, const Inode& inode) const;
  // True if the file's chunks must hold no data past the end of the file. This is so if no session
  // is writing the file, the tail is not marked unclean, and the last writer's session is still
  // alive. That writer would extend the file without zeroing the tail, and so expose such data.
  [[nodiscard]] bool sealed(const Inode& file) const {
    return !behind({}, file) && !file.tailUnclean && sessions_.alive(file.writer);
  }
  [[nodiscard]] LeaseMode held(SessionId session, InodeId ino) const {
    return table_.held(session, ino);
  }

  // ---- grants ----

  // Computes Attr.watched: whether opens for reading go to the audit trail. May be empty.
  std::function<bool(const Inode&)> watched;

  // `told` is called whenever any request grants a write lease.
  void onWriter(std::function<void(InodeId)> told) { table_.onWriter = std::move(told); }

  // The leases that one reply grants. Create and use it while building the reply, without
  // suspending, so that any later recall is sent after the reply.
  class Grants {
   public:
    Grants(Leases& leases, SessionId session) : leases_(leases), session_(session) {}
    // Writes the inode's attributes for this session and piggybacks a lease: `wanted`, or a weaker
    // mode if that conflicts. Never downgrades the session's lease. If `claim` is given, it must be
    // a ready, acquiring claim of this session. At least the acquired mode is then granted.
    void attr(const Inode& inode, schema::Attr::Builder attr, LeaseMode wanted = LeaseMode::kRead,
              const Claim* claim = nullptr);
    // Grants a read lease on the directory if possible. True if it was granted.
    bool directory(InodeId dir);
    // The serial of the granted leases; 0: none was granted.
    [[nodiscard]] uint64_t serial() const { return serial_; }

   private:
    LeaseMode grant(InodeId ino, LeaseMode wanted, const Claim* claim);
    Leases& leases_;
    const SessionId session_;
    uint64_t serial_ = 0;
  };

  // ---- returns, reclaims and the end of sessions ----

  void giveBack(SessionId session, schema::LeaseReturn::Reader back, TimePoint now);
  // Handles one part of a reclaim. For the first part on a connection, pass `serial` 0. Returns the
  // serial to pass with the other parts. If a listed lease conflicts, it is recalled at once; a
  // correct client lists no such lease.
  uint64_t reclaim(SessionId session, schema::Reclaim::Reader reclaim, uint64_t serial);
  // Completes a reclaim and drops the leases that the session did not list. Returns the session's
  // unanswered recalls, to be resent after the reply.
  std::vector<Recall> reclaimed(SessionId session, uint64_t serial);
  // The session was ended.
  void drop(SessionId session);
  // The inode is gone.
  void dropInode(InodeId ino);

  // Returns the sessions to expire. A session is a candidate if it has not answered a recall, or if
  // a request is waiting for its reclaim. A candidate is returned if it has been silent for
  // `silence`, or if more than `patience` has passed since the recall (for a reclaim: since
  // start()). `patience` counts from `ableSince` at the earliest, because the session may have been
  // unable to write back before then.
  [[nodiscard]] std::vector<SessionId> overdue(TimePoint now, Duration silence, Duration patience,
                                               TimePoint ableSince) const;
  // The server was paused for `gap`; that time does not count towards timeouts.
  void forgive(Duration gap);

  [[nodiscard]] const LeaseTable& table() const { return table_; }
  [[nodiscard]] const Claims& claims() const { return claims_; }
  // The time from a recall to its answer.
  [[nodiscard]] const LatencyHistogram& answers() const { return answers_; }

  // A session that holds this many leases gets only explicitly requested leases. Bounds the memory
  // that one client can use by browsing the namespace.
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
