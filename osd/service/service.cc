#include "osd/service/service.h"

#include <algorithm>

#include "common/cluster/key_terms.h"
#include "osd/service/erasure/shard_ids.h"
#include "osd/service/request_checks.h"

namespace cairn::osd {

namespace {

constexpr Duration kDrain = 1s;

}  // namespace

// Counts a client's request in the limits while it lives.
// Counts a request, in the total and for its session, for as long as this object exists.
struct Service::Admission {
  Admission(Service& s, SessionId id, size_t b) : service(&s), session(id), bytes(b) {
    for (InFlight* count : {&s.inFlight_, &s.ofSession_[session]}) {
      ++count->ops;
      count->bytes += bytes;
    }
  }
  Admission(Admission&& o) noexcept
      : service(std::exchange(o.service, nullptr)), session(o.session), bytes(o.bytes) {}
  Admission& operator=(Admission&&) = delete;
  ~Admission() {
    if (service == nullptr) return;
    const auto own = service->ofSession_.find(session);
    for (InFlight* count : {&service->inFlight_, &own->second}) {
      --count->ops;
      count->bytes -= bytes;
    }
    if (own->second.ops == 0) service->ofSession_.erase(own);
  }
  Service* service;
  SessionId session;
  size_t bytes;
};

Service::Service(Env& env, ServiceOptions options, Store& store, MapState& map, MapSource& source,
                 std::function<void(const Error&)> onStoreError)
    : env_(env),
      options_(options),
      store_(store),
      map_(map),
      onStoreError_(std::move(onStoreError)),
      probe_(env.metrics),
      chunks_(env.reactor),
      groups_(env.reactor, map,
              [this](GroupRef group) { scope_.spawn(peering_.activate(std::move(group))); }),
      peers_(env, map, store.cluster()),
      gate_(env, store, chunks_, map, source, groups_, peers_, probe_,
            [this](GroupId stored) { return recovery_.dropping(stored); }),
      throttle_(env.reactor, [this] { return closed_ || groups_.writesAwaitRecovery(); }),
      members_(env, options.memberTimeout, groups_, peers_, probe_),
      membership_(env, map, groups_, source),
      damage_(env, store, chunks_, map, groups_, members_, throttle_),
      shards_(env, store, map, groups_, members_),
      salvager_(env, store, chunks_, map, groups_, members_, shards_, damage_,
                [this](GroupId stored) { return recovery_.dropping(stored); }),
      healer_(env, store, groups_, members_, salvager_, probe_, onStoreError_,
              [this](GroupId group, ChunkId chunk, BlockRange blocks) {
                damage_.suspect(group, chunk, blocks);
              }),
      equalizer_(env, store, chunks_, map, members_, healer_),
      replicator_(env, store, map, groups_, source, members_, membership_, equalizer_,
                  onStoreError_),
      sweeper_(env, groups_, members_, replicator_, slots_),
      replicated_(poolParts(), healer_),
      erasure_(poolParts(), shards_, slots_, sweeper_, onStoreError_),
      sharer_(env, store, chunks_, map, groups_, members_, equalizer_, shards_, throttle_),
      peering_(env, store, map, groups_, source, members_, membership_, replicator_, onStoreError_),
      recovery_(env, store, chunks_, map, groups_, members_, peers_, membership_, replicator_,
                sharer_, salvager_, slots_, sweeper_, onStoreError_),
      scrubber_(env, options.scrub, store, map, groups_, members_, damage_),
      quiet_(env.reactor),
      named_(env.reactor),
      scope_(env.reactor) {
  throttle_.setOptions(options.throttle);
  groups_.setKinds(replicated_, erasure_);
  for (auto& [name, help, sample] : gauges()) env_.metrics.gauge(name, help, std::move(sample));
}

PoolParts Service::poolParts() {
  return {env_,        store_,     chunks_,     map_,      groups_, gate_,     members_,
          membership_, equalizer_, replicator_, throttle_, damage_, salvager_, probe_};
}

Service::~Service() {
  // The registry may be read after the service is destroyed.
  for (auto& [name, help, sample] : gauges()) env_.metrics.gauge(name, help, [] { return 0.0; });
}

std::vector<Service::Gauge> Service::gauges() {
  const auto compressed = [this] {
    CompressedSize sum;
    for (const auto& [pool, size] : store_.compressed()) sum += size;
    return sum;
  };
  return {
      {"osd_bytes_capacity", "Capacity of the store for data.",
       [this] { return static_cast<double>(store_.space().totalBytes); }},
      {"osd_bytes_used", "Data in the store.",
       [this] { return static_cast<double>(store_.space().usedBytes); }},
      {"osd_compressed_original_bytes", "Size of the compressed data before compression.",
       [=] { return static_cast<double>(compressed().originalBytes); }},
      {"osd_compressed_stored_bytes", "Size of the compressed data on disk.",
       [=] { return static_cast<double>(compressed().storedBytes); }},
      {"osd_bad_blocks",
       "Blocks that the disk did not return as they were written, since the store was created.",
       [this] { return static_cast<double>(store_.damage().badBlocks); }},
      {"osd_chunks", "Chunks in the store.",
       [this] { return static_cast<double>(store_.space().chunks); }},
      {"osd_map_epoch", "Epoch of the cluster map in use.",
       [this] { return static_cast<double>(map_.epoch().value); }},
      {"osd_lease_seconds",
       "Time left of the lease on the cluster map; at 0 the OSD serves no requests.",
       [this] { return std::chrono::duration<double>(map_.leaseLeft()).count(); }},
      {"osd_ops_in_flight", "Client requests being served.",
       [this] { return static_cast<double>(inFlight_.ops); }},
      {"osd_bytes_in_flight", "Data of client requests being served.",
       [this] { return static_cast<double>(inFlight_.bytes); }},
      {"osd_groups_led", "Placement groups for which this OSD is the primary.",
       [this] { return static_cast<double>(groups_.all().size()); }},
      {"osd_groups_active", "Active placement groups for which this OSD is the primary.",
       [this] {
         return static_cast<double>(
             std::ranges::count_if(groups_.all(), [](auto& g) { return g.second->active; }));
       }},
      {"osd_recovery_chunks", "Chunks that joining members may still lack.",
       [this] { return static_cast<double>(recovery_.progress().chunksLeft); }},
      {"osd_scrub_groups_left", "Groups whose scrub is due.",
       [this] { return static_cast<double>(scrubber_.progress().groupsLeft); }},
      {"osd_scrub_unrepairable", "Chunks with blocks of which no member has a good copy.",
       [this] { return static_cast<double>(damage_.lost().size()); }},
      {"osd_peers_away", "Other OSDs that do not answer.",
       [this] { return static_cast<double>(peers_.suspects().size()); }},
      {"osd_peer_network_down", "1 if traffic to some OSD cannot use osd.peer_network.",
       [this] { return routes().problem().empty() ? 0.0 : 1.0; }},
  };
}

ScrubProgress Service::scrub() {
  ScrubProgress progress = scrubber_.progress();
  progress.kept = recovery_.kept();
  return progress;
}

Activity Service::activity() const {
  Activity a = Activity::mine(env_);
  for (const OpMetrics* op : {&probe_.read, &probe_.write, &probe_.zero, &probe_.clone}) {
    a.ops += op->latency.count();
    a.opsUs += static_cast<uint64_t>(op->latency.sumSeconds() * 1e6);
  }
  a.readBytes = probe_.bytesRead;
  a.writtenBytes = probe_.bytesWritten;
  a.stored = store_.stored();
  a.compressed = store_.compressed();
  return a;
}

RecoveryProgress Service::recovery() {
  RecoveryProgress progress = recovery_.progress();
  progress.bytesDone = equalizer_.recoveredBytes();
  progress.slowedTo = throttle_.slowedTo();
  return progress;
}

void Service::start() {
  map_.onChange([this] { mapChanged(); });
  scope_.spawn(membership_.run());
  scope_.spawn(recovery_.run());
  scope_.spawn(scrubber_.run());
  scope_.spawn(damage_.run(
      [this](GroupRef group, ChunkId chunk) { return scrubber_.look(std::move(group), chunk); }));
  mapChanged();
}

void Service::mapChanged() {
  if (closed_) return;
  if (map_.self()) named_.set();
  peers_.follow();
  groups_.follow();
  recovery_.wake();
}

Task<void> Service::close() {
  closed_ = true;
  gate_.close();
  named_.set();
  map_.onChange({});
  groups_.close();
  membership_.stop();
  recovery_.stop();
  scrubber_.stop();
  damage_.stop();
  if (running_ != 0) co_await quiet_.waitFor(kDrain);
  co_await peers_.close();
  co_await erasure_.close();  // before the sweeper: its last changes leave slots
  co_await sweeper_.close();
  co_await scope_.join();
}

Identity Service::identity() {
  return {schema::Hello::Role::OSD, store_.cluster(), map_.self().value};
}

// If our map lacks the key, RequestGate::admitKey() fetches the key and checks the address.
Result<void> Service::screen(const RpcPeer& peer, ScreenMemo& memo) {
  const ClientKey* key = map_.map() ? map_.map()->keys.find(peer.identity().key.id) : nullptr;
  if (key == nullptr) return {};
  auto allowed =
      isExpired(*key) ? map_.map()->keys.checkValid(key->id) : checkKeyAddress(*key, peer, memo);
  // Without a lease we may have missed a change of the terms, so the client must try again.
  if (!allowed && !map_.leased()) allowed.error().code = Errc::kUnavailable;
  return allowed;
}

// Peers may learn of a new OSD from the MDS before the OSD learns its own id.
Task<Result<void>> Service::onHello(const Identity& peer) {
  // The MDS tests our address before it assigns an id.
  if (peer.role != schema::Hello::Role::MDS) co_await named_.wait();
  // Our map may lack a new key. Each request checks the key again.
  if (map_.map() && map_.map()->keys.all.contains(peer.key.id))
    co_return map_.map()->keys.checkValid(peer.key.id);
  co_return Result<void>{};
}

Result<Service::Admission> Service::take(SessionId session, size_t bytes, bool background) {
  // Sessions with many requests must not lock out those with few.
  constexpr size_t kLightShare = 256;
  const auto own = ofSession_.find(session);
  const bool light =
      own == ofSession_.end() || (own->second.ops < options_.maxOps / kLightShare &&
                                  own->second.bytes < options_.maxBytes / kLightShare);
  const size_t factor = light ? 2 : 1;
  if (inFlight_.ops >= factor * options_.maxOps ||
      (inFlight_.bytes != 0 && inFlight_.bytes + bytes > factor * options_.maxBytes)) {
    ++probe_.refusedBusy;
    return fail(Errc::kBusyTryLater, "osd." + std::to_string(map_.self().value) +
                                         ": too many requests at once; try again");
  }
  if (!background) throttle_.noteClient();
  return Admission(*this, session, bytes);
}

Task<Result<OutMessage>> Service::handle(const InMessage& request, RpcPeer& peer) {
  if (closed_) co_return fail(Errc::kUnavailable, "the OSD is stopping; try again");
  struct Running {  // also when a malformed message throws
    Service& service;
    explicit Running(Service& s) : service(s) { ++service.running_; }
    Running(const Running&) = delete;
    Running& operator=(const Running&) = delete;
    ~Running() {
      if (--service.running_ == 0 && service.closed_) service.quiet_.set();
    }
  } running(*this);
  auto reply = co_await dispatch(request, peer);
  // The sender would not repeat a request that ended with kCanceled.
  if (!reply && closed_ && reply.error().code == Errc::kCanceled)
    reply.error().code = Errc::kUnavailable;
  co_return reply;
}

namespace {

// Counts the operation and passes its result on.
Task<Result<OutMessage>> timed(OpMetrics& op, Clock& clock, Task<Result<OutMessage>> task) {
  OpTimer timer(op, clock);
  auto result = co_await std::move(task);
  timer.done(result);
  co_return result;
}

}  // namespace

// Passes kCorrupt on, because damaged data is read elsewhere. kIo and kNoSpace mean that the store
// is unreadable, except perhaps for its cache, so other OSDs must take over our groups.
// Requires: `task` does not pass on these two codes from another OSD.
Task<Result<OutMessage>> Service::fromStore(Task<Result<OutMessage>> task) {
  auto result = co_await std::move(task);
  if (result || (result.error().code != Errc::kIo && result.error().code != Errc::kNoSpace))
    co_return result;
  onStoreError_(result.error());
  co_return fail(Errc::kUnavailable, "osd." + std::to_string(map_.self().value) +
                                         ": its store failed: " + result.error().message);
}

Task<Result<OutMessage>> Service::dispatch(const InMessage& request, RpcPeer& peer) {
  Clock& clock = env_.reactor.clock();
  auto body = request.body<schema::OsdRequest>();
  const uint32_t limitMs = request.header().getDeadlineMs();
  const Context ctx{
      {PoolId{body.getPool()}, PgIndex{body.getPg()}, MapEpoch{body.getPgEpoch()}},
      limitMs == 0 ? TimePoint::max() : clock.now() + std::chrono::milliseconds(limitMs),
      SessionId{body.getSession()},
      MapEpoch{body.getMapEpoch()},
      body.getWritten(),
      peer};
  if (peer.identity().key.id) CO_TRY(co_await gate_.admitKey(peer, body));
  // The pool's kind decides how data is stored, so a new pool must be known before it is chosen.
  if (gate_.isBehind(ctx) && groups_.pool({ctx.target.pool, ctx.target.pg}) == nullptr)
    CO_TRY(co_await gate_.catchUp(ctx));
  const bool background = body.getBackground();
  switch (body.which()) {
    case schema::OsdRequest::READ: {
      auto r = body.getRead();
      auto admission = take(ctx.session, std::min<size_t>(r.getLength(), kMaxIoBytes), background);
      CO_TRY(admission);
      recentReads_.note(ChunkId{r.getChunk()}, InodeId{r.getIno()}, clock.now());
      if (r.getNear() != 0)
        co_return co_await timed(background ? probe_.move : probe_.refer, clock,
                                 fromStore(refer(ctx, r)));
      if (r.getNearFailed()) ++probe_.nearFallbacks;
      if (r.getNearDamaged()) damage_.askAgain({ctx.target.pool, ctx.target.pg});
      co_return co_await timed(
          background ? probe_.move : probe_.read, clock,
          fromStore(read(ctx, ChunkId{r.getChunk()}, r.getOffset(), r.getLength())));
    }
    case schema::OsdRequest::READ_COPY: {
      auto r = body.getReadCopy();
      auto admission = take(ctx.session, std::min<size_t>(r.getLength(), kMaxIoBytes));
      CO_TRY(admission);
      co_return co_await timed(probe_.read, clock, fromStore(readCopy(ctx, r)));
    }
    case schema::OsdRequest::WRITE: {
      auto w = body.getWrite();
      auto admission = take(ctx.session, request.payload().size(), background);
      CO_TRY(admission);
      co_return co_await timed(background ? probe_.move : probe_.write, clock,
                               write(ctx, ChunkId{w.getChunk()}, w.getOffset(), w.getLength(),
                                     request.payload(), asBytes(w.getCrcs())));
    }
    case schema::OsdRequest::ZERO: {
      auto z = body.getZero();
      auto admission = take(ctx.session, 0);
      CO_TRY(admission);
      co_return co_await timed(probe_.zero, clock,
                               zero(ctx, ChunkId{z.getChunk()}, z.getOffset(), z.getLength()));
    }
    case schema::OsdRequest::ALLOCATE: {
      auto z = body.getAllocate();
      auto admission = take(ctx.session, 0);
      CO_TRY(admission);
      co_return co_await timed(probe_.allocate, clock,
                               allocate(ctx, ChunkId{z.getChunk()}, z.getOffset(), z.getLength()));
    }
    case schema::OsdRequest::CLONE: {
      auto admission = take(ctx.session, 0, background);
      CO_TRY(admission);
      auto c = body.getClone();
      CO_TRY(checkClone(c));
      co_return co_await timed(background ? probe_.move : probe_.clone, clock,
                               clone(ctx, cloneOf(c), c.getSourceWritten()));
    }
    case schema::OsdRequest::EXTENTS: {
      auto e = body.getExtents();
      auto admission = take(ctx.session, 0, background);
      CO_TRY(admission);
      if (peer.identity().role == schema::Hello::Role::OSD)
        co_return co_await timed(
            probe_.extents, clock,
            fromStore(shardExtents(ctx, ChunkId{e.getChunk()}, e.getOffset(), peer.identity())));
      co_return co_await timed(probe_.extents, clock,
                               fromStore(extents(ctx, ChunkId{e.getChunk()}, e.getOffset())));
    }
    case schema::OsdRequest::STAT:
      co_return co_await timed(probe_.stat, clock, stat(ctx, body.getStat()));
    case schema::OsdRequest::REPLICATE:
      co_return co_await timed(
          probe_.replicate, clock,
          replicate(ctx, body.getReplicate(), request.payload(), peer.identity()));
    case schema::OsdRequest::REMOVE: {
      if (peer.identity().role != schema::Hello::Role::MDS)
        co_return fail(Errc::kPermission, "only the MDS may remove chunks");
      auto chunks = chunksOf(body.getRemove());
      CO_TRY(chunks);
      co_return co_await timed(probe_.remove, clock, remove(ctx, std::move(*chunks)));
    }
    case schema::OsdRequest::CHANGES:
      co_return co_await timed(probe_.changes, clock,
                               changes(ctx, body.getChanges(), peer.identity()));
    case schema::OsdRequest::DIGEST: {
      auto d = body.getDigest();
      co_return co_await timed(probe_.digest, clock,
                               fromStore(digest(ctx, ChunkId{d.getChunk()}, d.getOffset(),
                                                d.getLength(), peer.identity())));
    }
    case schema::OsdRequest::FETCH:
      co_return co_await timed(probe_.fetch, clock,
                               fromStore(fetch(ctx, body.getFetch(), peer.identity())));
    case schema::OsdRequest::STAGED:
      co_return co_await timed(
          probe_.staged, clock,
          stagedOps(ctx, ChunkId{body.getStaged().getChunk()}, peer.identity()));
    case schema::OsdRequest::LIST: {
      OpTimer timer(probe_.list, clock);
      auto result = list(body.getList());
      timer.done(result);
      co_return result;
    }
    case schema::OsdRequest::DAMAGED:
      if (peer.identity().role == schema::Hello::Role::OSD)
        co_return suspects(ctx, body.getDamaged());
      co_return damaged(body.getDamaged());
    case schema::OsdRequest::SCRUB: {
      if (peer.identity().role != schema::Hello::Role::ADMIN)
        co_return fail(Errc::kPermission, "only administrators may request a scrub");
      CO_TRY(co_await scrubber_.request(body.getScrub().getDeep()));
      OutMessage out;
      out.body<schema::OsdReply>().setNone();
      co_return out;
    }
    case schema::OsdRequest::SEALS: {
      auto seals = store_.note(kSealsNote);
      CO_TRY(seals);
      OutMessage out;
      out.body<schema::OsdReply>().setSeals(kj::arrayPtr(seals->data(), seals->size()).asBytes());
      co_return out;
    }
    case schema::OsdRequest::PLACES:
      co_return co_await timed(probe_.places, clock,
                               fromStore(places(ctx, body.getPlaces(), peer.identity())));
    case schema::OsdRequest::OFFER:
      co_return offer(ctx, body.getOffer(), peer.identity());
    case schema::OsdRequest::SALVAGE:
      co_return co_await timed(probe_.fetch, clock,
                               fromStore(salvage(ctx, body.getSalvage(), peer.identity())));
    case schema::OsdRequest::POINT:
      co_return point(body.getPoint());
    case schema::OsdRequest::AWAITED:
      co_return awaited(ctx);
    case schema::OsdRequest::RECENT_READS: {
      OutMessage out;
      recentReads_.write(clock.now(), body.getRecentReads(), out.body<schema::OsdReply>());
      co_return out;
    }
    case schema::OsdRequest::INCARNATION: {
      OutMessage out;
      out.body<schema::OsdReply>().setIncarnation(options_.incarnation);
      co_return out;
    }
    case schema::OsdRequest::PING: {
      OpTimer timer(probe_.ping, clock);
      auto result = ping();
      timer.done(result);
      co_return result;
    }
  }
  co_return fail(Errc::kNotSupported, "an operation that this release does not know");
}

}  // namespace cairn::osd
