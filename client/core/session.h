// This mount's session with the MDS. Keeps the session id, tracks which MDS member replies, and
// ensures that every mutation is executed exactly once.
//
// A mutation carries a sequence number and is retried with the same number, across reconnects,
// until it gets a reply. The MDS answers a duplicate with the original reply. Queries are simply
// retried. After a reconnect, the first request is the reclaim, which lists the open inodes.
//
// If the MDS reports that the session has expired, the hooks are called (unflushed data is lost,
// see Errc::kSessionExpired), and operations continue in a new session. If a mutation's outcome in
// the old session is unknown, the mutation fails with kIo, unless repeating it is harmless. A
// mutation that needs a lease is sent only in the session that had the lease. A new session may get
// the lease again, but another client may have changed the inode in between.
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
    uint64_t serial = 0;  // the highest lease serial seen
  };
  struct Hooks {
    // What this mount holds, for the reclaim.
    std::function<Holdings()> holdings;
    // The MDS has accepted the reclaim; all listed leases have this serial.
    std::function<void(uint64_t serial)> onReclaimed;
    // The session has expired, and its unflushed data is lost. Called once per session, before the
    // new one is opened.
    std::function<void()> onExpired;
    // A new session is open.
    std::function<void(SessionId)> onOpened;
    // Pushed by the MDS.
    std::function<void(MapEpoch)> onMapChanged;
    std::function<void(InodeId, uint64_t serial, bool toRead)> onRecall;
    // Called when this mount reads a lock grant that the MDS pushed. Replies that arrived with the
    // grant may be processed before or after this call.
    std::function<void(uint64_t id, uint64_t serial)> onLockGranted;
    // Called when the MDS asks whether this mount still holds its locks on the inode. The MDS asks
    // before it refuses a conflicting lock request.
    std::function<void(InodeId, uint64_t serial)> onLockProbe;
    // Other clients have read inodes on which this mount holds leases.
    std::function<void(std::vector<InodeId>)> onAccessed;
    // A request of the open session got its reply. The request was sent at `sentAt`.
    std::function<void(TimePoint sentAt)> onAnswered;
    // Data requests must carry at least this epoch (see LEASES.md).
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
  // If that attempt got no reply, the next request that the MDS gets is a reclaim. Setting the
  // event `early` ends the wait between attempts.
  Task<Result<InMessage>> query(Fill fill, std::function<bool()> givenUp, Event* early);
  // If the request needs a lease, set `only` to the session that had the lease. The request is sent
  // in no other session.
  // Errors: kLeaseLost if that session has ended; the mutation then either was not applied or is
  // safe to repeat. kCanceled when stopping, or if the caller has canceled the task (Task::unless)
  // and the mutation was not applied.
  Task<Result<InMessage>> mutate(Fill fill, Repeat repeat,
                                 std::optional<SessionId> only = std::nullopt);
  // Tells the MDS that the session is over, if the MDS can be reached soon. Nothing is sent
  // afterwards.
  Task<void> end();
  // Ends every call with kCanceled and waits until nothing runs here. Requires: `stop` is set.
  Task<void> close();

  [[nodiscard]] SessionId id() const { return id_; }
  [[nodiscard]] Uuid cluster() const { return cluster_; }
  // Grows with every connection. If two calls return the same value, no reclaim was sent in
  // between.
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
