// The attributes of one inode as this client sees them: the MDS's latest reply, plus the effect of
// this client's uncommitted writes. Pure. One reactor thread.
//
// Size and times are committed to the MDS after the data, so every byte below the MDS's size is
// durable.
//
// While this client holds a lease, no other client changes the data. To detect changes between two
// leases, takeOver() compares the MDS's version of the data with the cached one (dataVersion_).
#pragma once

#include <algorithm>
#include <optional>

#include "client/core/held_changes.h"
#include "client/core/mds_ops.h"

namespace cairn::client {

class InodeState {
 public:
  // Stores the attributes from a reply of the MDS, unless they are older than the stored ones.
  void learn(const ServerAttr& a);
  // Like learn(), for the reply to a data change that this client made under its write lease. The
  // new version of the data does not count as another client's change.
  void learnOwn(const ServerAttr& a);
  // Like learn(), for the first reply under a new lease. Returns true if another client may have
  // changed the data since the previous lease.
  bool takeOver(const ServerAttr& a);
  // Records that the data may have changed although its version at the MDS has not, for example
  // through writes of an expired client. knows() is then false until the next takeOver().
  void doubtData() { doubted_ = true; }
  // Whether `a` describes the same data that this client last saw.
  [[nodiscard]] bool knows(const ServerAttr& a) const {
    return loaded_ && !doubted_ && a.dataVersion == dataVersion_;
  }

  [[nodiscard]] bool loaded() const { return loaded_; }
  [[nodiscard]] const ServerAttr& server() const { return server_; }

  // The MDS has stored this atime.
  void accessed(int64_t atNs) { server_.atimeNs = std::max(server_.atimeNs, atNs); }

  // A write was accepted at `nowNs`.
  void wrote(int64_t nowNs);
  // Call when written bytes are durable on the OSDs. `end` is the file offset just past them. Pass
  // 0 if the bytes must not extend the file, for example after a write that failed partway.
  void stored(uint64_t end);
  // Call when this client has set the size at the MDS. No size or mtime is then left to commit.
  void resized();

  // Queues an attribute change, to be sent to the MDS later (see HeldChanges). merged() shows the
  // change at once.
  void hold(const AttrChange& change, int64_t nowNs);
  HeldChanges& held() { return held_; }
  [[nodiscard]] bool holds() const { return !held_.empty(); }

  struct Commit {
    uint64_t size = 0;  // the new file size; 0 if the size at the MDS need not grow
    std::optional<int64_t> mtimeNs;
    uint64_t writes = 0;
  };
  // Whether durable changes are not yet committed at the MDS.
  [[nodiscard]] bool uncommitted() const { return uncommitted_ || grown(); }
  // Whether durable data extends past the MDS's size.
  [[nodiscard]] bool grown() const { return storedEnd_ > server_.size; }
  Commit beginCommit();
  void committed(const Commit& commit);
  void commitFailed() { uncommitted_ = true; }
  // Discards the changes that could not be committed.
  void abandonCommit();

  // `dirtyEnd`: the file offset just past the last unflushed byte, or 0 if all is flushed.
  [[nodiscard]] uint64_t size(uint64_t dirtyEnd) const;
  [[nodiscard]] Attr merged(uint64_t dirtyEnd) const;

 private:
  ServerAttr server_;
  HeldChanges held_;
  bool loaded_ = false, doubted_ = false;
  uint64_t dataVersion_ = 0;
  uint64_t storedEnd_ = 0;          // end offset of flushed data; may exceed the MDS's size
  std::optional<int64_t> mtimeNs_;  // time of the last write, until it is committed
  uint64_t writes_ = 0;
  bool uncommitted_ = false;
};

}  // namespace cairn::client
