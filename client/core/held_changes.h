// A queue of *held* changes: changes to a file's mode, owner and times that the mount has not yet
// sent to the MDS. The mount can hold them back because it has the file's write lease. stat(2) on
// this mount shows the changes at once. The mount sends them in order, after the file's buffered
// data is durable. This class does no I/O.
#pragma once

#include <algorithm>
#include <list>

#include "client/core/filesystem.h"

namespace cairn::client {

// Sets mode, owner and times. Requires: no time in `change` is "now".
inline void applyChange(const AttrChange& change, Attr& attr) {
  if (change.mode) attr.mode = (attr.mode & S_IFMT) | (*change.mode & 07777);
  attr.uid = change.uid.value_or(attr.uid);
  attr.gid = change.gid.value_or(attr.gid);
  if (change.atime) attr.atimeNs = change.atime->ns;
  if (change.mtime) attr.mtimeNs = change.mtime->ns;
}

class HeldChanges {
 public:
  struct Held {
    AttrChange change;
    int64_t atNs = 0;     // the new ctime
    uint64_t number = 0;  // grows with each change
  };

  [[nodiscard]] bool empty() const { return held_.empty(); }
  [[nodiscard]] bool full() const { return held_.size() >= kMaxHeld; }

  // Requires: `change` sets no size, and each time in it is an explicit value, not "now".
  void add(const AttrChange& change, int64_t atNs) {
    if (held_.empty() || !joins(held_.back(), change)) {
      held_.push_back({change, atNs, ++last_});
      return;
    }
    AttrChange& both = held_.back().change;
    if (change.mode) both.mode = change.mode;
    if (change.uid) both.uid = change.uid;
    if (change.gid) both.gid = change.gid;
    if (change.atime) both.atime = change.atime;
    if (change.mtime) both.mtime = change.mtime;
    held_.back().atNs = atNs;
  }
  // Call after a write. Removes the mtime from all held changes, so that the write's mtime wins.
  void written() {
    for (Held& h : held_) h.change.mtime.reset();
  }
  // Returns the Held::number of the latest change. After this call, add() merges no new change into
  // one that is already queued.
  uint64_t seal() { return sealed_ = last_; }
  // The oldest change, if its number is at most `upTo`; otherwise null.
  [[nodiscard]] const Held* next(uint64_t upTo) const {
    return held_.empty() || held_.front().number > upTo ? nullptr : &held_.front();
  }
  void remove(uint64_t upTo) {
    while (next(upTo) != nullptr) held_.pop_front();
  }

  // Applies the held changes to `attr`, in the same way as the MDS will (mds/ops/setattr.cc).
  // Applying a change twice does no harm.
  void applyTo(Attr& attr) const {
    for (const auto& [change, atNs, number] : held_) {
      applyChange(change, attr);
      attr.ctimeNs = std::max(attr.ctimeNs, atNs);
    }
  }

 private:
  static constexpr size_t kMaxHeld = 8;
  // Whether the two changes may be merged into one request to the MDS. The audit trail must see
  // every caller and every value, but a merged change keeps only one caller, and one value for each
  // field. So both changes must have the same caller, and must set different fields.
  [[nodiscard]] bool joins(const Held& older, const AttrChange& b) const {
    const AttrChange& a = older.change;
    return older.number > sealed_ && a.caller == b.caller && !(a.mode && b.mode) &&
           !(a.uid && b.uid) && !(a.gid && b.gid) && !(a.atime && b.atime) && !(a.mtime && b.mtime);
  }

  std::list<Held> held_;
  uint64_t last_ = 0, sealed_ = 0;
};

}  // namespace cairn::client
