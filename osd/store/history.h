// The history of each placement group: its state, cached in memory, and the index of its chunks'
// last changes, kept only in the metadata. ChunkMaps reports every change to this class. One
// reactor thread; nothing here suspends.
//
// Invariants
//   - Each existing chunk and each remembered removal has exactly one entry. The entry is in the
//     index of the chunk's group, under the chunk's version.
//   - A group that has an entry also has a state. The state's `last` is at least the version of
//     every entry.
//   - Only removals above `trimmed` and fills above `committed` are remembered.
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

  // Loads the states of all groups; call it first. Skips damaged states, and returns the error of
  // the first damaged one.
  Result<void> load();

  // All zero for an unknown group.
  [[nodiscard]] GroupState state(GroupId group) const;
  [[nodiscard]] std::vector<GroupId> groups() const;
  // Visits the entries after `after` in order, until `visit` returns false. `visit` must not modify
  // the history.
  using Visit = std::function<bool(const Changed&)>;
  Result<void> scan(GroupId group, const Changed& after, const Visit& visit);

  // Records that the mutation with this stamp has been applied.
  void note(const Stamp& stamp);
  // Records a fill; call it after note(). Idempotent.
  void filled(GroupId group, const Fill& fill);
  // Records the rollback of a fill. Idempotent.
  void unfilled(GroupId group, ChunkVersion version);
  // The fill with that number, or null if it cannot be rolled back.
  [[nodiscard]] const Fill* fillOf(GroupId group, ChunkVersion version) const;
  void trimmed(GroupId group, ChunkVersion upTo);
  // Resets the committed number, because chunks are about to be dropped without tombstones.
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
