// Tracks the inodes that this mount may change without asking the MDS, and the numbers that it may
// give to new inodes (common/schema/BATCHES.md). Also decides when to ask for more. One reactor
// thread; the constructor's arguments outlive this object.
#pragma once

#include <unordered_map>
#include <vector>

#include "client/core/file_table.h"

namespace cairn::client {

class Delegations {
 public:
  Delegations(Core& core, Session& session, FileTable& files);

  // False if the mount does not batch, or has found that the MDS is too old.
  [[nodiscard]] bool enabled() const { return enabled_; }
  [[nodiscard]] bool contains(InodeId ino) const { return held_.contains(ino); }
  // The inode's attributes if this mount may change it right now, otherwise nullopt. The answer
  // holds until the caller suspends.
  [[nodiscard]] std::optional<ServerAttr> changeable(InodeId ino);
  // These two require that the inode is changeable(). See schema::Delegated.
  [[nodiscard]] InodeId quota(InodeId ino) const { return held_.at(ino).quota; }
  [[nodiscard]] bool removable(InodeId dir) const { return held_.at(dir).removable; }

  // Tries to make `dir` and `others` changeable(). Ignores 0 in `others`.
  Task<void> acquire(InodeId dir, std::vector<InodeId> others);
  // Like acquire(), and also tries to get a number for a new inode in `dir`.
  Task<void> acquireToCreate(InodeId dir);
  // Returns the next reserved number for a new inode in `dir`, or 0 if none is left. Records a
  // write lease and a delegation for the new inode.
  InodeId create(InodeId dir);

  // Call when the write lease is recalled. If the inode was delegated, the mount does not ask for
  // that delegation again for a while, so that other mounts can use the inode.
  void recalled(InodeId ino);
  void drop(InodeId ino) { held_.erase(ino); }
  void dropAll() { held_.clear(); }
  void sessionLost();

 private:
  struct Held {
    InodeId quota;
    bool removable = true;
    uint32_t creations = 0;  // of entries in this directory
  };
  [[nodiscard]] bool worthAsking(InodeId ino);
  void pause(InodeId ino, Duration length);
  void addSiblings(InodeId dir, std::vector<InodeId>& wanted);
  Task<Result<void>> ask(const std::vector<InodeId>& wanted);
  Task<Result<void>> reserve();

  Core& core_;
  Session& session_;
  FileTable& files_;
  bool enabled_;
  std::unordered_map<InodeId, Held> held_;
  std::unordered_map<InodeId, TimePoint> pausedUntil_;
  TimePoint pausesSweptAt_{};
  size_t siblings_ = 0;  // the limit on extra files in the last call of addSiblings()
  TimePoint siblingsAskedAt_{};
  TimePoint nextSearch_{};                   // addSiblings() adds none before this time
  uint64_t nextNumber_ = 0, endNumber_ = 0;  // both 0 before the session's first reservation
  uint32_t reservation_ = 64;                // how many inode numbers to reserve next
  AsyncMutex reserving_;
};

}  // namespace cairn::client
