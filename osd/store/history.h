// The history of each placement group. A history has two parts: the group's state, and an index of
// the last change of each chunk. Both are stored in LevelDB (metadata.h); only the state is also
// cached in memory. ChunkMaps tells this class about every change. One reactor thread; nothing here
// suspends.
//
// A group's mutations are numbered. These numbers are *versions*, and a chunk has the greatest
// version of its mutations. The state (GroupState) has three versions:
//   - `last`: the greatest version of any mutation of the group in this store.
//   - `committed`: all mutations up to this version are durable on every in-sync OSD.
//   - `trimmed`: the index may lack the entry of a removal whose version is at most this one.
//
// Invariants
//   - Each existing chunk has exactly one entry, in its group's index, under the chunk's version.
//     The same holds for a removed chunk for a while: its removal is *remembered*.
//   - A group that has an entry also has a state. No entry has a version above the state's `last`.
//   - A removal is remembered only if its version is above the state's `trimmed`.
//   - A fill is remembered only if its version is above the state's `committed`. A fill is a write
//     into holes; it can be rolled back while it is remembered.
//
// Errors: kIo from the database; kCorrupt, naming the group, when an entry does not match its
// checksum.
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "osd/store.h"
#include "osd/store/metadata.h"

namespace cairn::osd {

// The group's name for messages.
std::string nameOf(GroupId group);

class History {
 public:
  explicit History(Metadata& metadata) : metadata_(metadata) {}

  // Loads the states of all groups; call it first. If some states are damaged, still loads the
  // others, and returns the error for the first damaged one.
  Result<void> load();

  // All zero for an unknown group.
  [[nodiscard]] GroupState state(GroupId group) const;
  [[nodiscard]] std::vector<GroupId> groups() const;
  // Visits the entries that follow `after`, in order of version, until `visit` returns false.
  // `visit` must not modify the history.
  using Visit = std::function<bool(const Changed&)>;
  Result<void> scan(GroupId group, const Changed& after, const Visit& visit);

  // Records that a mutation has been applied. `stamp` gives the mutation's group and version, and a
  // value for `committed`. The state's `last` and `committed` rise to these values if they are
  // lower.
  void note(const Stamp& stamp);
  // Records a fill; call it after note(). Idempotent.
  void filled(GroupId group, const Fill& fill);
  // Records the rollback of a fill. Idempotent.
  void unfilled(GroupId group, ChunkVersion version);
  // The fill with this version. Null if the group has no such fill that can still be rolled back.
  [[nodiscard]] const Fill* fillOf(GroupId group, ChunkVersion version) const;
  void trimmed(GroupId group, ChunkVersion upTo);
  // Sets the state's `committed` to 0 and forgets the fills. Call it before *dropping* the group:
  // deleting all its chunks from this store. A dropped chunk leaves no entry in the index, unlike a
  // removed one. So if a crash interrupts the drop, the index does not show that chunks are
  // missing. `committed` = 0 is then the only sign that the group is not up to date in this store.
  void dropping(GroupId group);
  // The next three functions maintain the index entry of a chunk.
  void add(GroupId group, const Changed& change);
  void replace(GroupId group, const Changed& before, const Changed& now);
  void erase(GroupId group, const Changed& change);
  // Requires: the group has no index entries.
  void forget(GroupId group);

  // Puts the changed states into the metadata's buffer. Call before flushing that buffer.
  void store();

 private:
  struct Group {
    GroupState state;
    bool dirty = false;  // listed in dirty_
  };
  void touched(GroupId id, Group& group);

  Metadata& metadata_;
  std::map<GroupId, Group> groups_;
  std::vector<GroupId> dirty_;
};

}  // namespace cairn::osd
