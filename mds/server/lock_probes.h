// Before a lock request is refused, sends each conflicting session a *probe*, which asks whether
// the session still holds its locks (common/schema/LOCKS.md). An application may have released a
// lock by closing its file, and the MDS may not know that yet. One reactor thread.
//
// At most one probe per session and inode is in flight, however many requests need one. A probe's
// reply counts only for the requests that arrived before the probe was sent. Later requests need
// the next probe, which is sent as soon as that reply arrives.
//
// After a probe times out, requests for that inode stop waiting for the session. This lasts until
// the probe's reply arrives.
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

  // Returns the probe to wait for, which is sent no earlier than this call.
  LockProbe ask(SessionId session, InodeId ino);
  // True if the probe was answered or timed out, or the session is gone.
  [[nodiscard]] bool settled(const LockProbe& probe) const;
  // Woken whenever some probe may have been settled.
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
  // True if the server is waiting for this session to answer a probe.
  [[nodiscard]] bool awaits(SessionId session) const;
  // Stops waiting for probes sent before `sentBefore`, except probes to the sessions in `ending`.
  void giveUp(TimePoint sentBefore, const std::vector<SessionId>& ending);
  // The server was paused for `gap`; probes do not age during that time.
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
