// The part of the offline checker that compares the history with the chunks. Each chunk and each
// remembered removal must have one entry in its group's index. Each entry must refer to a chunk or
// a removal, and its version must not exceed its group's GroupState::last.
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
  // Checks the metadata other than headers and maps. If the database returns kIo or kCorrupt, the
  // remaining keys are not checked.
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
