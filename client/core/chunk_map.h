// The cached chunk map of one file. Each index is a chunk, a hole, or unknown. One reactor thread;
// `mds` outlives this object.
//
// The File that owns the map reports this client's changes (truncated(), removed()), and calls
// forget() when another client has changed the file.
#pragma once

#include <map>
#include <optional>

#include "client/core/mds_ops.h"
#include "common/base/interval_set.h"
#include "common/reactor/sync.h"

namespace cairn::client {

// The index of the chunk that holds this byte of a file.
inline uint32_t chunkOf(uint64_t offset) {
  return static_cast<uint32_t>(offset / kChunkSize);
}

class ChunkMap {
 public:
  ChunkMap(Reactor& reactor, MdsOps& mds, InodeId ino) : mds_(mds), ino_(ino), asking_(reactor) {}

  // Grows whenever this client changes the cached map.
  [[nodiscard]] uint64_t version() const { return changes_; }
  // Replaces the whole map with the reply to open() or create(). The caller must drop the reply if
  // version() has changed since the request: the reply may lack newly allocated chunks.
  void learn(const ServerEntry& entry);
  // The chunk at `index`, or none for a hole.
  Task<Result<std::optional<ChunkAddr>>> find(uint32_t index);
  // The pool of the chunk at `index`, if that chunk is known; otherwise `usual`.
  [[nodiscard]] PoolId poolAt(uint32_t index, PoolId usual) const {
    const auto it = chunks_.find(index);
    return it == chunks_.end() ? usual : it->second.pool;
  }
  // The first index in [index, end) that has a chunk, or none.
  Task<Result<std::optional<uint32_t>>> firstFrom(uint32_t index, uint32_t end);
  // The chunk at `index`, allocated if missing. Allocates a few more ahead of a sequential writer.
  // `holder`, here and below, is the session that had the write lease, see MdsOps.
  Task<Result<ChunkAddr>> make(uint32_t index, SessionId holder);
  // The chunk at `index`. If it is missing, allocates one chunk for each entry of `near`: the chunk
  // at `index + i` goes in the group of `near[i]`. Set `replace` if the file has no visible data
  // from `index` on. An existing chunk in another group may then be replaced.
  Task<Result<ChunkAddr>> makeNear(uint32_t index, std::vector<ChunkId> near, bool replace,
                                   SessionId holder);
  // Allocates the missing chunks of [first, first + count).
  Task<Result<void>> makeRange(uint32_t first, uint32_t count, SessionId holder);

  // Returns a spare: an empty chunk that may replace the frozen chunk at `index`. Returns none if
  // the chunk at `index` is no longer frozen. find() then also reports it as not frozen.
  Task<Result<std::optional<ChunkAddr>>> makeSpare(uint32_t index, SessionId holder);
  // Call when `spare` holds all data of the frozen chunk at `index`. The file then uses the spare.
  // The MDS keeps listing the frozen chunk until the next commit.
  void replaced(uint32_t index, ChunkAddr frozen, ChunkAddr spare);
  struct Replaced {
    ChunkId frozen;
    ChunkAddr spare;
  };
  using Replacements = std::vector<std::pair<uint32_t, Replaced>>;
  [[nodiscard]] bool anyReplaced() const { return !replaced_.empty(); }
  // The replacements for the next commit, at most kMaxChunksPerCall.
  [[nodiscard]] Replacements replacedToTell() const;
  void told(const Replacements& replacements);

  // Call when data has become durable in the chunk at `index`. The next commit reports this to the
  // MDS, once per chunk. If an OSD later loses the chunk, the loss is then not mistaken for a hole.
  void wrote(uint32_t index, ChunkAddr addr);
  [[nodiscard]] bool untold() const { return !untold_.empty(); }
  // The written chunks for the next commit, at most kMaxChunksPerCall.
  using Written = std::vector<std::pair<uint32_t, ChunkId>>;
  [[nodiscard]] Written toTell() const;
  void told(const Written& written);
  void forgetUntold() {
    untold_.clear();
    if (!replaced_.empty()) forget();
    replaced_.clear();
  }

  // Call when the file was truncated to end before the chunk at `index`. The map becomes unknown
  // from `index` on, because preallocated chunks may remain there.
  void truncated(uint32_t index);
  // Call when the chunks [first, first + count) have been removed, leaving a hole.
  void removed(uint32_t first, uint32_t count);
  // Call when an OSD reports `addr` as removed, perhaps because another client has truncated the
  // file. The next lookup of `index` then asks the MDS.
  void doubt(uint32_t index, ChunkAddr addr);
  void forget();

 private:
  void note(const ChunkList& list, uint32_t first, uint32_t count);
  void put(uint32_t index, ChunkAddr addr);
  // Fetches the part of the map around `index`. Requires: asking_ is held.
  Task<Result<void>> ask(uint32_t index);
  MdsOps& mds_;
  const InodeId ino_;
  AsyncMutex asking_;
  std::map<uint32_t, ChunkAddr> chunks_;
  IntervalSet known_;
  std::map<uint32_t, ChunkId> untold_;     // written, but not yet reported to the MDS
  std::map<uint32_t, Replaced> replaced_;  // not yet reported to the MDS
  uint64_t changes_ = 0;                   // see version()
  uint32_t lastMade_ = 0;                  // the highest index that the last make() allocated
  uint32_t ahead_ = 1;
};

}  // namespace cairn::client
