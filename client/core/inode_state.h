// The attributes of one inode as this client sees them: the MDS's latest reply, plus the effect of
// this client's uncommitted writes. Does no I/O. One reactor thread.
//
// This client first stores data on the OSDs. Only then does it *commit* the new size and times,
// that is, report them to the MDS. So every byte below the file size that the MDS knows is durable.
//
// While this client holds a lease, no other client changes the data. But another client may change
// it between two leases. To detect such a change, takeOver() compares the MDS's version number of
// the data with the cached number (dataVersion_).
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
  // reply has a new data version, which this client must not mistake for another client's change.
  void learnOwn(const ServerAttr& a);
  // Like learn(), for the first reply under a new lease. Returns true if another client may have
  // changed the data since the previous lease.
  bool takeOver(const ServerAttr& a);
  // Records that the data may have changed although its version at the MDS is the same. For
  // example, a client whose session has expired may have written data without committing it.
  // knows() is then false until the next takeOver().
  void doubtData() { doubted_ = true; }
  // Call when the session is lost. The MDS may have been restored from a dump, which sets version
  // numbers back. So the next reply counts as the newest, and the cached data as stale. Also
  // discards the uncommitted file size and mtime, even if their commit is in flight.
  void forgetVersions() {
    server_.changeVersion = 0;
    doubtData();
    abandonCommit();
  }
  // Whether `a` describes the same data that this client last saw.
  [[nodiscard]] bool knows(const ServerAttr& a) const {
    return loaded_ && !doubted_ && a.dataVersion == dataVersion_;
  }

  // Whether this client made the last change of the data that it knows of.
  [[nodiscard]] bool wroteLast() const { return ownVersion_ == server_.dataVersion; }
  // How often takeOver() has found that another client wrote the file.
  [[nodiscard]] uint64_t foreignWrites() const { return foreignWrites_; }

  [[nodiscard]] bool loaded() const { return loaded_; }
  [[nodiscard]] const ServerAttr& server() const { return server_; }

  // Call when the MDS has stored this atime.
  void accessed(int64_t atNs) { server_.atimeNs = std::max(server_.atimeNs, atNs); }

  // Call when a write was accepted. `nowNs` becomes the file's mtime.
  void wrote(int64_t nowNs);
  // Whether a write has set an mtime that is not yet committed.
  [[nodiscard]] bool hasNewMtime() const { return mtimeNs_.has_value(); }
  [[nodiscard]] int64_t mtimeNs() const { return mtimeNs_.value_or(server_.mtimeNs); }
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
  // Whether durable data extends past the file size that the MDS knows. This function and
  // beginCommit() ignore the data past `maxSize`.
  [[nodiscard]] bool grown(uint64_t maxSize = UINT64_MAX) const {
    return std::min(storedEnd_, maxSize) > server_.size;
  }
  Commit beginCommit(uint64_t maxSize = UINT64_MAX);
  // Begins a commit of only the mtime. Its failure needs no call.
  Commit beginDate();
  void committed(const Commit& commit);
  void commitFailed() { uncommitted_ = true; }
  // Discards the changes that could not be committed.
  void abandonCommit();

  // size() and merged() return the size and the attributes, including this client's pending
  // changes. `dirtyEnd` is the file offset just past the last unflushed byte, or 0 if all is
  // flushed.
  [[nodiscard]] uint64_t size(uint64_t dirtyEnd) const;
  [[nodiscard]] Attr merged(uint64_t dirtyEnd) const;

 private:
  ServerAttr server_;
  HeldChanges held_;
  bool loaded_ = false, doubted_ = false;
  uint64_t dataVersion_ = 0;
  int64_t dataCtimeNs_ = 0;  // the ctime that came with dataVersion_
  uint64_t foreignWrites_ = 0;
  std::optional<uint64_t> ownVersion_;   // dataVersion_ after the last learnOwn()
  uint64_t storedEnd_ = 0;               // end offset of flushed data; may exceed server_.size
  std::optional<int64_t> mtimeNs_;       // time of the last write, until it is committed
  std::optional<int64_t> unansweredNs_;  // the mtime in a commit whose outcome is unknown
  uint64_t writes_ = 0;
  bool uncommitted_ = false;
};

}  // namespace cairn::client
