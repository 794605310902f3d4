// A *probe* asks a session whether it still holds its locks on an inode (common/schema/LOCKS.md).
// The MDS probes each conflicting session before it refuses a lock request. The reason: an
// application may have released a lock by closing its file, and the MDS may not know that yet. One
// reactor thread.
//
// At most one probe per session and inode is in flight, however many requests need one. The reply
// to a probe counts only for the requests that arrived before the probe was sent. A later request
// needs another probe, which is sent as soon as the first probe is answered.
//
// If a probe times out, lock requests for the probe's inode stop waiting for the probed session.
// The session gets no new probe for that inode until it answers the old probe.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <utility>
#include <vector>

#include "common/base/ids.h"
#include "common/base/units.h"
#include "mds/server/caller.h"

namespace cairn::mds {

struct LockProbe {
  SessionId session;
  InodeId ino;
  uint64_t serial = 0;
};

class LockProbes {
 public:
  // Sends the probe to its session, if the session is connected.
  using Push = std::function<void(const LockProbe&)>;
  LockProbes(Reactor& reactor, Push push) : reactor_(reactor), push_(std::move(push)) {}

  // Returns the probe to wait for. There are three cases for this session and inode:
  //   - No probe is in flight. The returned probe is sent at once.
  //   - An earlier probe is in flight. The returned probe is sent when the earlier one is answered.
  //   - An earlier probe has timed out. Nothing is sent, and the returned probe is settled() at
  //     once.
  LockProbe ask(SessionId session, InodeId ino);
  // True if the probe was answered or has timed out, or if the session is gone.
  [[nodiscard]] bool settled(const LockProbe& probe) const;
  // While a Waiter exists, its `wait` is woken whenever any probe may have become settled.
  class Waiter {
   public:
    Waiter(LockProbes& probes, Wait& wait) : probes_(probes) {
      at_ = probes_.waiters_.insert(probes_.waiters_.end(), &wait);
    }
    ~Waiter() { probes_.waiters_.erase(at_); }
    Waiter(const Waiter&) = delete;
    Waiter& operator=(const Waiter&) = delete;

   private:
    LockProbes& probes_;
    std::list<Wait*>::iterator at_;
  };

  // Wakes all waiters.
  void wake();
  void answered(const LockProbe& probe);
  // Resends unanswered probes over a new connection.
  void resend(SessionId session);
  void drop(SessionId session);
  // True if the session has an unanswered probe that has not timed out.
  [[nodiscard]] bool awaits(SessionId session) const;
  // Marks the probes that were sent before `sentBefore` as timed out. Skips the probes to the
  // sessions in `ending`; those sessions are about to be expired.
  void giveUp(TimePoint sentBefore, const std::vector<SessionId>& ending);
  // Call after the MDS was paused for `gap`. That time does not count towards a probe's timeout.
  void forgive(Duration gap);

 private:
  using Key = std::pair<SessionId, InodeId>;
  struct State {
    uint64_t serial = 0;  // the serial of the probe in flight
    uint64_t next = 0;    // the serial of the probe to send after the reply; 0: none
    TimePoint sentAt;
    bool late = false;
  };
  void send(const Key& key, State& state, uint64_t serial);

  Reactor& reactor_;
  const Push push_;
  std::map<Key, State> unanswered_;
  std::list<Wait*> waiters_;
  uint64_t lastSerial_ = 0;
};

}  // namespace cairn::mds
