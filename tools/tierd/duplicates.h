// Finds chunks that seem to be equal, and plans the moves that make them share their blocks. See
// "Deduplication" in README.md. The plan is only a guess: the mover compares the bytes. One reactor
// thread.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <span>
#include <unordered_map>
#include <unordered_set>

#include "tools/tierd/chunk_reads.h"
#include "tools/tierd/decision.h"
#include "tools/tierd/pacer.h"

namespace cairn::tiering {

struct DuplicatePlan {
  // One move for each file and pool. FileChunk::bytes is the amount that replacing the chunk frees.
  std::vector<Move> moves;
  std::unordered_map<ChunkId, std::string> originals;  // the path for each FileChunk::original
  uint64_t sharedBytes = 0;                            // the amount that shared blocks save already
  std::map<std::string, Error> unreadable;             // by path
};

class DuplicateSearch {
 public:
  // `link` and `stop` must outlive this object. For `sharePercent`, see Pacer.
  DuplicateSearch(Link& link, Event& stop, unsigned sharePercent)
      : link_(link), stop_(stop), pacer_(link, stop, sharePercent) {}

  // Returns false if the file was added before, under any name.
  bool add(FileInfo file);
  // Call once, after the last add(). Fails if a daemon does not answer for kCommandPatience.
  Task<Result<DuplicatePlan>> run();
  // The number of chunks that the current step of run() has yet to examine.
  [[nodiscard]] size_t left() const { return chunks_.size() - std::min(next_, chunks_.size()); }

 private:
  struct Candidate {
    ChunkId id;
    uint64_t key = 0;  // equal chunks have the same key; each step of run() refines it
    const FileInfo* file = nullptr;
    PoolId pool;
    uint32_t index = 0;
    uint32_t end = 0;  // of its data; an estimate before measure()
    // measure() sets the next three.
    PgIndex pg = {};
    uint32_t bytes = 0;   // stored
    bool shared = false;  // true if other chunks share most of its blocks
    bool dropped = false;
  };
  using Group = std::span<Candidate>;  // chunks with the same pool and key
  using Examine = Task<Result<void>> (DuplicateSearch::*)(Candidate&);

  // Sorts the chunks into groups, and calls `visit` for each group. Then removes the dropped
  // chunks, and each chunk that is alone in its group.
  void regroup(const std::function<void(Group)>& visit = {});
  Task<Result<void>> examineAll(Examine examine);
  Task<void> examineNext(Examine examine, Result<void>& outcome);
  Task<Result<void>> examineOne(Examine examine, Candidate& chunk);
  Task<Result<void>> sample(Candidate& chunk);
  Task<Result<void>> measure(Candidate& chunk);
  Task<Result<void>> fingerprint(Candidate& chunk);
  Task<Result<void>> hashRange(Candidate& chunk, uint32_t offset, uint32_t length);
  Task<Result<void>> rest(TimePoint workBegan);
  void dropIfShared(Group group);
  void planGroup(Group group);

  Link& link_;
  Event& stop_;
  Pacer pacer_;
  std::deque<FileInfo> files_;  // without their chunks
  std::unordered_set<InodeId> added_;
  std::vector<Candidate> chunks_;
  size_t next_ = 0;  // the first element of `chunks_` that the current step has not begun
  std::map<std::pair<InodeId, PoolId>, Move> moves_;
  DuplicatePlan plan_;
};

}  // namespace cairn::tiering
