// The part of the offline checker that compares the history (history.h) with the chunks. The
// history has an index for each placement group, in which an entry records a chunk's last change.
// The index must have exactly these entries:
//  - one for each existing chunk;
//  - one for each removed chunk that still has a tombstone in the metadata.
// No entry's version may exceed the version of the group's last change (GroupState::last).
#pragma once

#include <functional>
#include <string>

#include "osd/store/history.h"
#include "osd/store/metadata.h"

namespace cairn::osd {

class HistoryCheck {
 public:
  using Problem = std::function<void(const std::string&)>;
  // Requires: `history` is loaded, and the log has been applied.
  HistoryCheck(Metadata& metadata, const History& history, Problem problem)
      : metadata_(metadata), history_(history), problem_(std::move(problem)) {}

  // Call for each existing chunk.
  void header(ChunkId chunk, const ChunkHeader& header) { lookUp(chunk, header, false); }
  // Checks the rest of the metadata: everything except the chunks' headers and maps. Stops at the
  // first kIo or kCorrupt from the database.
  Result<void> rest();

 private:
  void lookUp(ChunkId chunk, const ChunkHeader& header, bool removed);
  void removal(std::string_view key, std::string_view value);
  void entry(std::string_view key, std::string_view value);

  Metadata& metadata_;
  const History& history_;
  Problem problem_;
};

}  // namespace cairn::osd
