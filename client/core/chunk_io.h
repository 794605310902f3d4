// Bytes of chunks, at the primary OSD of their placement group. Every payload travels with the
// checksums of its blocks; a damaged one is sent or asked for again.
//
// Failures that may pass (no connection, a stale map, no lease, a primary that is down) are waited
// out and repeated with the same bytes. That is safe because the caller never has two overlapping
// mutations of one chunk in flight, and because an older connection is drained before its successor
// is served. What comes back as an error is final: kNoSpace, kIo, kCorrupt (stored bytes do not
// match their checksum), kSessionExpired, kLeaseLost of reads, kCanceled when stopping.
//
// Every request names the session and the map epoch that OSDs must have before they serve it
// (LEASES.md, "Clients that are silent"). It belongs to one session, under whose leases it began,
// and is never sent in another: somebody else may have written there since, and who reads under the
// next session's leases begins anew. When that session is over, as an OSD or our own owner says, it
// fails with kSessionExpired; the MDS has been asked by then, so that the session's end is known to
// all of this client.
//
// A mutation that completed is durable on every in-sync copy. One reactor thread.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "client/core/map_cache.h"
#include "client/core/osd_links.h"
#include "common/schema/osd.capnp.h"

namespace cairn::client {

struct ChunkAddr {
  ChunkId chunk;
  PoolId pool;
  // Data was stored in it: OSDs that have nothing of it have lost it.
  bool written = false;
  // A snapshot holds it: it is never changed, but replaced (File::ownChunk). As long as the write
  // lease stands.
  bool frozen = false;
  bool operator==(const ChunkAddr& o) const { return chunk == o.chunk && pool == o.pool; }
};

// Where a chunk has data: ascending (offset, length), complete from the offset asked to `end`.
struct ChunkExtents {
  std::vector<std::pair<uint32_t, uint32_t>> data;
  uint32_t end = 0;
};

// The unit in which data travels and is cached; divides the chunk.
inline constexpr uint64_t kPieceSize = kMiB;

class ChunkIo {
 public:
  ChunkIo(Env& env, const Options& options, MapCache& maps, OsdLinks& links, Event& stop);
  ChunkIo(const ChunkIo&) = delete;
  ChunkIo& operator=(const ChunkIo&) = delete;

  // In whose name requests go out from now on.
  void sessionOpened(SessionId session);
  void sessionLost() { session_.reset(); }
  // A reply of the MDS said so (MdsReply.barrier). True if it is higher than before.
  bool raiseBarrier(MapEpoch barrier) {
    if (barrier <= barrier_) return false;
    barrier_ = barrier;
    return true;
  }
  // The one that is open; none between two.
  [[nodiscard]] SessionId session() const { return session_.value_or(SessionId{}); }

  // All of these: kStale: the chunk was removed; or it was written, and is lost; or it was given up
  // for lost meanwhile, with its group, and the caller has to look whether anything was written.
  //
  // `session` is the one that had the lease when the operation began.

  // Whether the lease of a read is wanted back: then nothing is asked again, and it fails with
  // kLeaseLost, so that nobody waits for an OSD which only this client cannot reach.
  using Recalled = std::function<bool()>;
  // At most kPieceSize, whole blocks; exactly `length` bytes. A hole costs no memory.
  // With `file`, the read counts for the heat of that file.
  Task<Result<Buffer>> read(ChunkAddr at, uint32_t offset, uint32_t length, SessionId session,
                            Recalled recalled, InodeId file = {});
  // At most kMaxIoBytes, any bytes, of which all parts but the last end with a block. They do not
  // change until it completes.
  Task<Result<void>> write(ChunkAddr at, uint32_t offset, std::vector<Buffer> parts,
                           SessionId session);
  Task<Result<void>> zero(ChunkAddr at, uint32_t offset, uint32_t length, SessionId session);
  Task<Result<void>> allocate(ChunkAddr at, uint32_t offset, uint32_t length, SessionId session);
  // Makes the blocks of `target` read as those of `source` at the same place, without moving them.
  // Both are in one group. kStale: also if nothing was ever written to `source`; kNotSupported: the
  // OSD cannot.
  Task<Result<void>> clone(ChunkAddr source, ChunkAddr target, uint32_t offset, uint32_t length,
                           SessionId session);
  [[nodiscard]] bool sameGroup(ChunkAddr a, ChunkAddr b) const;
  [[nodiscard]] bool erasureCoded(PoolId pool) const;
  Task<Result<ChunkExtents>> extents(ChunkAddr at, uint32_t offset, SessionId session,
                                     Recalled recalled);

  // Blocks of the chunk that are stored; in pools of copies also those that are reserved.
  Task<Result<uint64_t>> storedBlocks(ChunkAddr at, SessionId session, Recalled recalled);

  // Little room is left in the pool: what is written there is stored before write(2) returns, so
  // that it is told when there is none.
  [[nodiscard]] bool nearlyFull(PoolId pool) const;

  // Shared zeros, read-only, at most kPieceSize.
  [[nodiscard]] Buffer zeros(size_t length) const { return zeros_.slice(0, length); }

 private:
  // `until` is one of those below.
  void noteFull(PoolId pool, std::map<PoolId, TimePoint>& until, const char* what);
  // Writes the request's union; called once for each attempt.
  using Fill = std::function<void(schema::OsdRequest::Builder)>;
  // Judges an answer: kCorrupt means that it was damaged on the way.
  using Check = std::function<Result<void>(const InMessage&)>;
  Task<Result<void>> ask(SessionId session, ChunkAddr at, Fill fill, std::vector<Buffer> payload,
                         Check take, Recalled recalled = {});
  Task<Result<InMessage>> attempt(const ClusterMap& map, ChunkAddr at, const Fill& fill,
                                  const std::vector<Buffer>& payload, Duration timeout);
  Env& env_;
  const Options& options_;
  MapCache& maps_;
  OsdLinks& links_;
  Event& stop_;
  std::optional<SessionId> session_;
  MapEpoch barrier_;
  std::map<PoolId, TimePoint> scarceUntil_, noneUntil_;  // little room, no room: an OSD said so
  Buffer zeros_;
};

}  // namespace cairn::client
