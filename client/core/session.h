// This mount's session with the MDS. Keeps the session id, tracks which member of the MDS group is
// the leader, and ensures that every mutation is executed exactly once.
//
// A mutation carries a sequence number and is retried with the same number, across reconnects,
// until it gets a reply. The MDS answers a duplicate with the original reply. Queries are simply
// retried. After a reconnect, the first request is the *reclaim*: it lists this mount's open
// inodes, leases and locks for the MDS.
//
// If the MDS reports that the session has expired, unflushed data is lost (Hooks::onExpired,
// Errc::kSessionExpired), and operations continue in a new session. If a mutation's outcome in the
// old session is unknown, the mutation fails with kIo, unless repeating it is harmless. A mutation
// that needs a lease is sent only in the session that had the lease. Getting the lease again in a
// new session is not enough, because another client may have changed the inode in between.
//
// One reactor thread. `env`, `options` and `stop` outlive the session; close() before destruction.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "client/core/filesystem.h"
#include "client/core/held_lock.h"
#include "client/core/retry.h"
#include "common/reactor/sync.h"
#include "common/schema/mds.capnp.h"
#include "common/wire/rpc.h"

namespace cairn::client {

// Whether a mutation with an unknown outcome may be repeated in another session.
enum class Repeat : uint8_t { kNever, kHarmless };

class Session {
 public:
  struct Holdings {
    std::vector<InodeId> open, read, write;  // inodes that are open, read-leased, write-leased
    std::vector<HeldLock> locks;
    // The highest lease serial seen. The MDS numbers its grants of leases with growing *serials*.
    uint64_t serial = 0;
  };
  struct Hooks {
    // What this mount holds, for the reclaim.
    std::function<Holdings()> holdings;
    // The MDS has accepted the reclaim. `serial` is the new serial of all leases that the reclaim
    // listed.
    std::function<void(uint64_t serial)> onReclaimed;
    // The session has expired, and its unflushed data is lost. Called once per session, before the
    // new one is opened.
    std::function<void()> onExpired;
    // A new session is open.
    std::function<void(SessionId)> onOpened;
    // The next two hooks pass on messages that the MDS pushes: a new map, and the recall of a
    // lease. `toRead`: true if the mount may keep a read lease.
    std::function<void(MapEpoch)> onMapChanged;
    std::function<void(InodeId, uint64_t serial, bool toRead)> onRecall;
    // Called as soon as a pushed lock grant is read from the connection. Replies that arrived at
    // the same time may be processed before or after this call.
    std::function<void(uint64_t id, uint64_t serial)> onLockGranted;
    // Called when the MDS asks whether this mount still holds its locks on the inode. The MDS asks
    // before it refuses a conflicting lock request.
    std::function<void(InodeId, uint64_t serial)> onLockProbe;
    // Other clients have read these inodes, on which this mount holds leases. So their cached
    // access times may be stale.
    std::function<void(std::vector<InodeId>)> onAccessed;
    // The MDS has answered a request of the current session. `sentAt`: when the request was sent.
    std::function<void(TimePoint sentAt)> onAnswered;
    // From this call on, requests to OSDs must demand a cluster map of at least this epoch (see
    // LEASES.md).
    std::function<void(MapEpoch)> onBarrier;
  };
  // Sets the operation in the request (its Cap'n Proto union); called once for each attempt.
  using Fill = std::function<void(schema::MdsRequest::Builder)>;

  Session(Env& env, const Options& options, MountInfo info, Event& stop, Hooks hooks);
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  // Opens the first session within `patience` (0 = wait for ever).
  Task<Result<void>> open(Duration patience);
  Task<Result<InMessage>> query(Fill fill);
  // The same, but stops retrying once `givenUp` returns true, and returns the last attempt's error.
  // If that attempt got no reply, its connection is closed, so a reclaim precedes any further
  // request. Setting the event `early` ends the wait between attempts.
  Task<Result<InMessage>> query(Fill fill, std::function<bool()> givenUp, Event* early);
  // If the request needs a lease, set `only` to the session that had the lease. The request is sent
  // in no other session.
  // Errors:
  //   - kLeaseLost: session `only` has ended. The mutation was not applied, or is safe to repeat.
  //   - kCanceled: the mount is stopping.
  //   - kCanceled: the caller has canceled the task (Task::unless), and the mutation was not
  //     applied. If `only` is set, the caller's cancellation is ignored.
  Task<Result<InMessage>> mutate(Fill fill, Repeat repeat,
                                 std::optional<SessionId> only = std::nullopt);
  // Tells the MDS that the session is over, if the MDS can be reached soon. The caller must send no
  // request afterwards.
  Task<void> end();
  // Ends every call with kCanceled and waits until nothing runs here. Requires: `stop` is set.
  Task<void> close();

  [[nodiscard]] SessionId id() const { return id_; }
  [[nodiscard]] Uuid cluster() const { return cluster_; }
  // Counts the connections made to the MDS. If two calls return the same count, no reclaim began
  // between them.
  [[nodiscard]] uint64_t connections() const { return connections_; }

 private:
  Task<Result<InMessage>> attempt(const Fill& fill, SessionId session, uint64_t seq,
                                  Duration timeout, bool onlyIfDone = false);
  Task<Result<void>> reclaim(RpcClient& client);
  // Makes sure that a session other than `expired` is open.
  Task<Result<void>> renew(SessionId expired, Duration patience);
  Task<Result<void>> openNew(Duration patience);
  void identify(SessionId id);
  void settle(SessionId session, uint64_t seq);
  void acknowledge(schema::MdsRequest::Builder request) const;

  Env& env_;
  const Options& options_;
  const MountInfo info_;
  Event& stop_;
  const Hooks hooks_;
  std::vector<std::unique_ptr<RpcClient>> members_;  // one for each address of the MDS group
  size_t current_ = 0;                               // the member that we believe leads
  SessionId id_;                                     // 0: none open
  Uuid cluster_;
  uint64_t connections_ = 0;
  uint64_t nextSeq_ = 1;
  std::set<uint64_t> unanswered_;  // sequence numbers in session `id_` that await a reply
  AsyncMutex renewing_;
};

}  // namespace cairn::client
