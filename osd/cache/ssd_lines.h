// The level of the read cache that lies in a file on an SSD. osd/FORMAT.md describes the file.
// After an I/O error, this level finds and accepts no more lines. One reactor thread.
#pragma once

#include <memory>
#include <set>
#include <vector>

#include "common/base/env.h"
#include "common/disk/disk.h"
#include "common/reactor/sync.h"
#include "osd/cache/line_table.h"

namespace cairn::osd {

class SsdLines {
 public:
  static constexpr uint64_t kLeastBytes = 2 * kLineBytes;  // one slot and the index
  // Starts empty. Requires: `file` has at least kLeastBytes.
  SsdLines(Env& env, std::unique_ptr<File> file);

  // See LineTable.
  std::optional<LineTable::Slot> find(Line line, LineBlocks blocks);
  void invalidate(Line line, LineBlocks blocks) { table_.invalidate(line, blocks); }
  // Reads from a slot that find() has just returned. The caller must await the task.
  Task<Result<void>> read(LineTable::Slot slot, uint64_t offsetInLine, Buffer into);
  // Call this for each line that was read from the disk. It may store a copy, in the background.
  void offer(Line line, LineBlocks valid, Bytes data);
  // Waits for the writes in the background.
  Task<void> close() { return writes_.join(); }

  // Identifies the contents of a saved index.
  struct Index {
    uint64_t entries = 0;
    uint64_t digest = 0;
  };
  // Makes the slots and their index durable. After an I/O error, the result has no entries.
  // Requires: no read or write of the disk is in flight.
  Task<Index> save();
  // Requires: no line was offered yet, and the disk's data is as it was when save() returned
  // `index`. After a failure, this level is empty and usable.
  Task<Result<void>> restore(Index index);

 private:
  Task<Result<Index>> writeIndex();
  Task<Result<void>> readIndex(Index index);
  [[nodiscard]] uint64_t offsetOfEntry(uint64_t slot) const;
  // Records a miss. Returns true if the line had another miss recently.
  bool missedAgain(Line line);
  Task<Result<void>> readPinned(LineTable::Slot slot, uint64_t offsetInLine, Buffer into);
  Task<void> writePinned(LineTable::Slot slot, Buffer data);
  void giveUp(const Error& why);

  Env& env_;
  const std::unique_ptr<File> file_;
  LineTable table_;
  std::vector<uint64_t> hashes_;  // by slot: of the data that was written there
  std::vector<bool> unverified_;  // by slot: restored, and not yet compared with its hash
  std::set<LineTable::Slot> writing_;
  std::vector<uint64_t> missed_;  // a Bloom filter of lines
  uint64_t missedLines_ = 0;
  bool failed_ = false;
  uint64_t& writtenBytes_;
  TaskScope writes_;
};

}  // namespace cairn::osd
