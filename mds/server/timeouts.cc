// The leader's timer for silent OSDs and silent clients (common/schema/LEASES.md).
#include <algorithm>

#include "common/logging/log.h"
#include "common/reactor/system_clock.h"
#include "mds/server/server.h"

namespace cairn::mds {

Task<void> Server::tick() {
  const Duration interval =
      std::clamp<Duration>(std::min(options_.osdLease, options_.sessionTimeout) / 15, 20ms, 1s);
  TimePoint last = env_.reactor.now();
  while (!co_await stopped_.waitFor(interval)) {
    const TimePoint now = env_.reactor.now();
    const Duration suspended = suspendedTime(env_.reactor.clock());
    // While the leader of a group may not answer, its peers cannot report.
    Duration gap = log_->takeMutedTime();
    // If this process was stopped or starved, messages may still be queued in the sockets. One
    // interval still counts, so that a server that is always late detects failures eventually.
    if (now - last > 2 * interval) gap = std::max(gap, now - last - interval);
    if (gap > 0s) {
      osds_.forgive(gap, now);
      sessions_.forgive(gap, now);
      leases_.forgive(gap);
      locks_.forgive(gap);
      reports_.forgive(gap);
    }
    // Decide at one moment, before any suspension.
    const auto expired = toExpire();
    leases_.look();
    if (!search_.lasts()) {
      co_await osds_.check();
      co_await reports_.decide();
    }
    for (SessionId id : expired) {
      if (!sessions_.alive(id)) continue;  // it closed itself meanwhile
      env_.log.warning("session expired", {{"session", id.value}});
      if (!co_await endSession(id, true)) break;  // the log is closed
    }
    waiters_.wake();
    // Time spent on commands is not a pause, unless the machine was suspended meanwhile.
    last = env_.reactor.now();
    last -= suspendedTime(env_.reactor.clock()) - suspended;
  }
}

// Lets other clients go on as far as that is possible without expiring a silent session. A client
// whose clock stood still has not seen its leases lapse, so this closes its connection. The reclaim
// then tells it.
void Server::passSilent(TimePoint now) {
  const auto disconnect = [this](SessionId id) {
    if (peerOf_.contains(id)) peerOf_.at(id)->disconnect();
  };
  const std::vector<SessionId> silent = sessions_.silent(now, sessions_.patience.silence);
  for (SessionId id : silent) {
    if (!sessions_.markAbsent(id, peerOf_.contains(id))) continue;
    env_.log.info("a client is silent", {{"session", id.value}});
    leases_.becameAbsent(id);
    locks_.cancelAll(id);  // its reclaim would end these waits anyway
    disconnect(id);        // also ends its waiting requests
  }
  leases_.passAbsent(now);
  for (SessionId id : silent) {
    if (!leases_.revokeSoft(id, 1)) continue;  // takes all recalled ones, for Leases::overdue()
    disconnect(id);
    scope_.spawn(leases_.revokeAllSoft(id, leases_.nextSerial()));
  }
}

// A snapshot would expire such a writer. The limit keeps a long mds.outage_timeout from stopping a
// schedule.
Result<void> Server::checkWritersInContact(InodeId dir) {
  constexpr Duration kLongestDelay = 10min;
  const TimePoint now = env_.reactor.now();
  const auto mayReturn = [&](SessionId id) {
    if (!sessions_.fading(id, now)) return unreached_.beganWithin(id, kLongestDelay, now);
    const Sessions::State& writer = *sessions_.find(id);
    return (writer.absent ? writer.absent->cutOff : peerOf_.contains(id)) &&
           now - writer.heard < kLongestDelay;
  };
  for (InodeId ino : leases_.table().written())
    for (SessionId id : leases_.table().holders(ino)) {
      if (mayReturn(id) && state_.maybeBelow(ino, dir).value_or(true))
        return fail(Errc::kBusy,
                    "client " + std::to_string(id.value) +
                        " writes there and is cut off; wait for it, or see: cairn client evict");
    }
  return {};
}

// Refuses sessions that were silent for too long (much sooner if others wait for them), and live
// sessions that do not answer recalls. Refusal keeps them from renewing while the log commits their
// end. Returns only those whose clients have stopped trusting their leases, because ending a
// session lets others change the data that it has cached. Sessions of revoked keys are returned at
// once: their caches may go stale, but other mounts must not wait for them.
std::vector<SessionId> Server::toExpire() {
  const TimePoint now = env_.reactor.now();
  const Duration silence = sessions_.patience.silence;
  auto refuse = [this](const std::vector<SessionId>& sessions) {
    for (SessionId id : sessions) sessions_.refuse(id);
  };
  passSilent(now);
  refuse(sessions_.expired(now));
  // The grace also covers a live writer that lacks an OSD. Its time to answer is the last part.
  for (const auto& debtor : leases_.table().debtors())
    if (unreached_.beganWithin(debtor.session, sessions_.patience.grace - options_.recallTimeout,
                               now))
      for (const auto& owed : leases_.table().owedBy(debtor.session))
        leases_.progressed(debtor.session, owed.ino, now);
  refuse(leases_.overdue(now, silence, options_.recallTimeout, osds_.writableSince()));
  refuse(locks_.overdue(now, silence));
  std::vector<SessionId> over = sessions_.refused(now, silence);
  for (SessionId id : revokedSessions()) over.push_back(id);
  return over;
}

}  // namespace cairn::mds
