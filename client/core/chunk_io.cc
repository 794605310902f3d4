#include "client/core/chunk_io.h"

#include "client/core/decode.h"
#include "common/cluster/cloud_patience.h"
#include "common/crc/crc32c.h"
#include "common/logging/log.h"

namespace cairn::client {

namespace {
// Starts again while data moves on a slow link (RpcClient::Options::waitsForSlowLink).
constexpr Duration kOsdAttemptTimeout = 10s;
// Repeated damage is not a random transmission error.
constexpr int kMaxDamaged = 5;

// How long an OSD's "nearly full" is remembered. By then the MDS knows it too.
constexpr Duration kFullFor = 10s;

// Deleted files give their space back within a second or two. A writer that finds none waits for
// that, but not for long: others may want the lease.
constexpr Duration kFreeingPatience = 5s;
constexpr Duration kFreeingPause = 20ms;

Result<void> anyAnswer(const InMessage&) {
  return {};
}

Duration attemptTimeout(const ClusterMap& map, ChunkAddr at) {
  const Pool* pool = map.pool(at.pool);
  return kOsdAttemptTimeout + (pool != nullptr ? patienceFor(pool->deviceClass) : 0s);
}

// The epoch at which the chunk's group was restarted without its data.
MapEpoch emptied(const ClusterMap& map, ChunkAddr at) {
  const Pool* pool = map.pool(at.pool);
  if (pool == nullptr) return {};
  auto group = map.group(at.pool, pool->pgOf(at.chunk));
  return group ? (*group)->emptied : MapEpoch{};
}
}  // namespace

ChunkIo::ChunkIo(Env& env, const Options& options, MapCache& maps, OsdLinks& links,
                 Throttle& throttle, Event& stop)
    : env_(env),
      options_(options),
      maps_(maps),
      links_(links),
      throttle_(throttle),
      stop_(stop),
      near_(env, options.readNear),
      zeros_(env.buffers.zeroed(kPieceSize)) {}

void ChunkIo::sessionOpened(SessionId session) {
  session_ = session;
  maps_.news().fire();  // wakes requests that wait for a session
}

bool ChunkIo::nearlyFull(PoolId pool) const {
  const auto said = [&](const std::map<PoolId, TimePoint>& until) {
    auto it = until.find(pool);
    return it != until.end() && env_.reactor.now() < it->second;
  };
  return maps_.nearlyFull(pool) || said(scarceUntil_) || said(noneUntil_);
}

void ChunkIo::noteFull(PoolId pool, std::map<PoolId, TimePoint>& until, const char* what) {
  const TimePoint now = env_.reactor.now();
  if (now >= until[pool]) env_.log.warning(what, {{"pool", pool.value}});
  until[pool] = now + kFullFor;
}

OutMessage ChunkIo::requestFor(ChunkAddr at, PgIndex pg, MapEpoch pgEpoch) const {
  OutMessage message;
  auto request = message.body<schema::OsdRequest>();
  request.setPool(at.pool.value);
  request.setPg(pg.value);
  request.setPgEpoch(pgEpoch.value);
  request.setSession(session().value);
  request.setMapEpoch(barrier_.value);
  request.setWritten(at.written);
  request.setPermit(at.permit);
  return message;
}

Task<Result<InMessage>> ChunkIo::attempt(const ClusterMap& map, ChunkAddr at, const Fill& fill,
                                         const std::vector<Buffer>& payload, Duration timeout) {
  const Pool* pool = map.pool(at.pool);
  if (pool == nullptr)
    co_return fail(Errc::kUnavailable, "pool " + std::to_string(at.pool.value) +
                                           " is not in the map of epoch " +
                                           std::to_string(map.epoch.value));
  PgIndex pg = pool->pgOf(at.chunk);
  auto group = map.group(at.pool, pg);
  if (!group) co_return fail(Errc::kUnavailable, group.error().message);
  const OsdEntry* primary = (*group)->osds.empty() ? nullptr : map.osd((*group)->osds.front());
  if (primary == nullptr || !primary->up)
    co_return fail(Errc::kUnavailable, "no primary is up for placement group " +
                                           std::to_string(pg.value) + " of pool " + pool->name);
  auto link = links_.to(*primary);
  CO_TRY(link);
  OutMessage message = requestFor(at, pg, (*group)->epoch);
  fill(message.body<schema::OsdRequest>());
  for (const Buffer& part : payload) message.addPayload(part);
  auto reply = co_await (*link)->call(std::move(message), timeout);
  links_.note(*primary, reply);
  // Late requests die with their connection, see common/wire/PROTOCOL.md.
  if (!reply && reply.error().code == Errc::kTimeout) (*link)->disconnect();
  co_return reply;
}

Task<Result<void>> ChunkIo::ask(SessionId session, ChunkAddr at, Fill fill,
                                std::vector<Buffer> payload, Check take, Recalled recalled,
                                uint32_t readBytes) {
  const MapEpoch began = maps_.map()->epoch;
  if (throttle_.active() && session_ == session) {
    uint64_t writeBytes = 0;
    for (const Buffer& part : payload) writeBytes += part.size();
    CO_TRY(co_await throttle_.pass(at.file, readBytes, writeBytes));
  }
  Retry retry(env_, stop_, options_.requestTimeout, "osd");
  int damaged = 0;
  std::optional<TimePoint> fullSince;
  bool nothingFreed = false;  // at the last attempt, the MDS had no space left to free
  while (!stop_.isSet()) {
    if (session_ != session)
      co_return fail(Errc::kSessionExpired, "session " + std::to_string(session.value) +
                                                " has ended: unsent data is lost");
    std::shared_ptr<const ClusterMap> map = maps_.map();
    // A reader of a snapshot is not told when a chunk moves to another pool.
    if (at.pool < map->poolsEnd && map->pool(at.pool) == nullptr)
      co_return fail(Errc::kStale, "the chunk's pool was removed");
    if (emptied(*map, at) > began)
      co_return fail(Errc::kStale, "the data of the chunk's placement group was declared lost");
    const Duration timeout = retry.limit(attemptTimeout(*map, at));
    const OsdEntry* near =
        readBytes != 0 && damaged == 0 ? near_.choose(*map, at.pool, at.chunk) : nullptr;
    auto call = near != nullptr ? attemptNear(*map, at, fill, *near, timeout)
                                : attempt(*map, at, fill, payload, timeout);
    auto reply = co_await std::move(call);
    Error why;
    if (reply) {
      auto taken = decode(*reply, [&](const InMessage& answer) {
        if (answer.body<schema::OsdReply>().getNearlyFull())
          noteFull(at.pool, scarceUntil_, "a pool is nearly full: writes are not buffered");
        return take(answer);
      });
      if (taken) co_return taken;
      why = taken.error();
    } else {
      why = reply.error();
      // For a read, kCorrupt means that stored bytes are damaged. For a write, it may mean that the
      // payload was damaged in transit.
      if (why.code == Errc::kCorrupt && payload.empty()) co_return fail(std::move(why));
    }
    if (why.code == Errc::kCorrupt || why.code == Errc::kBadMessage) {
      if (++damaged >= kMaxDamaged) co_return fail(std::move(why));
    } else if (why.code == Errc::kStaleEpoch) {
      CO_TRY(co_await maps_.refresh());
      if (maps_.map() != map) continue;
    } else if (why.code == Errc::kSessionExpired) {
      // When the MDS has answered, the next session is open.
      CO_TRY(co_await maps_.refresh());
      co_return fail(std::move(why));
    } else if (why.retryable() || why.code == Errc::kCanceled) {
      // The group may have a new primary. The MDS's reply also reveals an expired session.
      maps_.poke();
      if (maps_.map() != map) continue;
    } else {
      // Full disks and removed chunks are routine; other errors are unexpected.
      if (why.code == Errc::kNoSpace && !nothingFreed) {
        const TimePoint now = env_.reactor.now();
        if (!fullSince) fullSince = now;
        if (now - *fullSince < kFreeingPatience) {
          CO_TRY(co_await maps_.refresh());
          // The last space may have been freed since the OSD replied, so try once more.
          nothingFreed = !maps_.freeing();
          if (nothingFreed || !co_await stop_.waitFor(kFreeingPause)) continue;
        }
      }
      if (why.code == Errc::kNoSpace)
        noteFull(at.pool, noneUntil_, "a pool is full");
      else if (why.code != Errc::kStale)
        env_.log.warning("an OSD refused a request",
                         {{"chunk", at.chunk.value}, {"reason", why.text()}});
      co_return fail(std::move(why));
    }
    if (recalled && recalled()) co_return fail(Errc::kLeaseLost, why.text());
    CO_TRY(co_await retry.pause(std::move(why), &maps_.news().event()));
  }
  co_return fail(Errc::kCanceled, "unmounting");
}

Task<Result<Buffer>> ChunkIo::read(ChunkAddr at, uint32_t offset, uint32_t length,
                                   SessionId session, Recalled recalled, InodeId file) {
  CAIRN_ASSERT(offset % kBlockSize == 0 && length % kBlockSize == 0 && length <= kPieceSize,
               "reads are whole blocks of at most one piece");
  Buffer got;
  Fill fill = [&](schema::OsdRequest::Builder request) {
    auto read = request.initRead();
    read.setChunk(at.chunk.value);
    read.setOffset(offset);
    read.setLength(length);
    read.setIno(file.value);
  };
  Check take = [&](const InMessage& reply) -> Result<void> {
    auto body = reply.body<schema::OsdReply>();
    if (!body.isRead()) return fail(Errc::kBadMessage, "unexpected reply to a read request");
    auto data = body.getRead();
    if (data.getHole()) {
      got = zeros(length);
      return {};
    }
    auto crcs = data.getCrcs();
    if (reply.payload().size() != length ||
        !blockCrcsMatch(offset, reply.payload().bytes(), {crcs.begin(), crcs.size()}))
      return fail(Errc::kCorrupt,
                  "data of chunk " + std::to_string(at.chunk.value) + " arrived damaged");
    got = reply.payload();
    return {};
  };
  CO_TRY(
      co_await ask(session, at, std::move(fill), {}, std::move(take), std::move(recalled), length));
  co_return got;
}

Task<Result<void>> ChunkIo::write(ChunkAddr at, uint32_t offset, std::vector<Buffer> parts,
                                  SessionId session) {
  std::vector<uint32_t> crcs;
  uint32_t length = 0;
  for (const Buffer& part : parts) {
    CAIRN_ASSERT(length == 0 || (offset + length) % kBlockSize == 0,
                 "a block does not lie in two parts");
    const auto ofPart = blockCrcs(offset + length, part.bytes());
    crcs.insert(crcs.end(), ofPart.begin(), ofPart.end());
    length += static_cast<uint32_t>(part.size());
  }
  CAIRN_ASSERT(length != 0 && length <= kMaxIoBytes && offset + length <= kChunkSize,
               "a write lies inside its chunk and fits a message");
  Bytes wire = crcBytes(crcs);
  Fill fill = [&](schema::OsdRequest::Builder request) {
    auto write = request.initWrite();
    write.setChunk(at.chunk.value);
    write.setOffset(offset);
    write.setLength(length);
    write.setCrcs({wire.data(), wire.size()});
  };
  co_return co_await ask(session, at, std::move(fill), std::move(parts), anyAnswer);
}

Task<Result<void>> ChunkIo::zero(ChunkAddr at, uint32_t offset, uint32_t length,
                                 SessionId session) {
  Fill fill = [=](schema::OsdRequest::Builder request) {
    auto zero = request.initZero();
    zero.setChunk(at.chunk.value);
    zero.setOffset(offset);
    zero.setLength(length);
  };
  return ask(session, at, std::move(fill), {}, anyAnswer);
}

Task<Result<void>> ChunkIo::allocate(ChunkAddr at, uint32_t offset, uint32_t length,
                                     SessionId session) {
  Fill fill = [=](schema::OsdRequest::Builder request) {
    auto allocate = request.initAllocate();
    allocate.setChunk(at.chunk.value);
    allocate.setOffset(offset);
    allocate.setLength(length);
  };
  return ask(session, at, std::move(fill), {}, anyAnswer);
}

Task<Result<void>> ChunkIo::clone(ChunkAddr source, ChunkAddr target, uint32_t offset,
                                  uint32_t length, SessionId session) {
  CAIRN_ASSERT(sameGroup(source, target), "an OSD shares blocks only within a group");
  Fill fill = [=](schema::OsdRequest::Builder request) {
    auto clone = request.initClone();
    clone.setSource(source.chunk.value);
    clone.setSourceOffset(offset);
    clone.setTarget(target.chunk.value);
    clone.setTargetOffset(offset);
    clone.setLength(length);
    clone.setSourceWritten(source.written);
    clone.setSourcePermit(source.permit);
  };
  return ask(session, target, std::move(fill), {}, anyAnswer);
}

bool ChunkIo::sameGroup(ChunkAddr a, ChunkAddr b) const {
  if (a.pool != b.pool) return false;
  const Pool* pool = maps_.map()->pool(a.pool);
  return pool != nullptr && pool->pgOf(a.chunk) == pool->pgOf(b.chunk);
}

std::optional<OsdId> ChunkIo::primaryOf(ChunkAddr at) const {
  const Pool* pool = maps_.map()->pool(at.pool);
  if (pool == nullptr) return std::nullopt;
  const auto group = maps_.map()->group(at.pool, pool->pgOf(at.chunk));
  if (!group || (*group)->osds.empty()) return std::nullopt;
  return (*group)->osds.front();
}

bool ChunkIo::storesZeros(PoolId id) const {
  const Pool* pool = maps_.map()->pool(id);
  return pool != nullptr && !pool->erasureCoded() && pool->compression == Compression::kNone;
}

bool ChunkIo::erasureCoded(PoolId id) const {
  const Pool* pool = maps_.map()->pool(id);
  return pool != nullptr && pool->erasureCoded();
}

Task<Result<ChunkExtents>> ChunkIo::extents(ChunkAddr at, uint32_t offset, SessionId session,
                                            Recalled recalled) {
  ChunkExtents out;
  Fill fill = [&](schema::OsdRequest::Builder request) {
    auto extents = request.initExtents();
    extents.setChunk(at.chunk.value);
    extents.setOffset(offset);
  };
  Check take = [&](const InMessage& reply) -> Result<void> {
    auto body = reply.body<schema::OsdReply>();
    if (!body.isExtents()) return fail(Errc::kBadMessage, "unexpected reply to an extents request");
    out.data.clear();
    for (auto r : body.getExtents().getData()) {
      if (r.getOffset() > kChunkSize || r.getLength() > kChunkSize - r.getOffset())
        return fail(Errc::kBadMessage, "the OSD listed an extent outside its chunk");
      out.data.emplace_back(r.getOffset(), r.getLength());
    }
    out.end = body.getExtents().getEnd();
    if (out.end <= offset || out.end > kChunkSize)
      return fail(Errc::kBadMessage, "the OSD's list of extents has an invalid end offset");
    return {};
  };
  CO_TRY(co_await ask(session, at, std::move(fill), {}, std::move(take), std::move(recalled)));
  co_return out;
}

Task<Result<void>> ChunkIo::awaitPrimary(ChunkAddr at, SessionId session, Recalled recalled) {
  Fill fill = [=](schema::OsdRequest::Builder request) {
    request.initStat().setChunk(at.chunk.value);
  };
  auto answer = co_await ask(session, at, std::move(fill), {}, anyAnswer, std::move(recalled));
  const Errc why = answer ? Errc::kOk : answer.error().code;
  if (why == Errc::kLeaseLost || why == Errc::kIo) co_return answer;
  co_return Result<void>{};
}

Task<Result<uint64_t>> ChunkIo::storedBlocks(ChunkAddr at, SessionId session, Recalled recalled) {
  uint64_t blocks = 0;
  if (!erasureCoded(at.pool)) {
    Fill fill = [&](schema::OsdRequest::Builder request) {
      request.initStat().setChunk(at.chunk.value);
    };
    Check take = [&](const InMessage& reply) -> Result<void> {
      auto body = reply.body<schema::OsdReply>();
      if (!body.isStat()) return fail(Errc::kBadMessage, "unexpected reply to a stat request");
      blocks = body.getStat().getBlocks();
      return {};
    };
    CO_TRY(co_await ask(session, at, std::move(fill), {}, std::move(take), std::move(recalled)));
    co_return blocks;
  }
  // An OSD's block count covers only its own shard, so add up the extents.
  for (uint32_t from = 0; from < kChunkSize;) {
    auto part = co_await extents(at, from, session, recalled);
    CO_TRY(part);
    for (auto [offset, length] : part->data) blocks += length / kBlockSize;
    from = part->end;
  }
  co_return blocks;
}

}  // namespace cairn::client
