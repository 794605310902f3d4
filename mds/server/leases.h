// The server's side of leases (common/schema/LEASES.md): claims, which wait until nobody holds a
// lease that they exclude; grants; recalls and their answers. One reactor thread.
//
// Why nothing waits in a circle. A request waits, in this order, for
//   1. names (NameLocks), never for another once it has claimed anything;
//   2. its claim, one, of all its inodes at once: entered in all of their queues in one step, it
//      waits only for claims that were entered before it, so claims never wait for each other in a
//      circle, whatever inodes they share;
//   3. the returns of those who hold leases on these inodes. A client gives a lease back when what
//      runs under it has ended, and that needs OSDs and the requests of a holder (commitWrite and
//      the like, leaseReturn, reclaim, keepalive), all of which wait here for nobody. A client that
//      does not answer is ended, see overdue();
//   4. what only the log can hold up: RemovalGate, the command itself.
// And a connection always has room for a holder's requests (Caller::kMaxWaits), and is not kept
// from being replaced by requests that wait (Caller::leave).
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
  // Sends a recall if the session is connected. Never called where a claim is released: so a recall
  // goes out behind the reply that granted the lease. All outlive it.
  using Push = std::function<void(const Recall&)>;
  Leases(Env& env, const Sessions& sessions, Push push);

  // Sessions of before the start may hold anything until they reclaim. `serial`: larger than any
  // that an earlier run has used.
  void start(TimePoint now, uint64_t serial);

  // ---- claims ----

  // What a request is about to do to some inodes. From its construction nobody else is granted a
  // lease on them; once ready() nobody else holds a lease that excludes it. Lives until the reply
  // is built and its grants are made.
  class Claim {
   public:
    static constexpr size_t kMaxInodes = 4;
    // Zeros and repetitions among the inodes are left out.
    Claim(Leases& leases, Caller& caller, SessionId session, ClaimKind kind,
          std::initializer_list<InodeId> inodes);
    ~Claim();
    Claim(const Claim&) = delete;
    Claim& operator=(const Claim&) = delete;

    // Recalls what is in the way; whether nothing is.
    [[nodiscard]] bool ready();
    // Waits until ready(): at once if nothing is in the way. kUnavailable, kBusyTryLater: see
    // Caller.
    Task<Result<void>> wait();
    // Whether a grant of what was acquired takes nothing from anybody.
    [[nodiscard]] bool acquired(InodeId ino) const;

   private:
    friend class Leases;
    // It waits for the end of a Freeze.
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

  // For a moment at which the MDS knows all that was written, in the files that `covers` names:
  // first what clients have buffered is written back, while they go on; then they stop writing
  // until this dies. It waits for the returns of leases only, and no claim waits for it but those
  // that acquire for writing.
  class Freeze {
   public:
    using Covers = std::function<bool(InodeId)>;
    Freeze(Leases& leases, Caller& caller, Covers covers);
    ~Freeze();
    Freeze(const Freeze&) = delete;
    Freeze& operator=(const Freeze&) = delete;

    // Asks for all write leases once: what was written before is known here when it completes.
    Task<Result<void>> flush();
    // From now on none is granted, nothing moves between directories, and what is held is
    // asked for. False: a session still holds one after `patience`.
    Task<Result<bool>> close(Duration patience);
    // Until `done`, which is looked at whenever a lease comes back, and at every look().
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
  // What moves to another directory may come into what a freeze covers, or leave it: it waits until
  // none is closed. From then on it is under way, and a freeze waits for it, while the result
  // lives. Nothing but the log may be waited for meanwhile.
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
  // To be called now and then: freezes look at the time, and at what else they wait for.
  void look() {
    for (Freeze* freeze : freezes_) freeze->wait_.wake();
  }
  // Asks for all leases on inodes that `wanted` names. Waits for nothing.
  void recallAll(const std::function<bool(InodeId)>& wanted);

  // Whether the attributes known here may be behind those of another session that writes the file.
  [[nodiscard]] bool behind(SessionId session, const Inode& inode) const;
  // Whether nobody is writing the file, and who did last vouches that nothing lies behind its end:
  // what is there would come to be seen.
  [[nodiscard]] bool sealed(const Inode& file) const {
    return !behind({}, file) && !file.tailUnclean && sessions_.alive(file.writer);
  }
  [[nodiscard]] LeaseMode held(SessionId session, InodeId ino) const {
    return table_.held(session, ino);
  }

  // ---- grants ----

  // Gives Attr.watched. May be empty.
  std::function<bool(const Inode&)> watched;

  // `told` is called whenever a session is granted a write lease, by whatever request.
  void onWriter(std::function<void(InodeId)> told) { table_.onWriter = std::move(told); }

  // What one reply grants. Made and used where the reply is built, without waiting in between: a
  // recall that follows is sent behind it.
  class Grants {
   public:
    Grants(Leases& leases, SessionId session) : leases_(leases), session_(session) {}
    // The inode's attributes as this session is to see them, and a lease by the way: `wanted` if
    // nobody is in the way, otherwise less. What the session holds stays. With `claim`, a ready one
    // of this session that acquires: at least what it acquired.
    void attr(const Inode& inode, schema::Attr::Builder attr, LeaseMode wanted = LeaseMode::kRead,
              const Claim* claim = nullptr);
    // Whether the session now has a read lease on the directory.
    bool directory(InodeId dir);
    // Of what was granted; 0: nothing was.
    [[nodiscard]] uint64_t serial() const { return serial_; }

   private:
    LeaseMode grant(InodeId ino, LeaseMode wanted, const Claim* claim);
    Leases& leases_;
    const SessionId session_;
    uint64_t serial_ = 0;
  };

  // ---- what sessions say, and what becomes of them ----

  void giveBack(SessionId session, schema::LeaseReturn::Reader back, TimePoint now);
  // A part of a reclaim. The first of a connection (`serial` 0) gives the serial for the rest.
  // What is no longer free is recalled at once (no client that keeps the contract lists such).
  uint64_t reclaim(SessionId session, schema::Reclaim::Reader reclaim, uint64_t serial);
  // The last part was taken, and the session counts as reclaimed: what it did not list is given
  // back. The recalls that it has not answered, to be sent again behind the answer.
  std::vector<Recall> reclaimed(SessionId session, uint64_t serial);
  // The session was ended.
  void drop(SessionId session);
  // The inode is gone.
  void dropInode(InodeId ino);

  // Sessions to be expired: they owe an answer that somebody waits for, to a recall or of what they
  // hold since before the restart, and were not heard for `silence`, or owe it for `patience`. Of
  // that only counts what is after `ableSince`: before, they may have had nowhere to write to.
  [[nodiscard]] std::vector<SessionId> overdue(TimePoint now, Duration silence, Duration patience,
                                               TimePoint ableSince) const;
  // We were not running for so long.
  void forgive(Duration gap);

  [[nodiscard]] const LeaseTable& table() const { return table_; }
  [[nodiscard]] const Claims& claims() const { return claims_; }
  // From a recall to its answer.
  [[nodiscard]] const LatencyHistogram& answers() const { return answers_; }

  // Beyond so many a session gets only those that it asks for: bounds what one client can make us
  // remember by looking around.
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
  std::list<Claim*> unsettled_;  // wait until sessions have reclaimed, or for the end of a freeze
  std::list<Freeze*> freezes_;
  std::list<Wait*> toMove_;
  size_t moving_ = 0;
  TimePoint started_;
  uint64_t nextSerial_ = 1;
  uint64_t& recalls_;
  LatencyHistogram answers_;
};

}  // namespace cairn::mds
