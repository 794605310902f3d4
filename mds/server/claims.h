// Keeps a FIFO queue of claims for each inode, and decides whether a claim proceeds or waits. A
// plain data structure, used by leases.h. One reactor thread.
//
// A claim is a session's request on an inode. There are two sorts:
//   - A *change* modifies the inode.
//   - An *acquiring* claim asks for a lease, or for the current attributes of a file that another
//     session is writing.
// Two claims conflict if they belong to different sessions and at least one of the claims is
// acquiring. A claim is *admitted* (may proceed) when no earlier claim in its queue conflicts with
// it. Earlier claims count even if they are still waiting themselves.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <unordered_map>

#include "common/base/ids.h"

namespace cairn::mds {

enum class ClaimKind : uint8_t { kChange, kAcquireRead, kAcquireWrite };

class Claims {
 public:
  // One claim on one inode. The caller owns the Entry, and must remove() it before destroying it.
  struct Entry {
    InodeId ino;
    SessionId session;
    ClaimKind kind = ClaimKind::kChange;
    bool admitted = false;  // set once the claim may proceed; never reset
    Entry *previous = nullptr, *next = nullptr;
    void* owner = nullptr;  // for the caller's use
  };

  Claims() = default;
  ~Claims();
  Claims(const Claims&) = delete;
  Claims& operator=(const Claims&) = delete;

  // Appends the entry to its inode's queue, and sets `admitted` if the claim need not wait.
  void add(Entry& entry);
  // Calls `admit` for each claim that the removal unblocks.
  void remove(Entry& entry, const std::function<void(Entry&)>& admit);
  void forEach(InodeId ino, const std::function<void(Entry&)>& f) const;
  void forEachAdmitted(InodeId ino, const std::function<void(Entry&)>& f) const;
  // True if a session other than `session` has an admitted or waiting claim on the inode.
  [[nodiscard]] bool foreign(InodeId ino, SessionId session) const;
  // Likewise, but only claims for a write lease count.
  [[nodiscard]] bool foreignWriter(InodeId ino, SessionId session) const;
  [[nodiscard]] size_t size() const { return size_; }

 private:
  struct Queue {
    Entry *first = nullptr, *last = nullptr;
  };
  std::unordered_map<InodeId, Queue> queues_;
  size_t size_ = 0;
};

}  // namespace cairn::mds
