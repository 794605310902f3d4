// Records the file locks that are held, and the requests that wait for one
// (common/schema/LOCKS.md). The table grants locks as Linux does on one machine. This is a plain
// data structure whose calls never block; locks.h does the waiting. Kept in memory only: after a
// restart of the MDS, sessions reclaim (list again) their locks. One reactor thread.
//
// Each inode has two independent LockSpaces: one for flock(2) locks, and one for byte-range locks.
// Invariant: if an owner has a write lock on a byte, no other owner locks that byte in the same
// LockSpace.
//
// Costs: a *piece* is one locked range. A search among one owner's pieces takes logarithmic time. A
// request is compared with the locks of every other owner in the same LockSpace of the inode. A
// request for a read lock skips this comparison if that LockSpace holds no write lock. Dropping a
// session or an inode takes time proportional to the number of its locks.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "common/base/ids.h"
#include "common/base/units.h"
#include "common/locks/lock_ranges.h"

namespace cairn::mds {

struct LockOwner {
  SessionId session;
  LockSpace space = LockSpace::kRange;
  uint64_t id = 0;  // the lock owner id from the client's kernel
  auto operator<=>(const LockOwner&) const = default;
};

// A held or requested lock. Type kNone requests an unlock.
struct FileLock {
  InodeId ino;
  LockOwner owner;
  LockPiece piece;
};

struct LockGrant {
  SessionId session;
  uint64_t wait = 0;
  uint64_t serial = 0;
  bool operator==(const LockGrant&) const = default;
};

enum class LockOutcome : uint8_t { kGranted, kConflict, kDeadlock, kWaiting, kTooMany };

class LockTable {
 public:
  LockTable() = default;
  LockTable(const LockTable&) = delete;
  LockTable& operator=(const LockTable&) = delete;

  // Locks or unlocks. If the request conflicts with a lock and `wait` is set, queues the request
  // and returns kWaiting. The value of `wait` becomes the request's id, and must be unique among
  // the session's waiting requests. kTooMany means that one of the kMax limits below is reached. A
  // refused request has no effect, with one exception. A request that converts a flock(2) lock
  // between read and write releases the old lock first, even if the request is then refused.
  LockOutcome set(const FileLock& lock, std::optional<uint64_t> wait, TimePoint now = {});
  // Of the held locks that conflict with `lock`, returns the one with the lowest offset.
  [[nodiscard]] std::optional<FileLock> test(const FileLock& lock) const;
  // The sessions that hold conflicting locks.
  [[nodiscard]] std::set<SessionId> inTheWay(const FileLock& lock) const;
  // Removes the waiting request with the id `wait`. True if there was one.
  bool cancel(SessionId session, uint64_t wait);
  void cancelAll(SessionId session);
  [[nodiscard]] bool waits(SessionId session, uint64_t wait) const;

  // Replaces all locks of the session with `locks`, and cancels its waiting requests. An entry of
  // `locks` that conflicts with a held lock is skipped. Returns false if any entry was skipped.
  bool replace(SessionId session, const std::vector<FileLock>& locks);
  void dropSession(SessionId session) { replace(session, {}); }
  // Drops the locks of a deleted inode. Each waiting request is granted (see takeGrants()), so that
  // its wait ends. The locks granted in this way are dropped at once.
  void dropInode(InodeId ino);

  // Returns, in order, the waiting requests that were granted since the last call.
  std::vector<LockGrant> takeGrants() { return std::exchange(grants_, {}); }
  // A number that grows with each lock or unlock. Each reply and each grant carries the number, so
  // that a client can apply replies and grants in the right order.
  [[nodiscard]] uint64_t serial() const { return serial_; }

  // A process whose locks block waiting requests. `since` is when the oldest of those requests
  // arrived.
  struct Blocker {
    SessionId session;
    uint32_t pid = 0;
    TimePoint since;
  };
  [[nodiscard]] std::vector<Blocker> blockers(InodeId ino) const;
  // True if another session waits for a lock that `session` holds. Leaves out the waiting
  // sessions for which `ignored` returns true.
  [[nodiscard]] bool blocksOthers(SessionId session,
                                  const std::function<bool(SessionId)>& ignored = {}) const;
  [[nodiscard]] bool anyOn(InodeId ino) const;
  // A lock on an inode of the snapshot with this view, if there is one.
  [[nodiscard]] std::optional<FileLock> firstInView(uint32_t view) const;
  [[nodiscard]] size_t size() const { return size_; }  // number of locked ranges
  [[nodiscard]] size_t waiting() const { return waiting_; }
  [[nodiscard]] size_t heldBy(SessionId session) const;
  [[nodiscard]] std::vector<FileLock> locksOf(SessionId session) const;

  static constexpr size_t kMaxPerSession = 100'000;
  static constexpr size_t kMaxPerFile = 16'384;  // locked ranges in one LockSpace
  static constexpr size_t kMaxWaitsPerSession = 16'384;
  static constexpr size_t kMaxWaitsPerFile = 16'384;

 private:
  struct Wait {
    FileLock lock;
    uint64_t id = 0;
    TimePoint since;
  };
  using Waits = std::list<Wait>;
  struct File {  // the locks and waits in one LockSpace of an inode
    std::map<LockOwner, LockRanges> held;
    size_t pieces = 0, writing = 0;
    Waits waits;  // in order of arrival
  };
  using Key = std::pair<InodeId, LockSpace>;
  struct Session {
    std::set<std::pair<Key, LockOwner>> holds;
    size_t pieces = 0;
    std::map<uint64_t, Waits::iterator> waits;
  };

  [[nodiscard]] static Key keyOf(const FileLock& l) { return {l.ino, l.owner.space}; }
  [[nodiscard]] const File* find(const Key& key) const;
  // Calls `f(owner, piece)` for each conflicting piece. If `f` returns true, stops and returns
  // true.
  template <class F>
  bool forEachInTheWay(const File& file, const FileLock& lock, F f) const;
  [[nodiscard]] bool blocked(const File& file, const FileLock& lock) const;
  [[nodiscard]] bool wouldDeadlock(const File& file, const FileLock& lock) const;
  [[nodiscard]] bool tooMany(const File& file, const FileLock& lock) const;
  // Records the lock or unlock. True if any range was released or downgraded.
  bool apply(File& file, const FileLock& lock);
  void enqueue(File& file, const Wait& wait);
  void dequeue(File& file, Waits::iterator wait);
  // Grants the waiting requests that have no conflict left.
  void wake(const Key& key);
  void tidy(const Key& key);
  void tidy(SessionId session);

  std::map<Key, File> files_;
  std::map<SessionId, Session> sessions_;
  std::map<LockOwner, std::set<const Wait*>> waitsOf_;  // only for LockSpace::kRange
  std::vector<LockGrant> grants_;
  uint64_t serial_ = 0;
  size_t size_ = 0, waiting_ = 0;
};

}  // namespace cairn::mds
