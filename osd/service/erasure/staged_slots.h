// Allocates slots, on the group's primary. A change of a chunk is first stored in a *slot* of the
// chunk's companion, the *staged chunk* (staged_op.h). A slot is a head block that describes the
// change, followed by the new data (its rows). A *primaryship* is one term of this OSD as a group's
// primary.
//
// If a short change reuses the slot of a longer one, some old rows remain in the slot. These rows
// cannot be mistaken for a head block: slots have fixed sizes and positions, so a block that held
// rows never becomes a head block.
//
// A slot stays on disk after its change is applied everywhere. Usually a later change overwrites
// the slot, which saves a separate removal. A member that overwrites or removes a slot also records
// that the slot's change is *committed*. This means that the change's outcome is final, and that no
// new primary needs to check the change.
//
// Suppose that a new primary finds a change that no member has recorded as committed. The primary
// can then reason as follows:
//   - No member has overwritten or removed the slot of this change. Otherwise that member would
//     have recorded the change as committed.
//   - So an affected member that lacks the slot has never had the slot.
//   - A change is acknowledged only after all affected in-sync members have its slot. So if one of
//     these members lacks the slot, the change was never acknowledged.
//
// One reactor thread; nothing here suspends.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "osd/service/group_table.h"

namespace cairn::osd {

// The position and capacity of a slot, in blocks.
struct SlotPlace {
  uint32_t first = 0, blocks = 0;
};
// The slot that begins at `block`, if any.
std::optional<SlotPlace> slotPlaceAt(uint32_t block);

class StagedSlots {
 public:
  // Allocates a slot for `blocks` blocks and returns the slot's first block. Returns nullopt if all
  // suitable slots are taken, or if the staged chunk is being removed. A slot that an earlier
  // primaryship used counts as free, even if members still store it.
  std::optional<uint32_t> take(const GroupRef& group, ChunkId chunk, uint32_t blocks,
                               TimePoint now);
  // Frees the slot for reuse at once. Call if the slot's change could not be applied.
  void free(ChunkId chunk, uint32_t slot);
  // Call when the slot's change, numbered `number`, has been applied everywhere, or was not
  // decided. The slot stays on disk, and take() can reuse it once the number is committed.
  void leave(ChunkId chunk, uint32_t slot, ChunkVersion number);

  struct Idle {
    GroupRef group;
    std::vector<ChunkId> chunks;  // ascending
  };
  // The idle chunks. A chunk is idle if none of its slots is in use, and the chunk's last take()
  // was earlier than the time `before`. Closed chunks (see close()) are left out.
  [[nodiscard]] std::vector<Idle> idleSince(TimePoint before) const;
  // Forgets the slots of ended primaryships. The next primaryship removes those slots from the
  // members.
  void forgetOthers();
  // True if this primaryship has a change staged for the chunk, or had one recently.
  [[nodiscard]] bool knows(const GroupRef& group, ChunkId chunk) const {
    auto it = chunks_.find(chunk);
    return it != chunks_.end() && it->second.group == group;
  }
  [[nodiscard]] bool empty() const { return chunks_.empty(); }

  // ---- Removing staged chunks ----
  // Makes take() return nullopt for the chunk until removed() or reopen().
  void close(const GroupRef& group, ChunkId chunk) { of(group, chunk).closed = true; }
  [[nodiscard]] bool closed(ChunkId chunk) const;
  // The greatest number of any change in the chunk's slots; nullopt while a slot is in use.
  [[nodiscard]] std::optional<ChunkVersion> settled(ChunkId chunk) const;
  void removed(ChunkId chunk) { chunks_.erase(chunk); }
  void reopen(ChunkId chunk) { chunks_.at(chunk).closed = false; }

 private:
  struct Slot {
    bool taken = false;
    ChunkVersion number;  // the number of the last change applied from this slot
  };
  struct Chunk {
    GroupRef group;
    std::map<uint32_t, Slot> slots;
    size_t taken = 0;
    bool closed = false;
    TimePoint used{};
  };
  Chunk& of(const GroupRef& group, ChunkId chunk);

  std::map<ChunkId, Chunk> chunks_;
};

}  // namespace cairn::osd
