// This mount's file locks (common/schema/LOCKS.md). The MDS decides every request. This table keeps
// the outstanding requests and the granted locks. The first request on each new connection to the
// MDS is the *reclaim*. It tells the MDS which locks this mount holds. One reactor thread.
//
// Each lock has an *owner*, which the kernel identifies by a number. The owner of a POSIX lock is a
// process. The owner of an flock(2) lock or an OFD lock (F_OFD_SETLK) is an open file.
//
// Invariant: a reclaim never lists a lock that the MDS may already have released. Two rules ensure
// this:
//  - Replies update the table in the order of their serials (sequence numbers given by the MDS).
//  - Before a reclaim, weaken() checks each unanswered request. If the request would release or
//    downgrade a lock, the MDS may already have done so. So weaken() makes the same change in the
//    table.
#pragma once

#include <compare>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>
#include <vector>

#include "client/core/file.h"
#include "client/core/held_lock.h"
#include "client/core/succession.h"
#include "common/reactor/pulse.h"

namespace cairn::client {

class FileLocks {
 public:
  // The arguments outlive this object. No operation may be running when it is destroyed.
  FileLocks(Env& env, MdsOps& mds, Event& stop)
      : env_(env), mds_(mds), stop_(stop), settled_(env.reactor), closed_(env.reactor) {}
  FileLocks(const FileLocks&) = delete;
  FileLocks& operator=(const FileLocks&) = delete;

  // Optional. Runs before each request that may release or weaken a lock.
  std::function<Task<void>()> beforeUnlock;

  // For these two, see the functions of the same names in Filesystem.
  Task<Result<void>> lock(std::shared_ptr<Handle> h, LockRequest what,
                          std::shared_ptr<LockWait> wait);
  Task<void> unlockRanges(InodeId ino, uint64_t owner);
  // Call when `h` is released (its last close). Unlocks the flocks and OFD locks that were taken
  // through `h`. No POSIX locks are left by then: unlockRanges() dropped them when their process
  // closed the file.
  Task<void> released(std::shared_ptr<Handle> h);
  // Waits until all earlier unlockRanges() and released() calls on the inode have reached the MDS.
  Task<void> closesTold(InodeId ino);
  // Whether the owner in `what` has taken a lock on this file through a handle other than `h`.
  // There are two possible causes:
  //  - A process has opened the file several times.
  //  - The kernel has reused the owner's number. The number belonged to an open file that has been
  //    closed, but the kernel's RELEASE request for that file has not reached this mount yet. The
  //    caller must process the RELEASE before it sends the lock request `what`.
  [[nodiscard]] bool tookThroughAnother(const Handle& h, const LockRequest& what) const;

  // ---- Hooks of the session ----
  // Call on a new connection. Returns the locks to list in the reclaim. Requests that were waiting
  // for a lock will be sent again.
  std::vector<HeldLock> reclaim();
  void granted(uint64_t id, uint64_t serial);
  // Forgets all locks, and marks the handles that took them as broken (Handle::broken).
  void sessionLost();
  // Call after setting `stop`.
  void wake();

  // ---- For Relocker ----
  struct OfFile {
    std::vector<HeldLock> locks;
    std::vector<std::shared_ptr<Handle>> handles;
    // For each of `locks`: the handles through which its owner has taken locks.
    std::vector<std::vector<std::weak_ptr<Handle>>> through;
  };
  // The locked files on which no request or close is in progress.
  [[nodiscard]] std::map<InodeId, OfFile> quietFiles() const;
  // Requests the locks without waiting. After an error, some of them may be held.
  Task<Result<void>> retake(const OfFile& file);

  // For a reload; see succession.h.
  void save(schema::Handover::Core::Builder out, const Handles& handles) const;
  void restore(schema::Handover::Core::Reader in, const Handles& handles);

 private:
  struct Key {
    InodeId ino;
    LockSpace space = LockSpace::kRange;
    uint64_t owner = 0;
    auto operator<=>(const Key&) const = default;
  };
  struct Owner {
    LockRanges ranges;
    std::vector<std::weak_ptr<Handle>> through;
    std::vector<CrashNote> notes;
    void noteHandles();  // call after `through` has changed
  };
  // A lock or unlock request in progress.
  struct Ask {
    Ask(const Key& k, const LockPiece& p, std::shared_ptr<Handle> h = {},
        std::shared_ptr<LockWait> w = {})
        : key(k), piece(p), handle(std::move(h)), wait(std::move(w)) {}
    const Key key;
    const LockPiece piece;
    const std::shared_ptr<Handle> handle;  // null for the unlock that follows a close of the file
    const std::shared_ptr<LockWait> wait;
    uint64_t id = 0;                // identifies the wait at the MDS
    bool delayed = false;           // not sent yet, because beforeUnlock must run first
    bool waiting = false;           // the MDS has replied "waiting"
    bool again = false;             // the connection closed during the wait; repeat the request
    bool taken = false;             // the granted change was applied to held_
    bool over = false;              // the request has ended; only cleanup remains
    bool ownerGone = false;         // true if this unlock also cancels the owner's earlier requests
    bool orphaned = false;          // the owner stopped waiting and closed the file; undo any grant
    std::optional<uint64_t> grant;  // the serial of the grant that the MDS pushed
    // Locks that weaken() removed or downgraded in held_ because of this request.
    std::vector<LockPiece> weakened;
  };
  using Asks = std::list<Ask*>;

  // Stands for one close in progress. closesTold() waits until this object is destroyed.
  class Closing {
   public:
    Closing(FileLocks& locks, InodeId ino) : locks_(locks), at_(ino, ++locks.lastClosing_) {
      locks_.closings_.insert(at_);
    }
    ~Closing() {
      locks_.closings_.erase(at_);
      locks_.closed_.fire();
    }
    Closing(const Closing&) = delete;
    Closing& operator=(const Closing&) = delete;

   private:
    FileLocks& locks_;
    const std::pair<InodeId, uint64_t> at_;
  };

  Task<Result<void>> settle(Ask& ask);
  // nullopt: the request must be repeated.
  Task<std::optional<Result<void>>> awaitGrant(Ask& ask);
  Task<Result<void>> run(Ask& ask);
  Task<Result<void>> runNow(Ask& ask);
  Task<void> restore(const Ask& ask);
  Task<void> unlockAll(Key key, bool ownerGone);
  uint64_t begin(Ask& ask);
  void take(Ask& ask);
  void takeEarlier(const Key& key, uint64_t serial);
  void dropOther(const Ask& ask);
  void weaken(Ask& ask);
  void lose(const Key& key);
  [[nodiscard]] bool weakens(const Ask& ask) const;
  [[nodiscard]] bool persists(const Ask& ask) const;
  [[nodiscard]] bool nothingThere(const Key& key, const LockPiece& piece) const;
  // Whether the caller has stopped waiting for the request.
  [[nodiscard]] static bool abandoned(const Ask& ask) { return ask.wait && ask.wait->interrupted_; }
  // Whether the request may be dropped: it is abandoned() and is not an unlock. An abandoned unlock
  // is still carried out.
  [[nodiscard]] static bool interrupted(const Ask& ask) {
    return abandoned(ask) && ask.piece.type != LockType::kNone;
  }

  Env& env_;
  MdsOps& mds_;
  Event& stop_;
  std::map<Key, Owner> held_;
  Asks asks_;                                 // in order of arrival
  Pulse settled_;                             // fires when a request ends
  std::unordered_map<uint64_t, Ask*> waits_;  // the requests that may wait, by Ask::id
  uint64_t lastId_ = 0;
  // The live Closing objects, sorted by inode and then by order of creation.
  std::set<std::pair<InodeId, uint64_t>> closings_;
  uint64_t lastClosing_ = 0;
  Pulse closed_;
};

}  // namespace cairn::client
