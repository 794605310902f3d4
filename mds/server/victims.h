// Keeps a removal's victim (the inode that loses its name) and the victim's holders stable until
// the command is applied. One reactor thread.
//
// When a remove or rename command is proposed, it lists the sessions that have the victim open. The
// command is applied a little later. Two things must not change in between. The first is the inode
// that the name refers to: NameLocks serializes commands that bind or unbind one name. The second
// is the set of sessions that may hold the inode: RemovalGate blocks opens. Only names and inodes
// that are being removed cause waits, with one exception: a move between pools enters the
// RemovalGate while it switches a file's chunks. This keeps a concurrent open from returning the
// old chunk ids (mds/tiering/moves.cc).
//
// A name lock may be held for a long time, because its holder waits for other clients to return
// leases. So a wait for a name lock ends if the caller's connection closes. A removal or move
// inside the gate waits only for the log, so waits at the gate are short.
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

  // Blocks opens of the inode while the Guard exists.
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
