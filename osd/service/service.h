// The OSD's request handler: serves osd.capnp to clients, other OSDs, the MDS and tools.
//
// A data request is served only if all of these hold:
//  - This OSD has a lease on the cluster map.
//  - This OSD has the role in the group that the request needs: primary or member.
//  - This OSD and the sender have the same epoch for the group.
// These checks (map_state.h) are repeated once the blocks are locked, because the map or the lease
// may have changed while the request waited for the lock.
//
// All requests of a fenced session are refused, so that a new client can take over the data that
// the session was writing. Once the new client has read or written a block, no late mutation of the
// fenced session can change that block. Three facts ensure this:
//  - The new client's requests carry the epoch of the map that fenced the session
//    (OsdRequest.mapEpoch). They are admitted only when our map has at least that epoch.
//  - Once we have such a map, no mutation of the fenced session *starts* (gets its sequence number
//    from the primary).
//  - A mutation that started earlier holds its block locks until it ends, so the new client's
//    request waits for that mutation.
//
// A read takes a shared lock on its blocks. A mutation takes an exclusive lock, and holds it until
// every replica has the mutation (replicator.h). So a read returns only data that is durable on
// every in-sync replica. A clone counts as a read of its source and a mutation of its target.
//
// Errors:
//  - kUnavailable, kBusyTryLater: the sender should try again.
//  - kStaleEpoch: the sender should fetch the map. The error's text contains our epoch.
//  - kSessionExpired: the sender's session is fenced.
//  - kStale: the chunk was removed.
//  - kCorrupt, kIo: the stored data is damaged or unreadable.
//  - kInvalid: the request makes no sense.
//  - kNoSpace.
//
// One reactor thread.
#pragma once

#include <functional>
#include <span>

#include "common/base/env.h"
#include "common/wire/rpc.h"
#include "osd/service/chunk_table.h"
#include "osd/service/erasure/erasure_pool.h"
#include "osd/service/group_table.h"
#include "osd/service/healer.h"
#include "osd/service/map_state.h"
#include "osd/service/mds_link.h"
#include "osd/service/peering.h"
#include "osd/service/peers.h"
#include "osd/service/probe.h"
#include "osd/service/recent_reads.h"
#include "osd/service/recovery.h"
#include "osd/service/replicated/replicated_pool.h"
#include "osd/service/replicator.h"
#include "osd/service/scrubber.h"
#include "osd/store.h"

namespace cairn::osd {

struct ServiceOptions {
  // A member that takes longer than this to reply is excluded from the group.
  Duration memberTimeout = 5s;
  ScrubOptions scrub;
  uint64_t incarnation = 0;  // identifies this run of the daemon
  // Limits on the requests in flight, and on their bytes, for all clients together. Replication
  // requests from other OSDs do not count here, so that clients cannot starve replication. Those
  // requests have a separate limit for each connection.
  size_t maxOps = 4096;
  size_t maxBytes = 256 * kMiB;
  ThrottleOptions throttle = {};
};

class Service final : public RpcHandler {
 public:
  // The references must outlive this object. `onStoreError` is called when the store has become
  // unable to accept changes or to serve reads.
  Service(Env& env, ServiceOptions options, Store& store, MapState& map, MapSource& source,
          std::function<void(const Error&)> onStoreError);
  ~Service() override;

  // Starts the background work, such as preparing groups for serving (peering.h) and recovering
  // members. That work runs until close().
  void start();
  // Refuses new requests, waits briefly for running ones, then cancels their replication. Close the
  // RpcServer afterwards.
  Task<void> close();
  void setScrubOptions(ScrubOptions options) { scrubber_.setOptions(options); }
  void setThrottleOptions(ThrottleOptions options) { throttle_.setOptions(options); }

  Identity identity() override;
  Result<void> screen(const RpcPeer& peer, ScreenMemo& memo) override;
  Task<Result<void>> onHello(const Identity& peer) override;
  Task<Result<OutMessage>> handle(const InMessage& request, RpcPeer& peer) override;

  [[nodiscard]] const ChunkTable& chunks() const { return chunks_; }
  [[nodiscard]] const GroupTable& groups() const { return groups_; }
  [[nodiscard]] const Throttle& throttle() const { return throttle_; }
  [[nodiscard]] PeerRoutes& routes() { return peers_.routes(); }
  [[nodiscard]] RecoveryProgress recovery();
  [[nodiscard]] ScrubProgress scrub();
  // Statistics of client requests.
  [[nodiscard]] Activity activity() const;

 private:
  struct Admission;
  struct Gauge {
    std::string name, help;
    std::function<double()> sample;
  };
  std::vector<Gauge> gauges();

  Task<Result<OutMessage>> dispatch(const InMessage& request, RpcPeer& peer);

  // ---- Requests from clients to the primary (service_client.cc) ----
  [[nodiscard]] PoolKind& kindOf(const Context& ctx) const;
  Task<Result<OutMessage>> read(Context ctx, ChunkId chunk, uint32_t offset, uint32_t length);
  Task<Result<OutMessage>> write(Context ctx, ChunkId chunk, uint32_t offset, uint32_t length,
                                 Buffer payload, Bytes crcs);
  Task<Result<OutMessage>> zero(Context ctx, ChunkId chunk, uint32_t offset, uint32_t length);
  Task<Result<OutMessage>> allocate(Context ctx, ChunkId chunk, uint32_t offset, uint32_t length);
  Task<Result<OutMessage>> clone(Context ctx, Mutation what, bool sourceWritten);
  Task<Result<OutMessage>> extents(Context ctx, ChunkId chunk, uint32_t offset);
  // Sent by the MDS, not by a client.
  Task<Result<OutMessage>> remove(Context ctx, std::vector<ChunkId> chunks);

  // ---- Requests from the primary to another member (service_member.cc) ----
  Task<Result<OutMessage>> replicate(Context ctx, schema::Replicate::Reader request, Buffer payload,
                                     Identity sender);
  Task<Result<OutMessage>> changes(Context ctx, schema::Changes::Reader request, Identity sender);
  Task<Result<OutMessage>> digest(Context ctx, ChunkId chunk, uint32_t offset, uint32_t length,
                                  Identity sender);
  Task<Result<OutMessage>> fetch(Context ctx, schema::Read::Reader request, Identity sender);
  Task<Result<OutMessage>> places(Context ctx, schema::Places::Reader request, Identity sender);
  Task<Result<OutMessage>> stagedOps(Context ctx, ChunkId chunk, Identity sender);
  Task<Result<OutMessage>> shardExtents(Context ctx, ChunkId chunk, uint32_t offset,
                                        Identity sender);
  // A range of a chunk's blocks under a shared lock.
  struct MemberRange {
    ChunkTable::Ref chunk;
    RangeLock::Guard guard;
    ChunkId stored;  // the chunk's id in the store
  };
  // The sender must be the group's primary or, if `admins` is true, an administrator.
  Task<Result<MemberRange>> lockForRead(const Context& ctx, ChunkId chunk, uint32_t offset,
                                        uint32_t length, Identity sender, bool admins);
  // kStaleEpoch if the sender is not the group's primary, or if the sender is this OSD.
  Result<void> checkPrimary(const Placement& at, const Identity& sender) const;

  // ---- Reads from a member near the client (service_near.cc) ----
  // At the primary: replies with a referral if possible, and otherwise acts like read().
  Task<Result<OutMessage>> refer(Context ctx, schema::Read::Reader what);
  // At the member. The data may be uncommitted, so the client compares it with the referral.
  Task<Result<OutMessage>> readCopy(Context ctx, schema::Read::Reader what);
  // Admits a read, and takes a shared lock on its blocks. Errors: kInvalid if the pool is
  // erasure-coded, or if `holder` is not an in-sync member of the group.
  Task<Result<MemberRange>> lockCopy(const Context& ctx, schema::Read::Reader what, Need need,
                                     OsdId holder);

  // ---- Requests between the primary and an OSD that need not be a member (salvager.h) ----
  Result<OutMessage> offer(const Context& ctx, uint8_t shard, Identity sender);
  Task<Result<OutMessage>> salvage(Context ctx, schema::Salvage::Reader request, Identity sender);

  // ---- Requests from any sender ----
  Task<Result<OutMessage>> stat(Context ctx, schema::Stat::Reader of);
  Result<OutMessage> list(schema::Inventory::Reader what);
  Result<OutMessage> damaged(schema::Inventory::Reader what);
  // Lists the group's chunks that have unreadable blocks on this OSD. The group's primary asks for
  // this list.
  Result<OutMessage> suspects(const Context& ctx, schema::Inventory::Reader what);
  Result<OutMessage> point(schema::Point::Reader what);
  Result<OutMessage> ping();
  Result<OutMessage> awaited(const Context& ctx);

  Task<Result<OutMessage>> fromStore(Task<Result<OutMessage>> task);
  Result<Admission> take(SessionId session, size_t bytes, bool background = false);
  PoolParts poolParts();
  void mapChanged();

  Env& env_;
  const ServiceOptions options_;
  Store& store_;
  MapState& map_;
  const std::function<void(const Error&)> onStoreError_;
  Probe probe_;
  ChunkTable chunks_;
  GroupTable groups_;
  Peers peers_;
  RequestGate gate_;
  Throttle throttle_;
  RecentReads recentReads_;
  MemberCalls members_;
  Membership membership_;
  DamageList damage_;
  ShardReader shards_;
  Salvager salvager_;
  Healer healer_;
  Equalizer equalizer_;
  Replicator replicator_;
  StagedSlots slots_;
  SlotSweeper sweeper_;
  ReplicatedPool replicated_;
  ErasurePool erasure_;
  Sharer sharer_;
  Peering peering_;
  Recovery recovery_;
  Scrubber scrubber_;
  bool closed_ = false;
  struct InFlight {
    size_t ops = 0, bytes = 0;
  };
  InFlight inFlight_;  // the requests of all clients
  std::map<SessionId, InFlight> ofSession_;
  size_t running_ = 0;  // requests in flight, from any sender
  Event quiet_;         // set when the last request ends after close()
  Event named_;         // set once this OSD knows its id
  TaskScope scope_;
};

}  // namespace cairn::osd
