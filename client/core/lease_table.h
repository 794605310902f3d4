// The leases that this mount holds, and how it gives them up. The contract with the MDS is
// common/schema/LEASES.md. One reactor thread; the constructor's arguments outlive this object. Set
// `stop` and join the scope before destruction.
//
// An operation that relies on a lease holds a Use object while it runs. When the MDS recalls a
// lease, the mount *gives it up*. First, the mount waits for the last Use to end. Then it writes
// back buffered changes and invalidates the kernel's cache. Finally, it returns the lease. During
// these steps, no new Use may begin. The exception is an operation that must finish before the
// kernel can complete the invalidation (see Urgency).
//
// Giving up a lease never waits for another client. It may wait for OSDs, and for two kinds of MDS
// requests: chunk lookups, and requests that only the lease holder may send. The MDS answers both
// kinds without waiting for another client. So giving up a lease always completes, even if other
// requests of this mount are waiting at the MDS.
//
// A lease that has been unused for two lease periods is returned, or becomes *soft*: a read lease
// that the mount keeps only for its cache. When the mount reconnects, it loses its soft leases.
// When the leases *lapse* (the MDS has not renewed them in time), the mount loses all its read
// leases, soft or not (lease_table_soft.cc).
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/base/env.h"
#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/reactor/pulse.h"
#include "common/schema/handover.capnp.h"

namespace cairn::client {

// kShared allows only the writing of data, at the same time as other mounts (file_share.cc). kWrite
// includes both kRead and kShared.
enum class LeaseMode : uint8_t { kNone, kRead, kShared, kWrite };

// Before a recalled write lease is returned, the kernel must drop the file's mapped pages. That
// drop cannot finish until certain operations have finished. To avoid a deadlock, those operations
// may still begin a Use during the drop. The three values after kCanWait name those operations. All
// other operations use kCanWait.
enum class Urgency : uint8_t {
  kCanWait,
  // A write whose pages the kernel keeps locked until the reply. The write may add pages to a range
  // that was already dropped, so it drops its own pages before the reply (File::dropWritten).
  kLocksPages,
  // A truncation. The kernel does not write back mapped pages until the truncation is done.
  kHoldsPages,
  // The write-back of mapped pages. It may also begin a Use after the leases have lapsed, see
  // Hooks::lapsed.
  kFromMapping,
};

struct LeaseReturn {
  InodeId ino;
  uint64_t serial = 0;
  bool keepRead = false;
  bool soft = false;
};

class LeaseTable {
 public:
  struct Hooks {
    // Flushes and commits the changes buffered under the inode's write lease.
    std::function<Task<void>(InodeId)> writeBack;
    // Invalidates the kernel's cache of the inode. May take a while, but never waits for an
    // operation that is blocked in this table. May be empty.
    std::function<Task<void>(InodeId)> forget;
    // Whether the inode may have writable mappings. This mount learns of changes made through a
    // mapping only when the kernel drops the pages and writes them back.
    std::function<bool(InodeId)> mapped;
    // Whether a drop of the inode's pages would now skip those of a write. Ignores writes that may
    // be waiting for another client. See also writeCleared().
    std::function<bool(InodeId)> writeInTheWay;
    // Gives these leases back to the MDS. Retries until the MDS has received the message.
    std::function<Task<void>(std::vector<LeaseReturn>)> send;
    // Whether to keep the lease even if it is unused. True if the inode is open or has buffered
    // changes.
    std::function<bool(InodeId)> keep;
    // Called when the MDS has not replied for half a lease period. The kernel's pages must be gone
    // when the leases lapse. Return true if there are so many that dropping them must start now.
    // The table then calls the hook `lapsed` (below) right away. If the whole period passes
    // without a reply, the table calls `lapsed` a second time.
    std::function<bool()> lapsesEarly;
    // Called when the leases lapse: the MDS has not replied for a whole lease period. Nothing
    // cached may be served until the leases are valid again. The MDS's next reply makes the write
    // leases valid, unless the session has expired.
    // The kernel's attributes and names time out by themselves, but mapped pages never time out. So
    // the hook must start dropping the mapped pages, and must return without waiting. The kernel
    // then writes the dirty pages into this mount's write buffer (Urgency::kFromMapping).
    std::function<void()> lapsed;
    // Called when the inode's lease has left the table. May be empty.
    std::function<void(InodeId)> dropped = {};
    // Whether an unused lease should become soft, instead of being returned. May be empty.
    std::function<bool(InodeId)> worthKeeping = {};
    // Whether the mount keeps too many leases. Required if `worthKeeping` is set.
    std::function<bool()> crowded = {};
  };
  LeaseTable(Env& env, Event& stop, TaskScope& scope, Hooks hooks);
  LeaseTable(const LeaseTable&) = delete;
  LeaseTable& operator=(const LeaseTable&) = delete;

  class Use {
   public:
    Use() = default;
    Use(LeaseTable* table, InodeId ino, uint64_t since) : table_(table), ino_(ino), since_(since) {}
    Use(Use&& o) noexcept
        : table_(std::exchange(o.table_, nullptr)), ino_(o.ino_), since_(o.since_) {}
    Use& operator=(Use&& o) noexcept {
      end();
      table_ = std::exchange(o.table_, nullptr);
      ino_ = o.ino_;
      since_ = o.since_;
      return *this;
    }
    ~Use() { end(); }
    explicit operator bool() const { return table_ != nullptr; }
    // True if the lease has ended during this Use: with its session, or by a loss of contact.
    [[nodiscard]] bool lost() const { return table_->since(ino_) != since_; }

   private:
    void end() {
      if (auto* t = std::exchange(table_, nullptr)) t->leave(ino_);
    }
    LeaseTable* table_ = nullptr;
    InodeId ino_;
    uint64_t since_ = 0;
  };

  // ---- Messages from the MDS ----
  // Call the functions of this section in the order of the MDS's messages. Call each right after
  // reading its message, before any other task runs.
  void granted(InodeId ino, LeaseMode mode, uint64_t serial);
  void learnBare(InodeId ino, bool bare);  // see bare()
  // `toRead`: this mount may keep a read lease.
  void recalled(InodeId ino, uint64_t serial, bool toRead);
  // Call when the MDS has accepted the *reclaim*: the request that lists this mount's leases after
  // a reconnect (session.h). All held leases then have the serial `serial` (see lastSerial()).
  void reclaimed(uint64_t serial);
  // The highest serial that this mount has seen. A *serial* is a sequence number with which the MDS
  // orders its grants and recalls of leases.
  [[nodiscard]] uint64_t lastSerial() const { return lastSerial_; }
  // Call when the MDS has answered a request that was sent at `sentAt`. Each reply renews all
  // leases, so they are then valid until `sentAt + lease`.
  void renewed(TimePoint sentAt, Duration lease);
  // Call when the session has ended. All leases are then lost.
  void sessionLost();

  // ---- For operations ----
  // The mode currently held; kNone if the session was not renewed in time.
  [[nodiscard]] LeaseMode held(InodeId ino) const;
  // A number that identifies the current lease on the inode; 0 without a lease. The number changes
  // whenever the mount gets a lease after having had none, but not when only the mode changes.
  // Cached state stays valid while the number is unchanged.
  [[nodiscard]] uint64_t since(InodeId ino) const;
  // Like since(), but the number also changes with each call of changed().
  [[nodiscard]] uint64_t stamp(InodeId ino) const;
  // Call when this client has changed the inode.
  void changed(InodeId ino);
  // Whether the inode is known to have no extended attributes and no ACL. Call inside a Use.
  // Changes of the data or of stat(2) attributes do not affect the result. The kernel asks for an
  // extended attribute before every write(2). If bare() is true, the mount can answer without a
  // request to the MDS.
  [[nodiscard]] bool bare(InodeId ino) const;
  // Grows when a session is lost with all its leases.
  [[nodiscard]] uint64_t session() const { return session_; }
  // A counter that grows when the session is lost, and also just before each call of Hooks::lapsed.
  // If the counter changes while file data is being read, discard the data and read again.
  [[nodiscard]] uint64_t lapses() const { return lapses_; }
  // Whether leases are valid: the session is alive and was renewed in time.
  [[nodiscard]] bool standing() const { return valid(); }
  // Whether the mount has the inode's write lease, but the leases have lapsed.
  [[nodiscard]] bool needsRenewal(InodeId ino) const;
  // Begins a Use, or returns an empty Use if that is not allowed. The mount must hold a lease that
  // includes `mode`. In addition, one of these must be true:
  //   - The lease is valid, and is not being given up.
  //   - `urgency` allows an exception (see Urgency), or keepOpen() does.
  [[nodiscard]] Use tryUse(InodeId ino, LeaseMode mode, Urgency urgency = Urgency::kCanWait);
  // Begins a further Use, even if the lease is being given up. Requires: the caller has a Use.
  [[nodiscard]] Use useAgain(InodeId ino);
  [[nodiscard]] bool givingUp(InodeId ino) const;
  // When the inode's lease was recalled, if it is being given up.
  [[nodiscard]] std::optional<TimePoint> recalledAt(InodeId ino) const;
  // Whether any lease that is being given up was recalled at `time` or earlier.
  [[nodiscard]] bool anyRecalledBy(TimePoint time) const;
  // Waits while the inode's lease is being given up. Returns earlier if an operation of this
  // urgency may begin a Use of `mode`.
  Task<void> settled(InodeId ino, Urgency urgency = Urgency::kCanWait,
                     LeaseMode mode = LeaseMode::kWrite);
  // Call after giving the kernel a page that a process is about to touch through a mapping. The
  // write lease is then kept for a moment. Without that delay, two mounts could take the page from
  // each other forever: each mount would lose the page before its process has woken up and touched
  // it.
  void pageShown(InodeId ino);
  // Call inside a Use, at most once per lease. Delays a recall until `time` has passed. Uses
  // may begin meanwhile.
  void keepOpen(InodeId ino, Duration time);
  // Whether the inode's mapped pages are being dropped to give up its lease.
  [[nodiscard]] bool dropping(InodeId ino) const;
  // Call when a write ends for which Hooks::writeInTheWay may have returned true.
  void writeCleared(InodeId ino);
  // Call when replying to the kernel about the inode. Returns how long the kernel may cache that
  // reply. Zero without a lease.
  [[nodiscard]] Duration handOut(InodeId ino);

  // Whether the mode is kShared, even if the leases have lapsed.
  [[nodiscard]] bool shared(InodeId ino) const;
  [[nodiscard]] bool soft(InodeId ino) const;
  // Gives the lease back to the MDS if the lease is soft and has been unused for two lease periods.
  // True if the lease was given back.
  bool returnIfIdle(InodeId ino);

  // Call before listing the leases for a reclaim.
  void reconnecting();
  // The inodes leased in `mode`, for the reclaim.
  [[nodiscard]] std::vector<InodeId> all(LeaseMode mode) const;
  [[nodiscard]] size_t size() const { return entries_.size(); }

  // Returns or softens the leases that have been unused for a while. Runs until `stop`.
  Task<void> returnUnused();
  // Calls Hooks::lapsed when the leases have lapsed, and also earlier if Hooks::lapsesEarly returns
  // true. Runs until `stop`.
  Task<void> watchTime();
  // Call after setting `stop`.
  void wake() { changed_.fire(); }
  // For a reload; see succession.h.
  void save(schema::Handover::Leases::Builder out) const;
  void restore(schema::Handover::Leases::Reader in);

 private:
  struct Entry {
    LeaseMode mode = LeaseMode::kNone;
    bool givingUp = false;
    bool soft = false;
    bool idle = false;                // the entry is in idle_, not in order_
    bool toRead = false;              // the current recall lets this mount keep a read lease
    bool dropping = false;            // mapped pages are being dropped to give up the lease
    Urgency admits{};                 // the lowest urgency admitted while dropping
    uint32_t users = 0;               // the number of live Use objects
    uint64_t serial = 0;              // the highest lease serial seen for this inode
    uint64_t since = 0;               // see since()
    uint64_t stamp = 0;               // see stamp()
    bool bare = false;                // see bare()
    TimePoint lastUsed{};             // time of the last grant, Use or handOut()
    TimePoint keptUntil{};            // see pageShown()
    TimePoint openUntil{};            // see keepOpen()
    TimePoint recalledAt{};           // valid while `givingUp`
    std::list<InodeId>::iterator at;  // this entry's position in order_ or idle_
  };
  void leave(InodeId ino);
  void touch(Entry& entry);
  void drop(InodeId ino);
  void lose(InodeId ino);
  [[nodiscard]] bool isIdle(InodeId ino, const Entry& entry) const;
  void retire(InodeId ino, Entry& entry);
  void trimIdle();
  [[nodiscard]] std::vector<InodeId> softReads() const;
  void loseReads();
  [[nodiscard]] bool admits(const Entry& entry, LeaseMode mode, Urgency urgency) const;
  Task<void> giveUp(InodeId ino);
  Task<void> unused(const Entry& entry);
  Task<void> dropMapped(InodeId ino, Entry& entry);
  // Runs Hooks::forget. Returns early if the session is lost: the lease is then gone, and no other
  // client waits for its return.
  Task<void> forget(InodeId ino);
  Task<void> forgetThenTell(InodeId ino, std::shared_ptr<bool> done);
  void lapse();
  void give(LeaseReturn back);
  Task<void> sendReturns();
  [[nodiscard]] bool valid() const { return env_.reactor.now() < validUntil_; }

  Env& env_;
  Event& stop_;
  TaskScope& scope_;
  const Hooks hooks_;
  std::unordered_map<InodeId, Entry> entries_;
  std::list<InodeId> order_;          // the leases that are not idle, least recently used first
  std::list<InodeId> idle_;           // the soft leases that are unused, in the same order
  std::multiset<TimePoint> recalls_;  // Entry::recalledAt of the leases that are being given up
  std::vector<LeaseReturn> returns_;
  bool sending_ = false;
  TimePoint validUntil_{};
  Duration lease_{};
  // Set when watchTime() calls Hooks::lapsed at `validUntil_`, and when the session is lost.
  // Cleared by a renewal. While this flag is set, watchTime() does not call the hook.
  bool lapsed_ = true;
  uint64_t session_ = 0, lapses_ = 0;
  uint64_t lastSince_ = 0, lastSerial_ = 0;
  Pulse changed_;  // fires when a Use ends or a lease is given up
};

}  // namespace cairn::client
