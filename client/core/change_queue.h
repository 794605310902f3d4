// The changes of names and attributes that this mount has made in its caches, and that the MDS has
// not acknowledged yet (common/schema/BATCHES.md). They are sent in order, one batch at a time.
// One reactor thread; the constructor's arguments outlive this object.
//
// A batch waits only for the MDS's log. So it is safe to wait for this queue while using a lease.
#pragma once

#include <deque>
#include <unordered_map>

#include "client/core/losses.h"
#include "client/core/mds_ops.h"

namespace cairn::client {

class ChangeQueue {
 public:
  struct Name {
    InodeId dir;
    std::string name;
    InodeId ino;  // after the change; 0 if the change removes the name
  };
  struct Change {
    Session::Fill fill;  // must own its arguments
    std::vector<Name> names = {};
    InodeId created = {};
    size_t targetBytes = 0;  // of a new symlink
  };
  struct Hooks {
    // Called for each inode of an acknowledged batch that still exists. No lease is granted.
    std::function<void(ServerEntry)> stored;
    // The MDS has ended all delegations (BatchReply.revoked).
    std::function<void()> revoked;
  };
  ChangeQueue(Env& env, Event& stop, Session& session, Losses& losses, Hooks hooks);

  // False while the queue is full, or its first change has waited too long. These limits bound the
  // changes that a crash can lose.
  [[nodiscard]] bool hasRoom() const;
  Task<void> room();
  // `after` has the new attributes of all inodes that the change affects.
  void push(Change change, const std::vector<ServerAttr>& after);

  [[nodiscard]] size_t size() const { return queue_.size(); }
  [[nodiscard]] bool affects(InodeId ino) const { return inodes_.contains(ino); }
  // Whether a queued change affects the result of a lookup of the name.
  [[nodiscard]] bool affects(InodeId dir, const std::string& name) const;
  // Applies the queued changes to attributes that come from the MDS.
  void overlay(ServerAttr& attr) const;

  // flush() waits until all changes that were queued before the call are durable. flush(ino) waits
  // only up to the last of those changes that affects `ino`.
  // Errors: Losses::changesIntact(); kCanceled.
  Task<Result<void>> flush() { return flushThrough(last()); }
  Task<Result<void>> flush(InodeId ino) { return flushThrough(lastOf(ino)); }
  // Waits for the queued changes that this request must not overtake.
  Task<void> admit(const Session::Fill& request);
  void sessionLost();

  // Sends batches. To end it, set `stop` and call wake().
  Task<void> run();
  void wake();

 private:
  // Changes are numbered from 1, in the order of the queue.
  struct Queued {
    Change change;
    std::vector<InodeId> inodes;
    TimePoint at;
  };
  struct Affected {
    Attr attr;
    uint64_t creation = 0;                            // the change that creates the inode, or 0
    uint64_t last = 0;                                // the last change that affects the inode
    std::unordered_map<std::string, uint64_t> names;  // each with its last change
  };
  [[nodiscard]] uint64_t last() const { return ended_ + queue_.size(); }
  [[nodiscard]] uint64_t lastOf(InodeId ino) const;
  Task<Result<void>> flushThrough(uint64_t number);
  Task<Result<void>> sendBatch(SessionId session);
  void popFront();

  Env& env_;
  Event& stop_;
  Session& session_;
  Losses& losses_;
  const Hooks hooks_;
  std::deque<Queued> queue_;
  std::unordered_map<InodeId, Affected> inodes_;
  uint64_t ended_ = 0;    // the changes up to this one are durable or lost
  uint64_t awaited_ = 0;  // the last change that a caller has waited for
  Event due_;             // makes run() look at the queue again
  Pulse shrunk_;
};

}  // namespace cairn::client
