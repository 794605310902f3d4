// The cached chunk map of one file. An *index* is the position of a chunk in the file: 0, 1, 2, ...
// The cache knows that an index has a chunk, knows that it is a hole, or knows nothing about it.
// One reactor thread; `mds` outlives this object.
//
// The File that owns the map calls truncated() and removed() for this client's changes. It calls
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
  // Replaces the whole map with the chunks in the MDS's reply to an open or create request. Do not
  // call learn() if version() has changed since the request was sent: the reply may lack newly
  // allocated chunks.
  void learn(const ServerEntry& entry);
  // The chunk at `index`, or none for a hole.
  Task<Result<std::optional<ChunkAddr>>> find(uint32_t index);
  // Like find(), but does not ask the MDS. Also returns none if the chunk is not cached.
  [[nodiscard]] std::optional<ChunkAddr> cached(uint32_t index) const {
    const auto it = chunks_.find(index);
    return it == chunks_.end() ? std::nullopt : std::optional(it->second);
  }
  // The first index in [index, end) that has a chunk, or none.
  Task<Result<std::optional<uint32_t>>> firstFrom(uint32_t index, uint32_t end);
  // Returns the chunk at `index`, and allocates it if it is missing. For a sequential writer, also
  // allocates the next few chunks. `holder`, here and below, is the session that had the write
  // lease when the operation began. The request to the MDS is sent only in that session (see
  // MdsOps).
  Task<Result<ChunkAddr>> make(uint32_t index, SessionId holder);
  // Like make(), but places new chunks so that they can share blocks with the chunks in `near`.
  // Asks the MDS for `near.size()` chunks, with chunk `index + i` in the placement group of
  // `near[i]`. `replace` decides what happens if a chunk is already cached at `index`:
  //   - false: returns that chunk without asking the MDS.
  //   - true: asks the MDS, which may replace the chunk if it is in the wrong group. Pass true if
  //     the chunk lies wholly past the end of the file.
  Task<Result<ChunkAddr>> makeNear(uint32_t index, std::vector<ChunkId> near, bool replace,
                                   SessionId holder);
  // Allocates the missing chunks of [first, first + count).
  Task<Result<void>> makeRange(uint32_t first, uint32_t count, SessionId holder);

  // Returns a spare: an empty chunk that may replace the frozen chunk at `index`. If the MDS
  // replies that the chunk is not frozen any more, clears the chunk's cached `frozen` flag and
  // returns none.
  Task<Result<std::optional<ChunkAddr>>> makeSpare(uint32_t index, SessionId holder);
  // Call when `spare` holds all data of the frozen chunk at `index`. The file then uses the spare.
  // The MDS keeps listing the frozen chunk until the next *commit*, the request that reports this
  // client's writes to the MDS (MdsOps::commitWrite).
  void replaced(uint32_t index, ChunkAddr frozen, ChunkAddr spare);
  struct Replaced {
    ChunkId frozen;
    ChunkAddr spare;
  };
  using Replacements = std::vector<std::pair<uint32_t, Replaced>>;
  [[nodiscard]] bool anyReplaced() const { return !replaced_.empty(); }
  // The replacements for the next commit, at most kMaxChunksPerCall.
  [[nodiscard]] Replacements replacedToTell() const;
  // Waits for the MDS's replies to this map's requests. Call before told(), because such a reply
  // may still list a frozen chunk. If the reply arrived after told(), the map would go back from
  // the spare to the frozen chunk.
  Task<void> awaitReplies();
  void told(const Replacements& replacements);

  // Call when data has become durable in the chunk at `index`. The next commit makes the MDS mark
  // the chunk as written; each chunk is reported only once. The mark lets readers distinguish a
  // chunk that the OSDs have lost from a hole.
  void wrote(uint32_t index, ChunkAddr addr);
  [[nodiscard]] bool untold() const { return !untold_.empty(); }
  // toTell() returns the written chunks for the next commit, at most kMaxChunksPerCall.
  using Written = std::vector<std::pair<uint32_t, ChunkId>>;
  [[nodiscard]] Written toTell() const;
  void told(const Written& written);
  void forgetUntold() {
    untold_.clear();
    if (!replaced_.empty()) forget();
    replaced_.clear();
  }

  // Call when the file was truncated to end before the chunk at `index`. All indexes from `index`
  // on become unknown rather than holes, because preallocated chunks may remain there.
  void truncated(uint32_t index);
  // Call when the chunks [first, first + count) have been removed, leaving a hole.
  void removed(uint32_t first, uint32_t count);
  // Call when an OSD reports that the chunk `addr` was removed, perhaps because another client has
  // truncated the file. The next lookup of `index` then asks the MDS.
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
  ChunkId copied_;  // the frozen chunk for which the newest spare was made
};

}  // namespace cairn::client
