// Locks for remove and rename. The *victim* of such a command is the inode that loses its name. The
// victim's *holders* are the sessions that may have it open. Until the command is applied, the name
// must keep referring to the same inode, and that inode must gain no new holder. One reactor
// thread.
//
// A remove or rename command lists the victim's holders when it is proposed, and is applied a
// little later. In between:
//   - NameLocks keeps the name bound to the same inode. It serializes the commands that add,
//     replace or remove the same name.
//   - RemovalGate keeps new sessions from becoming holders. It blocks opens of the victim.
// Requests for other names and inodes do not wait.
//
// A move between pools also uses the RemovalGate, while the move replaces a file's old chunks with
// the new ones. The gate keeps a concurrent open from returning the old chunk ids
// (mds/tiering/moves.cc).
//
// A name lock may be held for a long time, because the request that has the lock waits for other
// clients to return leases. So a request that waits for a name lock gives up if its connection
// closes (caller.h). A RemovalGate::Guard is held only briefly: its owner waits only for the
// command log.
#pragma once

#include <deque>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "common/base/ids.h"
#include "common/reactor/sync.h"
#include "mds/server/caller.h"

namespace cairn::mds {

class NameLocks {
 public:
  explicit NameLocks(Reactor& reactor) : reactor_(reactor) {}
  ~NameLocks();
  NameLocks(const NameLocks&) = delete;
  NameLocks& operator=(const NameLocks&) = delete;

  class Guard {
   public:
    Guard() = default;
    Guard(NameLocks* locks, std::string key) : locks_(locks), key_(std::move(key)) {}
    Guard(Guard&& o) noexcept : locks_(std::exchange(o.locks_, nullptr)), key_(std::move(o.key_)) {}
    Guard& operator=(Guard&& o) noexcept {
      unlock();
      locks_ = std::exchange(o.locks_, nullptr);
      key_ = std::move(o.key_);
      return *this;
    }
    ~Guard() { unlock(); }
    void unlock() {
      if (auto* l = std::exchange(locks_, nullptr)) l->release(key_);
    }

   private:
    NameLocks* locks_ = nullptr;
    std::string key_;
  };

  // The key for lock(). When taking two locks, take them in the order of their keys.
  static std::string key(InodeId parent, std::string_view name);
  // Locks are granted in order of arrival. Errors: kUnavailable, kBusyTryLater (see Caller).
  Task<Result<Guard>> lock(std::string key, Caller& caller);
  [[nodiscard]] size_t held() const { return held_.size(); }

 private:
  struct Waiter {
    Wait wait;
    bool holds = false;  // the lock was handed to this waiter
  };
  void release(const std::string& key);
  Reactor& reactor_;
  // The locked keys, each with its waiters.
  std::unordered_map<std::string, std::deque<Waiter*>> held_;
};

class RemovalGate {
 public:
  explicit RemovalGate(Reactor& reactor) : done_(reactor) {}

  // Blocks opens of the inode while the Guard exists. A Guard for inode 0 of a snapshot's view
  // blocks requests for locks in that snapshot.
  class Guard {
   public:
    Guard() = default;
    Guard(RemovalGate* gate, InodeId ino) : gate_(gate), ino_(ino) {}
    Guard(Guard&& o) noexcept : gate_(std::exchange(o.gate_, nullptr)), ino_(o.ino_) {}
    Guard& operator=(Guard&& o) noexcept {
      leave();
      gate_ = std::exchange(o.gate_, nullptr);
      ino_ = o.ino_;
      return *this;
    }
    ~Guard() { leave(); }

   private:
    void leave() {
      if (auto* g = std::exchange(gate_, nullptr)) g->leave(ino_);
    }
    RemovalGate* gate_ = nullptr;
    InodeId ino_;
  };
  Guard enter(InodeId ino);
  // Completes when no Guard exists for the inode.
  Task<void> passed(InodeId ino);

 private:
  void leave(InodeId ino);
  std::unordered_map<InodeId, size_t> removing_;
  Event done_;
};

}  // namespace cairn::mds
