// The server's side of file locks (common/schema/LOCKS.md). It applies requests to the lock table,
// sends grants to waiting clients, handles the grace period after a restart, and chooses sessions
// to expire. One reactor thread.
//
// A request does not block on a conflicting lock: the reply says that the request is queued, and
// the MDS pushes the grant to the client later. A reply is delayed in only two cases:
//   - After a restart, a request waits for other sessions to *reclaim* (list again) their locks.
//   - Before a request is refused, each session with a conflicting lock gets a *probe*, which asks
//     whether the lock is still held (lock_probes.h). The request waits for the answers.
// Both waits are short, because a session that stays silent is expired (overdue()). Both waits end
// early if the request's connection closes.
#pragma once

#include <functional>
#include <list>
#include <optional>
#include <set>
#include <vector>

#include "common/reactor/task.h"
#include "mds/server/caller.h"
#include "mds/server/lock_probes.h"
#include "mds/server/lock_table.h"
#include "mds/server/sessions.h"

namespace cairn::mds {

class Locks {
 public:
  // `push` sends a grant if the session is connected. If a request of session A frees a lock that
  // session B waits for, B's grant may be sent before A's reply. But B always gets its own reply
  // ("the request is queued") before the grant. `reactor` and `sessions` must outlive this object.
  using Push = std::function<void(const LockGrant&)>;
  Locks(Reactor& reactor, const Sessions& sessions, Push push, LockProbes::Push probe)
      : reactor_(reactor),
        sessions_(sessions),
        push_(std::move(push)),
        probes_(reactor, std::move(probe)) {}

  // Begins the grace period, in which the sessions from before the restart reclaim their locks.
  // Until such a session has reclaimed, the server must assume that it could hold any lock.
  void start(TimePoint now) { started_ = now; }

  struct Done {
    LockOutcome outcome = LockOutcome::kGranted;
    uint64_t serial = 0;
  };
  // Locks or unlocks. If the request conflicts with a lock and `wait` is set, the request is
  // queued, with the value of `wait` as its id. Without `wait`, a conflicting request is refused.
  // Errors: kUnavailable, kBusyTryLater (see Caller); kInvalid if the session has not reclaimed, or
  // if it already has a queued request with the id `wait`.
  Task<Result<Done>> set(Caller& caller, FileLock lock, std::optional<uint64_t> wait);
  // Refuses all requests of `lock.owner` on `lock.ino` that have no reply yet. Call abandon() when
  // that owner is gone. Otherwise such a request could still be granted, and the ownerless lock
  // would block later requests.
  void abandon(const FileLock& lock);
  Task<Result<std::optional<FileLock>>> test(Caller& caller, FileLock lock);
  void cancel(SessionId session, uint64_t wait) { table_.cancel(session, wait); }
  void cancelAll(SessionId session) { table_.cancelAll(session); }
  // Handles the reply to a probe. A close(2) releases locks, but the MDS may learn of these unlocks
  // late. So a probed session first reports the unlocks, and then replies to the probe. The reports
  // cover every close(2) of the inode that finished before the probe was sent.
  void probed(const LockProbe& probe) { probes_.answered(probe); }

  // Replaces all locks of the session and cancels its queued requests. False if one of `locks`
  // conflicts with another session's lock. A correct client never lists a conflicting lock.
  bool reclaimed(SessionId session, const std::vector<FileLock>& locks);
  // Call after the reply to the session's reclaim.
  void resendProbes(SessionId session) { probes_.resend(session); }
  // Call when the session has ended. An expired session is already fenced by then.
  void drop(SessionId session);
  void dropInode(InodeId ino);

  // Returns the sessions to expire: those that have been silent for `silence` and block another
  // session, unless they are spared (Sessions::spared). Session A blocks session B if:
  //   - B waits for A to release a lock, to reclaim, or to answer a probe; or
  //   - A's lock has just caused a request of B to be refused.
  // The call also times out each probe that has been unanswered for longer than `silence`, so that
  // lock requests stop waiting for that probe. Exception: if a session is in the result, its probes
  // do not time out. Requests keep waiting for them until drop() is called for that session.
  [[nodiscard]] std::vector<SessionId> overdue(TimePoint now, Duration silence);
  // The server was paused for `gap`; that time does not count towards timeouts.
  void forgive(Duration gap) {
    started_ += gap;
    probes_.forgive(gap);
  }

  [[nodiscard]] const LockTable& table() const { return table_; }

 private:
  // A request under way.
  struct Asking {
    const FileLock& lock;
    bool abandoned = false;
  };
  struct Unsettled {
    SessionId session;
    Wait* wait;
  };
  Task<Result<Done>> set(Caller& caller, const Asking& asking, std::optional<uint64_t> wait);
  [[nodiscard]] Done refused() const;
  // Waits until every other session has reclaimed, or the request is abandoned.
  Task<Result<void>> settled(Caller& caller, const Asking& asking);
  void wakeUnsettled();
  // Probes each session that holds a conflicting lock. Waits until each of these sessions has
  // answered or ended, or its probe has timed out. Returns early if the request is abandoned.
  Task<Result<void>> askHolders(Caller& caller, const Asking& asking);
  void pushGrants();

  Reactor& reactor_;
  const Sessions& sessions_;
  const Push push_;
  LockTable table_;
  LockProbes probes_;
  std::list<Unsettled> unsettled_;
  std::list<Asking> asking_;
  // Sessions whose locks caused a refusal since the last overdue().
  std::set<SessionId> refusedFor_;
  TimePoint started_;
};

}  // namespace cairn::mds
