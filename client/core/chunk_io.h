// Reads and writes chunks at the primary OSD of their placement group. Every payload carries the
// checksums of its blocks; a damaged payload is sent or requested again.
// With Options::readNear, the primary may refer a read to a nearer member (chunk_io_near.cc).
//
// After a transient failure (no connection, a stale map, an OSD without a lease, a primary that is
// down), the request is sent again with the same bytes. Such a retry is safe for two reasons:
//   - The caller never has two overlapping mutations of one chunk in flight.
//   - An OSD finishes the requests of a client's old connection before it serves the new one.
// A returned error is final: kNoSpace, kIo, kCorrupt (stored bytes do not match their checksum),
// kSessionExpired, kStale (see below), kLeaseLost (see Recalled), kCanceled (unmounting).
//
// Every request carries its session and a map epoch, the *barrier*. An OSD may serve the request
// only if its own map has at least that epoch. The map lists the expired sessions. So the OSD knows
// all sessions that had expired by that epoch, and refuses their late writes (LEASES.md, "Clients
// that are silent").
//
// A request is sent only in the session in which its operation began. Once that session has ended,
// another client may have written the chunk, so the request fails with kSessionExpired. A read must
// then start over under the next session's leases. ChunkIo learns that a session has ended from
// sessionLost(), or from an OSD's refusal. After such a refusal, ChunkIo contacts the MDS before it
// returns the error. From the MDS's reply, the rest of the client learns that the session has
// ended.
//
// Each request first waits for the rate limits (throttle.h). A read or write whose task is
// canceled during that wait fails with kCanceled.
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
#include "client/core/near_copies.h"
#include "client/core/osd_links.h"
#include "client/core/throttle.h"
#include "common/schema/osd.capnp.h"

namespace cairn::client {

struct ChunkAddr {
  ChunkId chunk;
  PoolId pool;
  // True if data was stored in the chunk. If the OSDs lack such a chunk, data has been lost.
  bool written = false;
  // True if a snapshot holds the chunk. Such a chunk must not change, so a writer first replaces it
  // in the file with a copy (File::ownChunk). The flag is valid while the write lease is held.
  bool frozen = false;
  uint64_t permit = 0;  // see OsdRequest.permit
  InodeId file = {};    // the file whose ChunkMap lists the chunk
  bool operator==(const ChunkAddr& o) const { return chunk == o.chunk && pool == o.pool; }
};

// The ranges of a chunk that hold data, as ascending (offset, length). The list is complete from
// the offset passed to ChunkIo::extents() up to `end`. It says nothing about the rest of the chunk.
struct ChunkExtents {
  std::vector<std::pair<uint32_t, uint32_t>> data;
  uint32_t end = 0;
};

// The unit in which data travels and is cached. The size of a chunk is a multiple of it.
inline constexpr uint64_t kPieceSize = kMiB;

class ChunkIo {
 public:
  ChunkIo(Env& env, const Options& options, MapCache& maps, OsdLinks& links, Throttle& throttle,
          Event& stop);
  ChunkIo(const ChunkIo&) = delete;
  ChunkIo& operator=(const ChunkIo&) = delete;

  void mapChanged(const ClusterMap& map) { near_.follow(map); }
  // Sets the session in which requests are sent.
  void sessionOpened(SessionId session);
  void sessionLost() { session_.reset(); }
  [[nodiscard]] MapEpoch barrier() const { return barrier_; }
  // Records MdsReply.barrier. Returns true if the barrier has risen.
  bool raiseBarrier(MapEpoch barrier) {
    if (barrier <= barrier_) return false;
    barrier_ = barrier;
    return true;
  }
  // The open session; 0 between sessions.
  [[nodiscard]] SessionId session() const { return session_.value_or(SessionId{}); }

  // The requests below fail with kStale in three cases:
  //   - The chunk or its pool was removed.
  //   - The chunk is marked `written`, but the OSDs do not have it: its data is lost.
  //   - The chunk's placement group was declared lost during the request. The caller must check
  //     whether the chunk was ever written; only then has data been lost.
  //
  // In each request, `session` is the session that had the inode's lease when the operation began.

  // A callback that returns true if the MDS is recalling the lease under which the read runs.
  // During a recall, a read that meets a transient failure is not retried, and returns kLeaseLost.
  // Retries would only delay the clients that wait for the lease, and those clients may be able to
  // reach the OSD.
  using Recalled = std::function<bool()>;
  // Returns exactly `length` bytes. Requires: the range consists of whole blocks, and `length` is
  // at most kPieceSize. A hole costs no memory.
  // If `file` is given, the read counts in that file's access statistics (its heat).
  Task<Result<Buffer>> read(ChunkAddr at, uint32_t offset, uint32_t length, SessionId session,
                            Recalled recalled, InodeId file = {});
  // Writes at most kMaxIoBytes, at any offset. All parts but the last must end at a block boundary.
  // The buffers must not change until the write completes.
  Task<Result<void>> write(ChunkAddr at, uint32_t offset, std::vector<Buffer> parts,
                           SessionId session);
  Task<Result<void>> zero(ChunkAddr at, uint32_t offset, uint32_t length, SessionId session);
  Task<Result<void>> allocate(ChunkAddr at, uint32_t offset, uint32_t length, SessionId session);
  // Makes `target` share the blocks of `source` at the same offset, without moving data. Requires:
  // both chunks are in the same placement group. Errors: kStale in the three cases above, or if
  // `source` was never written; kNotSupported if the OSD cannot clone.
  Task<Result<void>> clone(ChunkAddr source, ChunkAddr target, uint32_t offset, uint32_t length,
                           SessionId session);
  [[nodiscard]] bool sameGroup(ChunkAddr a, ChunkAddr b) const;
  [[nodiscard]] std::optional<OsdId> primaryOf(ChunkAddr at) const;
  [[nodiscard]] bool erasureCoded(PoolId pool) const;
  // Whether written zeros take their whole space. An erasure code or compression saves it.
  [[nodiscard]] bool storesZeros(PoolId pool) const;
  Task<Result<ChunkExtents>> extents(ChunkAddr at, uint32_t offset, SessionId session,
                                     Recalled recalled);

  // Waits until the chunk's primary answers. Needs no lease, and changes nothing.
  // Errors: kLeaseLost and kIo. The next request meets any other error.
  Task<Result<void>> awaitPrimary(ChunkAddr at, SessionId session, Recalled recalled);

  // Counts the chunk's stored blocks. In replicated pools, reserved blocks count too.
  Task<Result<uint64_t>> storedBlocks(ChunkAddr at, SessionId session, Recalled recalled);

  // Whether the pool is low on space. Writes to such a pool are not buffered: the data is stored
  // before write(2) returns. So if the space runs out, that write(2) fails with ENOSPC.
  [[nodiscard]] bool nearlyFull(PoolId pool) const;

  // Returns `length` zero bytes, at most kPieceSize. The memory is shared and must not be changed.
  [[nodiscard]] Buffer zeros(size_t length) const { return zeros_.slice(0, length); }
  // True if `data` comes from zeros(). read() returns such a buffer for a hole.
  [[nodiscard]] bool isHole(const Buffer& data) const { return data.data() == zeros_.data(); }

 private:
  // `until` is scarceUntil_ or noneUntil_.
  void noteFull(PoolId pool, std::map<PoolId, TimePoint>& until, const char* what);
  // Sets the operation in the request (its Cap'n Proto union); called once for each attempt.
  using Fill = std::function<void(schema::OsdRequest::Builder)>;
  // Validates a reply. Returns kCorrupt if the reply was damaged in transit.
  using Check = std::function<Result<void>(const InMessage&)>;
  Task<Result<void>> ask(SessionId session, ChunkAddr at, Fill fill, std::vector<Buffer> payload,
                         Check take, Recalled recalled = {}, uint32_t readBytes = 0);
  Task<Result<InMessage>> attempt(const ClusterMap& map, ChunkAddr at, const Fill& fill,
                                  const std::vector<Buffer>& payload, Duration timeout);
  // Like attempt(), for a read. The data comes from `near` if possible, otherwise from the primary.
  Task<Result<InMessage>> attemptNear(const ClusterMap& map, ChunkAddr at, const Fill& fill,
                                      const OsdEntry& near, Duration timeout);
  Task<Result<InMessage>> readCopy(const ClusterMap& map, ChunkAddr at, const Fill& fill,
                                   const OsdEntry& member, Duration timeout);
  // A request that lacks only its operation.
  [[nodiscard]] OutMessage requestFor(ChunkAddr at, PgIndex pg, MapEpoch pgEpoch) const;
  Env& env_;
  const Options& options_;
  MapCache& maps_;
  OsdLinks& links_;
  Throttle& throttle_;
  Event& stop_;
  NearCopies near_;
  std::optional<SessionId> session_;
  MapEpoch barrier_;
  // An OSD may report that a pool has little space (scarceUntil_) or no space (noneUntil_). These
  // maps hold the time at which each pool's latest report expires.
  std::map<PoolId, TimePoint> scarceUntil_, noneUntil_;
  Buffer zeros_;
};

}  // namespace cairn::client
