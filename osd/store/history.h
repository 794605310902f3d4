// The history of each placement group. A history has two parts: the group's *state*, and an *index*
// with one entry for the last change of each chunk. Both parts are stored in LevelDB (metadata.h).
// The state is also cached in memory. ChunkMaps tells this class about every change. One reactor
// thread; nothing here suspends.
//
// A group's mutations are numbered, and these numbers are called *versions*. A chunk's version is
// the greatest version of any mutation of that chunk. The state (GroupState) has three versions:
//   - `last`: the greatest version of any mutation of the group in this store.
//   - `committed`: all mutations up to this version are durable on every in-sync OSD.
//   - `trimmed`: the index may lack the entries of removals up to this version.
//
// Invariants
//   - Each existing chunk has exactly one entry, in its group's index, under the chunk's version. A
//     removed chunk also has such an entry for a while. During that time, the removal is said to be
//     *remembered*.
//   - A group that has an entry also has a state. No entry has a version above the state's `last`.
//   - A removal is remembered only if its version is above the state's `trimmed`.
//   - A fill is remembered only if its version is above the state's `committed`. A fill is a write
//     into holes; it can be rolled back while it is remembered.
//
// Errors: kIo from the database; kCorrupt if a database entry does not match its checksum. The
// message of kCorrupt names the group.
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

  // Records that a mutation has been applied. In the state of `stamp.group`, raises `last` to at
  // least `stamp.version`, and `committed` to at least `stamp.committed`.
  void note(const Stamp& stamp);
  // Records a fill; call it after note(). Idempotent.
  void filled(GroupId group, const Fill& fill);
  // Records the rollback of a fill. Idempotent.
  void unfilled(GroupId group, ChunkVersion version);
  // The group's remembered fill with this version. Null if there is none.
  [[nodiscard]] const Fill* fillOf(GroupId group, ChunkVersion version) const;
  void trimmed(GroupId group, ChunkVersion upTo);
  // Sets the state's `committed` to 0 and forgets the fills. Call it before the group is *dropped*,
  // that is, before all its chunks are deleted from this store. Unlike a removed chunk, a dropped
  // chunk leaves no entry in the index. So if a crash interrupts the drop, the index does not show
  // that chunks are missing. A `committed` of 0 is then the only sign that the group is not up to
  // date in this store.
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
