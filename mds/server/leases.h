// The server's side of leases (common/schema/LEASES.md): grants, recalls and returns. A request
// uses a Claim to wait until all conflicting leases are returned. One reactor thread.
//
// Why there is no deadlock. A request waits for these things, in this order:
//   1. The locks on names (NameLocks in victims.h). The request locks no further name once it has a
//      claim.
//   2. Its turn in the queues of its inodes (claims.h). A request has a single claim, which enters
//      all these queues in one step. So any two claims are in the same order in every queue. A
//      claim waits only for earlier claims, so claims cannot wait for each other in a cycle.
//   3. The return of leases on these inodes. The holder returns a lease once its operations under
//      that lease have ended. These operations wait only for OSDs and for *holder requests* to the
//      MDS: commitWrite and the like, batch, leaseReturn, reclaim, keepalive. These never wait for
//      another client. A client that does not answer is expired, see overdue().
//   4. The RemovalGate (victims.h), and the request's own command. Both wait only for the log.
// The number of waiting requests on a connection is limited (Caller::kMaxWaits), so the connection
// always has room for holder requests. A request stops waiting when its connection closes
// (Caller::leave), so it does not block the client's next connection.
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
#include "mds/server/data_fences.h"
#include "mds/server/lease_table.h"
#include "mds/server/sessions.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

class Leases {
 public:
  // `push` sends a recall if the session is connected. `env` and `sessions` must outlive this
  // object.
  // A recall never overtakes the reply that granted the lease. Other requests for the inode
  // wait behind the granting request's Claim (below). Destroying that Claim wakes the waiting
  // requests, but does not run them at once. They run later, from the event loop, and send their
  // recalls only then.
  using Push = std::function<void(const Recall&)>;
  Leases(Env& env, const Sessions& sessions, Push push);

  // A session from an earlier run of the server might hold any lease until it has *reclaimed*, that
  // is, listed its leases again. Each grant of a lease has a sequence number, its *serial*. The
  // serials of this run start at the argument `serial`, which must exceed all serials of earlier
  // runs.
  void start(TimePoint now, uint64_t serial);

  // ---- claims ----

  // A request's intent to change some inodes, to get a lease on them, or to read their current
  // attributes. While the claim exists, another session gets a lease on these inodes only through a
  // claim that was queued earlier. Once ready() is true, no other session holds a conflicting
  // lease. Keep the claim until the reply is built and the reply's leases are granted.
  class Claim {
   public:
    static constexpr size_t kMaxInodes = 4;
    // Ignores inode number 0 and duplicates in `inodes`.
    Claim(Leases& leases, Caller& caller, SessionId session, ClaimKind kind,
          std::initializer_list<InodeId> inodes);
    ~Claim();
    Claim(const Claim&) = delete;
    Claim& operator=(const Claim&) = delete;

    // Recalls conflicting leases. True if nothing blocks the claim.
    [[nodiscard]] bool ready();
    // Waits until ready(). Errors: kUnavailable, kBusyTryLater (see Caller).
    Task<Result<void>> wait();
    // For a stat(2) of a regular file: wait() also ends once mayAnswerStale() is true.
    void acceptStale() { acceptsStale_ = true; }
    // True if this claim asks for a lease on `ino`, and that lease can be granted without conflict.
    [[nodiscard]] bool acquired(InodeId ino) const;

   private:
    friend class Leases;
    // True if the claim must wait for the end of a Freeze.
    [[nodiscard]] bool frozen() const {
      return kind_ == ClaimKind::kAcquireWrite && leases_.closedFor(entries_[0].ino);
    }
    // True if the request can be answered at once, with stale attributes.
    [[nodiscard]] bool endsStale() const {
      return acceptsStale_ && leases_.mayAnswerStale(session_, entries_[0].ino);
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
    bool acceptsStale_ = false;
    Wait wait_;
  };

  // Pauses writes to the files that `covers` selects, so that no client has uncommitted changes to
  // them. Use it in two steps:
  //   1. flush() makes clients write back their buffered data, but lets them go on writing.
  //   2. close() stops their writes until the Freeze is destroyed.
  // A Freeze waits only for three things: returned leases, reclaims, and links and renames that are
  // in progress (see Moving). A Freeze blocks a claim only if the claim asks for a write lease.
  class Freeze {
   public:
    using Covers = std::function<bool(InodeId)>;
    Freeze(Leases& leases, Caller& caller, Covers covers);
    ~Freeze();
    Freeze(const Freeze&) = delete;
    Freeze& operator=(const Freeze&) = delete;

    // Recalls the write leases on the selected files, but does not block new write leases. When it
    // completes, all writes from before the call are committed.
    Task<Result<void>> flush();
    // Blocks new write leases on the selected files. Also blocks all new hard links and all renames
    // between directories. Then waits for the links and renames in progress. Last, recalls the
    // write leases and waits for their return. Returns false if either wait exceeds `patience`.
    Task<Result<bool>> close(Duration patience);
    // Call after close(). True if no session has a write lease on a selected file, and no link or
    // rename in progress can add a file to the selection. A client's batch can gain write leases
    // even after close(). A later call then returns false, and recalls these leases.
    [[nodiscard]] bool still() { return leases_.moving_ == 0 && recall().empty(); }
    // Waits until `done` returns true. Calls `done` whenever a lease is returned or look() is
    // called. Returns false if `patience` runs out first.
    Task<Result<bool>> until(std::function<bool()> done, Duration patience);

   private:
    friend class Leases;
    std::vector<InodeId> recall(const std::vector<InodeId>& except = {});
    Task<Result<void>> answered(std::vector<InodeId> recalled);
    Leases& leases_;
    Caller& caller_;
    const Covers covers_;
    Wait wait_;
    bool closed_ = false;
  };
  // Marks a hard link, or a rename between directories, as in progress. Such an operation can
  // change which files a Freeze covers, so the operation and a Freeze exclude each other:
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
  // Recalls all leases on the inode. Does not wait.
  void recall(InodeId ino) { demand(ino, LeaseMode::kNone); }
  // Reduces the write lease on the file, if there is one, to a read lease. Does not wait.
  void recallWriter(InodeId ino) { demand(ino, LeaseMode::kRead); }

  // True if a session other than `session` may hold the write lease. The MDS's attributes of the
  // inode may then be stale.
  [[nodiscard]] bool behind(SessionId session, const Inode& inode) const;
  // Like behind(), but false if a stat(2) may be answered with the last committed attributes.
  [[nodiscard]] bool statWaits(SessionId session, const Inode& inode) const {
    return behind(session, inode) && !(inode.isRegular() && mayAnswerStale(session, inode.ino));
  }
  // True if the inode has a write lease, and all its holders are absent.
  [[nodiscard]] bool writersAbsent(InodeId ino) const;
  // Like behind(), for the entries of a directory.
  [[nodiscard]] bool namesBehind(SessionId session, InodeId dir) const;
  // True if a session other than `session` holds the file's write lease, or waits for it.
  [[nodiscard]] bool hasOtherWriter(SessionId session, InodeId ino) const {
    return table_.othersHoldMore(ino, session, LeaseMode::kRead) ||
           claims_.foreignWriter(ino, session);
  }
  [[nodiscard]] bool freezing() const { return !freezes_.empty(); }
  // True if data on the OSDs past the end of the file would be an error. `cairn fsck` looks for
  // such data. The result is true when all of these hold:
  //   - No session is writing the file.
  //   - The tail is not marked unclean.
  //   - The last writer's session is still alive.
  // In that state, the last writer may extend the file without zeroing the tail first. So any data
  // past the end would become visible.
  [[nodiscard]] bool sealed(const Inode& file) const {
    return !behind({}, file) && !file.tailUnclean && sessions_.alive(file.writer);
  }
  // True if a holder of a lease on the inode has been silent for more than `silence`. Background
  // work should then send no recall: an unanswered recall would cost that mount its session and its
  // unflushed data.
  [[nodiscard]] bool hasSilentHolder(InodeId ino, Duration silence) const {
    return static_cast<bool>(silentHolder(ino, silence));
  }
  // One such holder; unset if there is none.
  [[nodiscard]] SessionId silentHolder(InodeId ino, Duration silence) const;
  [[nodiscard]] LeaseMode held(SessionId session, InodeId ino) const {
    return table_.held(session, ino);
  }

  // ---- grants ----

  // A hook that computes Attr.watched: whether the audit trail records each open of the inode for
  // reading. If the hook is not set, no inode is watched.
  std::function<bool(const Inode&)> watched;
  // A hook that tells whether a file lies below a read-only directory. May be empty.
  std::function<bool(InodeId)> readOnly;
  // A hook that adds the flags for the quotas of users and groups to an Attr. May be empty.
  std::function<void(const Inode&, schema::Attr::Builder)> addQuotas;

  // Sets the function that is called whenever a write lease is granted.
  void onWriter(std::function<void(InodeId)> told) { table_.onWriter = std::move(told); }

  // Writes the inode's attributes as `session` must see them. Grants no lease.
  void describe(SessionId session, const Inode& inode, schema::Attr::Builder attr) const;
  // Gives the session the write lease on an inode that the session's batch is about to create. The
  // client already uses that lease, so no reply announces it.
  void grantUnborn(SessionId session, InodeId ino);

  // The leases that one reply grants. Create and use a Grants object while building the reply, and
  // do not suspend meanwhile. A suspension would let a recall of these leases overtake the reply.
  class Grants {
   public:
    Grants(Leases& leases, SessionId session) : leases_(leases), session_(session) {}
    // Writes the inode's attributes into the reply, and grants the session a lease if possible. The
    // mode of the lease is `wanted`, with these exceptions:
    //   - Only a regular file gets a write lease.
    //   - If the session already holds a stronger lease, that mode is granted again.
    //   - If `wanted` conflicts with another session's lease or with a Freeze, a weaker mode is
    //     granted.
    //   - No lease is granted on a `.snap` directory, on a file with shared leases, or before all
    //     sessions have reclaimed.
    //   - During a Freeze, even the current holder needs a `claim` to get a write lease.
    // `claim` is this session's own claim on the inode, if it has one. If another session has a
    // claim on the inode, a lease is granted only if `claim` is ahead in the queue
    // (Claim::acquired).
    // Requires: a non-null `claim` belongs to this session and is ready(). Its kind is kAcquireRead
    // or kAcquireWrite.
    void attr(const Inode& inode, schema::Attr::Builder attr, LeaseMode wanted = LeaseMode::kRead,
              const Claim* claim = nullptr);
    // Grants a shared lease. Requires: the file's write lease was claimed for the pseudo-session
    // kSharers, and that claim is ready().
    Sharing share(const Inode& file);
    // Grants a read lease on the directory if possible. True if it was granted.
    bool directory(InodeId dir);
    // Grants a write lease on an inode of any type if possible. True if it was granted.
    bool delegate(InodeId ino);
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
  // Ends some soft leases, as LeaseTable::dropSoft() does. True if there were any. Requires: the
  // client has stopped using these leases, or cannot renew them without reconnecting.
  bool revokeSoft(SessionId session, size_t limit, uint64_t belowSerial = UINT64_MAX);
  // Likewise, but ends all of them, and lets other requests run in between.
  Task<void> revokeAllSoft(SessionId session, uint64_t belowSerial = UINT64_MAX);
  // Handles one part of a reclaim; a long reclaim arrives in several parts. For the first part on a
  // connection, pass `serial` 0. Returns the serial to pass with the other parts.
  // A listed lease is recalled at once if it conflicts with a Freeze, or with another session's
  // lease or Claim. A correct client lists no such lease. In a session's first reclaim after a
  // restart of the MDS, a Claim does not count as a conflict. The reason is that other sessions'
  // requests may have queued up before that reclaim. Also, a write lease in that first reclaim wins
  // over other sessions' read leases.
  // A write lease is recalled too if `mayWrite` returns false.
  uint64_t reclaim(SessionId session, schema::Reclaim::Reader reclaim, uint64_t serial,
                   const std::function<bool(InodeId)>& mayWrite);
  // Completes a reclaim and drops the leases that the session did not list, except for soft ones.
  // Returns the session's unanswered recalls, to be resent after the reply.
  std::vector<Recall> reclaimed(SessionId session, uint64_t serial);
  // Call when the session has expired, before Sessions::remove() and drop(). `fence` is the map
  // epoch that fences the session.
  void fenced(SessionId session, MapEpoch fence);
  // Like fenced(), but for sessions whose write leases are unknown. These sessions were fenced in
  // epoch `fence` or earlier. The call assumes that they may have written any file.
  void fencedUnknown(MapEpoch fence) { dataFences_.raiseAll(fence); }
  // The session was ended.
  void drop(SessionId session);
  // The inode is gone.
  void dropInode(InodeId ino);

  // Call when the session is marked as absent. Makes its read leases soft.
  void becameAbsent(SessionId session) { table_.softenAll(session); }
  // Call periodically, before overdue(). If a stat(2) waits only for absent sessions (see
  // Sessions), ends that wait. The stat(2) then gets the last committed attributes.
  void passAbsent(TimePoint now);
  // Returns the sessions to expire. A session is a candidate if it has an unanswered recall, or if
  // other sessions are waiting for its reclaim. A candidate is returned if one of these holds:
  //   - It has been silent for more than `silence`.
  //   - It has had more than `patience` to answer. The time counts from the recall, or from start()
  //     for a missing reclaim. Time before `ableSince` does not count, because until then the OSDs
  //     may have been unable to accept the session's writes.
  // A session that is absent has another rule: it is returned if one of its write leases is needed,
  // unless it is spared (Sessions::spared).
  [[nodiscard]] std::vector<SessionId> overdue(TimePoint now, Duration silence, Duration patience,
                                               TimePoint ableSince) const;
  // Restarts the session's `patience` if the session has an unanswered recall on `ino`.
  void progressed(SessionId session, InodeId ino, TimePoint now) {
    table_.progressed(session, ino, now);
  }
  // The server was paused for `gap`; that time does not count towards timeouts.
  void forgive(Duration gap);

  [[nodiscard]] const LeaseTable& table() const { return table_; }
  [[nodiscard]] uint64_t nextSerial() const { return nextSerial_; }
  [[nodiscard]] const Claims& claims() const { return claims_; }
  // The time from a recall to its answer.
  [[nodiscard]] const LatencyHistogram& answers() const { return answers_; }

  // A session with this many leases gets further leases only by asking for them. Replies to its
  // other requests grant no new lease. This limits the MDS memory that one client can use by
  // browsing the namespace.
  static constexpr size_t kMaxLeasesPerSession = 500'000;

 private:
  [[nodiscard]] bool closedFor(InodeId ino) const;
  [[nodiscard]] bool takesStale(SessionId session, InodeId file) const;
  // True if all writers of the file are absent, and `session` does not have the file open.
  [[nodiscard]] bool mayAnswerStale(SessionId session, InodeId file) const;
  // True if the recalled lease blocks work of the MDS, or of a client that is in contact.
  [[nodiscard]] bool needed(const Recall& recall, TimePoint now) const;
  void demand(InodeId ino, LeaseMode keep);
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
  DataFences dataFences_;
  Claims claims_;
  std::set<InodeId> demanded_;  // inodes whose write lease was recalled without a Claim
  // Claims that wait for other sessions to reclaim, or for the end of a freeze.
  std::list<Claim*> unsettled_;
  std::list<Freeze*> freezes_;
  std::list<Wait*> toMove_;
  size_t moving_ = 0;
  size_t revoking_ = 0;  // running calls of revokeAllSoft()
  TimePoint started_;
  uint64_t nextSerial_ = 1;
  uint64_t& recalls_;
  uint64_t& sharedGrants_;
  LatencyHistogram answers_;
};

}  // namespace cairn::mds
