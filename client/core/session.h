// This mount's session with the MDS. Keeps the session id, and ensures that every mutation is
// executed exactly once.
//
// A mutation carries a sequence number. The session retries the mutation with the same number,
// across reconnects, until a reply arrives. The MDS answers a duplicate with the original reply.
// Queries are simply retried. After a reconnect, the first request is the *reclaim*, which tells
// the MDS this mount's open inodes, leases and locks.
//
// If the MDS reports that the session has expired, unflushed data is lost (Hooks::onExpired,
// Errc::kSessionExpired), and operations continue in a new session. A mutation may have been sent
// in the old session with an unknown outcome. Such a mutation is repeated if that is harmless (see
// Repeat), and otherwise fails with kIo. A mutation that needs a lease is sent only in the session
// that had the lease. Getting the lease again in a new session is not enough, because another
// client may have changed the inode in between.
//
// One reactor thread. `env`, `options` and `stop` must outlive this object. Call close() before the
// object is destroyed.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "client/core/filesystem.h"
#include "client/core/held_lock.h"
#include "client/core/passes.h"
#include "client/core/retry.h"
#include "client/core/user_map.h"
#include "common/cluster/mds_clients.h"
#include "common/reactor/sync.h"
#include "common/schema/handover.capnp.h"
#include "common/schema/mds.capnp.h"
#include "common/wire/rpc.h"

namespace cairn::client {

class Throttle;

// Whether a mutation with an unknown outcome may be repeated in another session.
enum class Repeat : uint8_t { kNever, kHarmless };

class Session {
 public:
  // Writes the operation and its arguments into the request. May be called several times.
  using Fill = std::function<void(schema::MdsRequest::Builder)>;
  struct Holdings {
    std::vector<InodeId> open, read, write;  // inodes that are open, read-leased, write-leased
    std::vector<InodeId> shared = {};        // inodes with a shared lease
    std::vector<HeldLock> locks;
    // The MDS gives each grant of a lease a growing number, its *serial*. This is the highest
    // serial that the mount has seen.
    uint64_t serial = 0;
  };
  struct Hooks {
    // What this mount holds, for the reclaim.
    std::function<Holdings()> holdings;
    // The MDS has accepted the reclaim. `serial` is the new serial of all leases that the reclaim
    // listed.
    std::function<void(uint64_t serial)> onReclaimed;
    // The session has expired, and its unflushed data is lost. Called once per expired session,
    // before the next session is opened.
    std::function<void()> onExpired;
    // A new session is open.
    std::function<void(SessionId)> onOpened;
    // The MDS has announced a new cluster map.
    std::function<void(MapEpoch)> onMapChanged;
    // The MDS recalls a lease. `toRead`: true if the mount may keep a read lease.
    std::function<void(InodeId, uint64_t serial, bool toRead)> onRecall;
    // The MDS has granted the waiting lock request `id`. Called as soon as the grant is read from
    // the connection. Replies that arrived at the same time may be processed before or after this
    // call.
    std::function<void(uint64_t id, uint64_t serial)> onLockGranted;
    // Called when the MDS asks whether this mount still holds its locks on the inode. The MDS asks
    // before it refuses a conflicting lock request.
    std::function<void(InodeId, uint64_t serial)> onLockProbe;
    // Other clients have read these inodes, on which this mount holds leases. The access times that
    // this mount has cached for the inodes may therefore be stale.
    std::function<void(std::vector<InodeId>)> onAccessed;
    // The MDS has answered a request of the current session. `sentAt`: when the request was sent.
    std::function<void(TimePoint sentAt)> onAnswered;
    // From this call on, requests to OSDs must demand a cluster map of at least this epoch. That
    // map has the fence against expired sessions (common/schema/LEASES.md).
    std::function<void(MapEpoch)> onBarrier;
    // True if the mount may send another request for the inode without looking it up first. The
    // inode's pass (passes.h) must then be kept.
    std::function<bool(InodeId)> inUse;
    // With Options::batches, query() and mutate() wait for this first.
    std::function<Task<void>(const Fill&)> admit;
    // A program's mutation is sent only while this succeeds. May be empty.
    std::function<Result<void>()> allowChange;
  };

  Session(Env& env, const Options& options, MountInfo info, Event& stop, Hooks hooks);
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  // Opens the first session within `patience` (0 = wait for ever).
  Task<Result<void>> open(Duration patience);
  // Applies the throttle's limit for metadata. The throttle must outlive all requests.
  void limitBy(Throttle& throttle) { throttle_ = &throttle; }
  Task<Result<InMessage>> query(Fill fill);
  // Like query(fill), but stops retrying once `givenUp` returns true, and then returns the last
  // attempt's error. If that attempt got no reply, its connection is closed. Any further request
  // then needs a new connection, which begins with a reclaim. Setting the event `early` ends the
  // wait between attempts.
  Task<Result<InMessage>> query(Fill fill, std::function<bool()> givenUp, Event* early);
  // If the request needs a lease, set `only` to the session that had the lease. The request is then
  // sent only in that session.
  // Errors:
  //   - kLeaseLost: session `only` has ended. The mutation was not applied, or is safe to repeat.
  //   - kCanceled: the mount is stopping.
  //   - kCanceled: the caller has canceled the task (Task::unless), and the mutation was not
  //     applied. If `only` is set, the caller's cancellation is ignored.
  Task<Result<InMessage>> mutate(Fill fill, Repeat repeat,
                                 std::optional<SessionId> only = std::nullopt);
  // Like mutate() with `only` set to the current session, for a batch of `count` mutations.
  Task<Result<InMessage>> batch(Fill fill, uint32_t count) {
    return numbered(std::move(fill), count, Repeat::kNever, id_);
  }
  // Treats the session as expired, and opens a new one. The old one times out at the MDS.
  Task<void> giveUp();
  // Closes the connection. The next request opens a new connection, which begins with a reclaim.
  void reconnect() { mds_.disconnect(); }
  // See Filesystem::withdrawMutations().
  void withdrawMutations();
  // Whether the MDS accepts reports of local opens (open_reports.h).
  [[nodiscard]] bool takesOpens() const { return takesOpens_; }
  // Tells the MDS that the session is over. Gives up if the MDS does not answer soon. The caller
  // must send no request afterwards.
  Task<void> end();
  // Ends every call with kCanceled, and waits until this object has no running task. Requires:
  // `stop` is set.
  Task<void> close();
  // For a reload; see succession.h.
  void save(schema::Handover::Session::Builder out) const;
  void restore(schema::Handover::Session::Reader in);
  // Like restore(), but the next request opens a new session.
  void restoreIdentity(schema::Handover::Session::Reader in);

  [[nodiscard]] SessionId id() const { return id_; }
  [[nodiscard]] Uuid cluster() const { return cluster_; }
  [[nodiscard]] uint64_t timeline() const { return timeline_; }  // see Filesystem::timeline()
  [[nodiscard]] InodeId root() const { return root_; }
  [[nodiscard]] const UserMap& users() const { return users_; }
  Passes& passes() { return passes_; }
  // Counts the connections made to the MDS. If two calls return the same count, no reclaim began
  // between them.
  [[nodiscard]] uint64_t connections() const { return mds_.connections(); }

 private:
  RpcClient::Options connectionOptions();
  Task<Result<InMessage>> attempt(const Fill& fill, SessionId session, uint64_t seq,
                                  Duration timeout, bool onlyIfDone = false,
                                  const bool* withdrawn = nullptr);
  Task<Result<InMessage>> numbered(Fill fill, uint32_t count, Repeat repeat,
                                   std::optional<SessionId> only);
  [[nodiscard]] bool limited() const;
  Task<void> awaitTurn(const Fill& fill);
  [[nodiscard]] Result<void> allow(const Fill& fill) const;
  Task<Result<void>> reclaim(RpcClient& client);
  // `expired` is the id of a session that has expired, or 0. Opens a new session if `expired` is
  // still the current session, or if no session is open.
  Task<Result<void>> renew(SessionId expired, Duration patience);
  Task<Result<void>> openNew(Duration patience);
  void identify(SessionId id);
  void acknowledge(schema::MdsRequest::Builder request) const;

  Env& env_;
  const Options& options_;
  const MountInfo info_;
  Event& stop_;
  const Hooks hooks_;
  MdsClients mds_;
  Throttle* throttle_ = nullptr;
  SessionId id_;  // 0: none open
  Uuid cluster_;
  uint64_t timeline_ = 0;
  InodeId root_ = kRootInode;
  UserMap users_;
  Passes passes_{hooks_.inUse};
  uint64_t nextSeq_ = 1;
  std::set<uint64_t> unanswered_;      // sequence numbers in session `id_` that await a reply
  std::list<const bool*> cancelable_;  // for each attempt in flight, its `withdrawn`
  AsyncMutex renewing_;
  bool takesOpens_ = false;
};

}  // namespace cairn::client
