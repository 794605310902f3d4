// The steps that every data request takes, in any kind of pool: the checks of map, lease and fence
// (service.h), the locks, and the common fields of the reply. One reactor thread.
#pragma once

#include <functional>

#include "osd/service/chunk_table.h"
#include "osd/service/group_table.h"
#include "osd/service/mds_link.h"
#include "osd/service/mutation.h"
#include "osd/service/peers.h"
#include "osd/service/probe.h"

namespace cairn::osd {

// The fields common to all requests.
struct Context {
  Target target;
  TimePoint deadline;  // when the sender stops waiting
  SessionId session;   // unset unless the sender is a client
  MapEpoch mapEpoch;   // our map must be at least this new
  bool written;        // true if the sender knows that data was stored in the chunk
  const RpcPeer& sender;
};

// The group in which a request is served. `at` is the group's entry in the cluster map. `group` is
// this OSD's state as the group's primary. `group` is set only for a request that was checked with
// Need::kPrimary.
struct Served {
  Placement at;
  GroupRef group;
};

// The locks on the blocks that a mutation reads or changes, in one or more chunks.
struct Locked {
  std::vector<ChunkTable::Ref> chunks;
  std::vector<RangeLock::Guard> guards;  // declared after `chunks`, so released first
};

class RequestGate {
 public:
  // The references must outlive this object. `dropping` must return true while this OSD is removing
  // its data of the given group. The argument of `dropping` is the id under which the store keeps
  // the group. In an erasure-coded pool, that id also encodes the number of the shard that this OSD
  // holds (inStore() in erasure/shard_ids.h).
  RequestGate(Env& env, Store& store, ChunkTable& chunks, MapState& map, MapSource& source,
              GroupTable& groups, Peers& peers, Probe& probe, std::function<bool(GroupId)> dropping)
      : env_(env),
        store_(store),
        chunks_(chunks),
        map_(map),
        source_(source),
        groups_(groups),
        peers_(peers),
        probe_(probe),
        dropping_(std::move(dropping)) {}

  // Checks that a client key is valid, and that its role allows the request. For a confined key,
  // also checks the request's permits.
  // If our map lacks the key, refreshes the map first. In that case the call also checks that the
  // key may be used from the peer's address, because Service::screen() could not check that.
  // Errors: kAccess; kUnavailable if the refreshed map still lacks the key; and those of
  // Credential::checkRole().
  Task<Result<void>> admitKey(const RpcPeer& peer, schema::OsdRequest::Reader request);

  // Checks map, lease and fence. If `chunk` is given, also checks that it belongs to the group. The
  // call may wait before the checks:
  //   - If our lease has expired and the sender is not a client, asks the MDS once for a new lease.
  //   - If the sender's map is newer, refreshes ours, with at most one MDS call.
  //   - With Need::kPrimary, waits until the group can serve (Group::committable). This wait ends
  //     after one second or at the sender's deadline, whichever comes first.
  Task<Result<Served>> admit(const Context& ctx, Need need, std::optional<ChunkId> chunk);
  // Makes the checks of admit() without waiting. Call it after taking the request's locks, because
  // the map, lease or fence may have changed meanwhile.
  Result<Served> recheck(const Context& ctx, Need need, std::optional<ChunkId> chunk);
  // The last check before a client's change is numbered and sent. Nothing may suspend in between.
  // `served` is from the check that followed the locks.
  Result<Served> allowChange(const Context& ctx, const Served& served);
  // True if the sender's map is newer than ours. Always false after our lease has expired.
  [[nodiscard]] bool isBehind(const Context& ctx) const;
  // Fetches a newer map from the MDS. Returns kUnavailable if our map is still older than the
  // sender's afterwards. Requires: isBehind(). admit() calls this function when necessary.
  Task<Result<void>> catchUp(const Context& ctx);
  Task<Locked> lock(const Mutation& m);
  [[nodiscard]] OutMessage reply(const Target& target) const;
  // Makes every later admit() and recheck() fail.
  void close() { closed_ = true; }

 private:
  // kSessionExpired if the sender is fenced.
  Result<void> checkFence(const Context& ctx);

  Env& env_;
  Store& store_;
  ChunkTable& chunks_;
  MapState& map_;
  MapSource& source_;
  GroupTable& groups_;
  Peers& peers_;
  Probe& probe_;
  const std::function<bool(GroupId)> dropping_;
  bool closed_ = false;
};

inline constexpr size_t kMaxExtents = 1024;  // the most extents in one reply

// Fills `out` with the answer to a read.
void fillRead(OutMessage& out, ReadData data);
// Fills `out` with the answer to an `extents` request, using only the local store.
Result<OutMessage> answerExtents(OutMessage out, Store& store, ChunkId stored, uint32_t offset);

}  // namespace cairn::osd
