// Changes names and attributes in this mount's caches, and queues the changes for the MDS
// (common/schema/BATCHES.md). Each function computes the same attributes as its counterpart in
// mds/ops. One reactor thread; the constructor's arguments outlive this object.
//
// A function makes its change only if the MDS is certain to accept it. Otherwise it changes nothing
// and returns nullopt. The caller must then send the usual request, which also reports any error.
// Reference arguments must outlive the call.
#pragma once

#include "client/core/change_queue.h"
#include "client/core/delegations.h"
#include "client/core/map_cache.h"

namespace cairn::client {

class LocalChanges {
 public:
  LocalChanges(Core& core, const MapCache& maps, FileTable& files, Delegations& delegations)
      : core_(core), maps_(maps), files_(files), delegations_(delegations) {}

  // These return the attributes of the new or changed inode.
  Task<std::optional<ServerAttr>> make(const MakeRequest& what);
  Task<std::optional<ServerAttr>> link(InodeId ino, InodeId dir, const std::string& name,
                                       const Caller& caller);
  std::optional<ServerAttr> setattr(InodeId ino, const AttrChange& change);
  // The result is that of MdsOps::remove() and MdsOps::rename().
  Task<std::optional<InodeId>> remove(const RemoveRequest& what);
  Task<std::optional<InodeId>> rename(const RenameRequest& what);

  // If the inode is delegated, replaces an atime or mtime of "now" with the current time.
  [[nodiscard]] AttrChange withTimes(InodeId ino, AttrChange change) const;

 private:
  // The values for schema::Batched.
  struct Stamp {
    int64_t timeNs = 0;
    InodeId ino = {}, victim = {};
    uint32_t generation = 0;
  };
  [[nodiscard]] int64_t nowNs() const;
  // Waits for room in the queue. False if the mount is stopping, or the call was canceled.
  Task<bool> ready();
  [[nodiscard]] bool refersTo(InodeId dir, const std::string& name, InodeId ino);
  // The attributes that `ino` will have after one of its names is removed. Nullopt if this mount
  // cannot remove the name without asking the MDS.
  std::optional<ServerAttr> unnamed(InodeId ino, bool directory, int64_t atNs);
  void record(Stamp stamp, const std::vector<ServerAttr>& after, ChangeQueue::Change change);

  Core& core_;
  const MapCache& maps_;
  FileTable& files_;
  Delegations& delegations_;
};

}  // namespace cairn::client
