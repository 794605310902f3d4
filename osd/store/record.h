// The records of the store's write-ahead log. A record describes the result of a change, such as
// the *place* (disk block) that each block of a chunk has afterwards. So replaying a record a
// second time changes nothing. See osd/FORMAT.md.
//
// Each record has a *stamp* (Stamp in osd/store.h). The stamp gives the placement group, the number
// of the mutation in that group (`version`), and the group's `committed` number. All mutations up
// to the committed number are durable on every in-sync OSD.
#pragma once

#include <optional>
#include <vector>

#include "osd/store.h"
#include "osd/store/layout.h"

namespace cairn::osd {

// Blocks [first, first+count) of a chunk, which lie at consecutive places starting at `phys`.
struct Piece {
  uint32_t first = 0;
  uint32_t count = 0;
  PhysBlock phys = 0;
  bool operator==(const Piece&) const = default;
};

enum class RecordKind : uint8_t {
  kDirect = 1,   // the data was durable in its place before the record was written
  kInline = 2,   // the record carries the data, which is written to its place later
  kReserve = 3,  // the pieces are reserved, without data
  kZero = 4,     // the record has one piece, whose blocks become holes (`phys` is zero)
  kRemove = 5,
  kClone = 6,    // the pieces share their disk blocks with the source in Record::clone
  kDrop = 7,     // removes the chunks, and their entries in the placement group's history
  kForget = 8,   // deletes the state of a placement group that has no chunks
  kFill = 9,     // like kDirect, but into holes. kUnfill can undo it while its number
                 // (stamp.version) is above the placement group's `committed` number
  kUnfill = 10,  // undoes the fill numbered stamp.version; the record's only piece becomes a hole
  kNote = 11,    // carries only the stamp
};

// Blocks [first, first+count) of the record's chunk share their disk blocks with blocks
// [sourceFirst, sourceFirst+count) of `source`.
struct CloneRange {
  ChunkId source;
  uint32_t sourceFirst = 0;
  uint32_t first = 0;
  uint32_t count = 0;
  bool operator==(const CloneRange&) const = default;
};

struct Record {
  RecordKind kind = RecordKind::kZero;
  // For kRemove, the removal of chunks[i] gets the number stamp.version + i. kDrop and kForget use
  // only stamp.group.
  Stamp stamp;
  ChunkId chunk;                // unused by kRemove, kDrop, kForget and kNote
  std::vector<Piece> pieces;    // ascending
  std::vector<uint32_t> crcs;   // kDirect, kInline, kClone, kFill: one per block, in piece order
  std::vector<ChunkId> chunks;  // kRemove, kDrop
  CloneRange clone = {};        // kClone: target blocks that no piece covers become holes

  [[nodiscard]] uint32_t blocks() const;
  // True if the record's data was written to its places before the record.
  [[nodiscard]] bool isDirect() const {
    return kind == RecordKind::kDirect || kind == RecordKind::kFill;
  }
  // True if the record turns its blocks into holes.
  [[nodiscard]] bool clears() const {
    return kind == RecordKind::kZero || kind == RecordKind::kUnfill;
  }
  // Encodes the record. For kInline, the result lacks the data; the caller must append it.
  [[nodiscard]] std::string encode() const;
  // Returns nullopt if the record is malformed, or is impossible in a store with `dataBlocks`
  // blocks. A kInline record with a payload of the wrong size counts as malformed. `data` is an
  // output: it is set to the payload of a kInline record, and to empty for other kinds.
  static std::optional<Record> decode(Bytes bytes, uint64_t dataBlocks, Bytes& data);
};

// Appends `piece`. Merges it with the last element of `pieces` if the two are contiguous both in
// the chunk and on disk.
void appendPiece(std::vector<Piece>& pieces, Piece piece);

}  // namespace cairn::osd
