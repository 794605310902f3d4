// Records lease holders (common/schema/LEASES.md) and unanswered recalls. This is a plain data
// structure; the code that decides and waits is in leases.h. Each lease has a *serial*, a number
// that is greater for a later grant. The table is kept only in memory: after a restart of the MDS,
// sessions *reclaim* their leases, that is, list them again. One reactor thread.
//
// Invariant: while a session holds a write lease, no other session holds any lease on that inode.
// Callers of grant() must keep this invariant; the table asserts it. *Shared* write leases are the
// exception. In all tests for a conflict, they count as one lease of the session kSharers.
//
// Costs: a query for one session and inode takes constant time, however many holders there are.
// recall(), holders(), debtors(ino) and dropInode() visit each holder. A lease takes 72 bytes of
// memory. The first lease on an inode takes 40 bytes more, and a soft lease 8 more.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/base/ids.h"
#include "common/base/units.h"

namespace cairn::mds {

enum class LeaseMode : uint8_t { kNone, kRead, kWrite };  // each mode includes the lower ones

// In tests for a conflict, all shared leases belong to this session. No client has this id, so a
// shared lease conflicts even with the requests of a client that holds it.
inline constexpr SessionId kSharers{UINT64_MAX};
// Whether a write lease is shared, and whether its holders may then write past the end of the file.
enum class Sharing : uint8_t { kNo, kWithinSize, kExtending };

struct Recall {
  SessionId session;
  InodeId ino;
  uint64_t serial = 0;                // the serial of the recalled lease
  LeaseMode keep = LeaseMode::kNone;  // the mode that the holder may keep
  auto operator<=>(const Recall&) const = default;
};

class LeaseTable {
 public:
  LeaseTable() = default;
  LeaseTable(const LeaseTable&) = delete;
  LeaseTable& operator=(const LeaseTable&) = delete;

  [[nodiscard]] LeaseMode held(SessionId session, InodeId ino) const;
  // True if a session other than `session` holds a lease stronger than `keep` on the inode.
  [[nodiscard]] bool othersHoldMore(InodeId ino, SessionId session, LeaseMode keep) const;
  [[nodiscard]] Sharing sharing(InodeId ino) const;
  [[nodiscard]] bool shared(InodeId ino) const { return sharing(ino) != Sharing::kNo; }
  [[nodiscard]] bool anybodyHolds(InodeId ino) const { return byInode_.contains(ino); }
  [[nodiscard]] std::vector<SessionId> holders(InodeId ino) const;
  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] size_t heldBy(SessionId session) const;
  // Inodes with a write lease.
  [[nodiscard]] const std::set<InodeId>& written() const { return written_; }
  // Leased inodes that belong to snapshots.
  [[nodiscard]] const std::set<InodeId>& inSnapshots() const { return inSnapshots_; }
  struct Scan {
    std::vector<InodeId> found;      // in no order
    size_t bucket = 0, buckets = 0;  // the position in the hash table, and that table's size
  };
  // Adds about `count` leased inodes to the scan, or fewer. False when the scan is complete. The
  // table may change between calls. The scan finds each inode that stays leased from the first call
  // to the last.
  bool advance(Scan& scan, size_t count) const;

  // Sets the session's lease to exactly `mode`. Cancels an unanswered recall of the previous lease.
  void grant(SessionId session, InodeId ino, LeaseMode mode, uint64_t serial,
             Sharing sharing = Sharing::kNo);
  // Optional. grant() calls this function for each write lease that it grants.
  std::function<void(InodeId)> onWriter;

  // Records that all sessions but `except` must downgrade to `keep`. Returns the recalls that the
  // caller must send. A session gets a recall only if its lease is stronger than `keep`. The recall
  // is left out if an earlier, unanswered recall already asks for `keep` or a weaker mode.
  // A shared lease never becomes a read lease: it is recalled and given back as a whole.
  std::vector<Recall> recall(InodeId ino, SessionId except, LeaseMode keep, TimePoint now);

  struct GivenBack {
    bool less = false;                    // true if the lease was downgraded or dropped
    std::optional<TimePoint> recalledAt;  // if a recall was satisfied: when it was sent
  };
  // Downgrades the lease to at most `keep` (kNone or kRead). Does nothing if the session holds no
  // lease. Also does nothing if `serial` is lower than the lease's serial, which means that the
  // lease has been granted again in the meantime.
  GivenBack giveBack(SessionId session, InodeId ino, uint64_t serial, LeaseMode keep,
                     TimePoint now);
  // Gives a reclaimed lease the new `serial`, and downgrades the lease if it is stronger than
  // `atMost`. Unlike grant(), renew() does not cancel an unanswered recall. True if the lease was
  // downgraded.
  bool renew(SessionId session, InodeId ino, LeaseMode atMost, uint64_t serial, TimePoint now);
  // Drops the session's leases whose serial is below `serial`, and returns their inodes. Soft
  // leases stay unless `alsoSoft` is true.
  std::vector<InodeId> dropOlder(SessionId session, uint64_t serial, bool alsoSoft = false);
  // Makes a read lease soft, until its next grant. `serial` is checked as in giveBack().
  void soften(SessionId session, InodeId ino, uint64_t serial);
  // Makes all read leases of the session soft.
  void softenAll(SessionId session);
  // Drops soft leases of the session whose serial is below `serial`, and returns their inodes.
  // Of these leases, drops all that have an unanswered recall, and at most `limit` others.
  std::vector<InodeId> dropSoft(SessionId session, uint64_t serial, size_t limit);
  // Drops all leases of an ended session and returns their inodes.
  std::vector<InodeId> dropSession(SessionId session);
  // Drops all leases on a deleted inode. True if there were any.
  bool dropInode(InodeId ino);

  // The unanswered recalls of a session, sorted by inode.
  [[nodiscard]] std::vector<Recall> owedBy(SessionId session) const;
  // Call when the session makes progress in writing `ino` back. Does nothing unless the session
  // has an unanswered recall on `ino`.
  void progressed(SessionId session, InodeId ino, TimePoint now);
  // Sessions with unanswered recalls. `since` is when the session's oldest unanswered recall was
  // sent. If the session has made progress after that, `since` is the time of its last progress.
  struct Debtor {
    SessionId session;
    TimePoint since;
  };
  [[nodiscard]] std::vector<Debtor> debtors() const;
  // Sessions with an unanswered recall on this inode, and when each recall was sent.
  [[nodiscard]] std::vector<Debtor> debtors(InodeId ino) const;
  // Call after the MDS was paused for `gap`. That time does not count towards the age of unanswered
  // recalls.
  void forgive(Duration gap);

 private:
  struct Session;
  // One session's lease on one inode. It is a node of `Session::leases`, so its address is stable.
  // The leases of an inode form a linked list.
  struct Lease {
    Session* session = nullptr;
    uint64_t serial = 0;
    Lease *previous = nullptr, *next = nullptr;
    LeaseMode mode = LeaseMode::kNone;
    LeaseMode keep = LeaseMode::kNone;  // the mode that an unanswered recall asks for, else `mode`
    bool soft = false;
    Sharing sharing = Sharing::kNo;
    uint32_t softAt = 0;  // the position in Session::soft, if the lease is soft
    [[nodiscard]] SessionId owner() const;
  };
  struct Session {
    SessionId id;
    std::unordered_map<InodeId, Lease> leases;
    std::map<InodeId, TimePoint> owed;  // when each unanswered recall was sent
    TimePoint progressedAt{};
    std::vector<InodeId> soft;  // the inodes with a soft lease, in no order
  };

  [[nodiscard]] const Lease* find(SessionId session, InodeId ino) const;
  [[nodiscard]] Lease* find(SessionId session, InodeId ino) {
    return const_cast<Lease*>(std::as_const(*this).find(session, ino));
  }
  void answered(Session& session, InodeId ino);
  static void harden(Lease& lease);
  void setMode(Lease& lease, InodeId ino, LeaseMode mode);
  void remove(Session& session, InodeId ino);

  std::unordered_map<InodeId, Lease*> byInode_;  // each inode's list of leases, newest first
  std::unordered_map<SessionId, Session> sessions_;
  std::set<SessionId> debtors_;
  std::set<InodeId> written_, inSnapshots_;
  size_t size_ = 0;
};

}  // namespace cairn::mds
