// The attributes of one inode as this client sees them: the MDS's latest reply, plus the effect of
// this client's uncommitted writes. Pure. One reactor thread.
//
// Size and times are committed to the MDS after the data, so every byte below the MDS's size is
// durable. dataVersion_ is the version of the file's data that this client has cached. No other
// client changes the data while a lease is held; takeOver() compares versions when a lease is
// acquired again.
#pragma once

#include <algorithm>
#include <optional>

#include "client/core/held_changes.h"
#include "client/core/mds_ops.h"

namespace cairn::client {

class InodeState {
 public:
  // Applies a reply. A reply older than the last one is ignored.
  void learn(const ServerAttr& a);
  // Applies the reply to a data change that this client made under its write lease.
  void learnOwn(const ServerAttr& a);
  // Applies the first reply under a new lease. Returns true if another client may have changed the
  // data since the previous lease.
  bool takeOver(const ServerAttr& a);
  // Records that the data may have changed without a new version. takeOver() clears the flag.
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
  // Call when written bytes are durable on the OSDs. `end` is their end offset in the file; pass 0
  // if bytes were changed but none were added.
  void stored(uint64_t end);
  // Call when this client has set the size at the MDS. No size or mtime is then left to commit.
  void resized();

  // Holds the change back from the MDS (see HeldChanges). merged() includes it at once.
  void hold(const AttrChange& change, int64_t nowNs);
  HeldChanges& held() { return held_; }
  [[nodiscard]] bool holds() const { return !held_.empty(); }

  struct Commit {
    uint64_t size = 0;  // the new file size; 0 if the MDS already has it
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

  // `dirtyEnd`: the end of the last byte that is not flushed, or 0.
  [[nodiscard]] uint64_t size(uint64_t dirtyEnd) const;
  [[nodiscard]] Attr merged(uint64_t dirtyEnd) const;

 private:
  ServerAttr server_;
  HeldChanges held_;
  bool loaded_ = false, doubted_ = false;
  uint64_t dataVersion_ = 0;
  uint64_t storedEnd_ = 0;          // end of the data flushed past the MDS's size
  std::optional<int64_t> mtimeNs_;  // time of the last write, until it is committed
  uint64_t writes_ = 0;
  bool uncommitted_ = false;
};

}  // namespace cairn::client
