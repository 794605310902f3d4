#include "osd/service/member_calls.h"

#include <openssl/sha.h>

#include <algorithm>
#include <cstring>

#include "common/crc/crc32c.h"
#include "osd/service/request_checks.h"

namespace cairn::osd {

namespace {
constexpr uint32_t kChangesAtOnce = 4096;

template <class Builder>
void setRange(Builder request, ChunkId chunk, uint32_t offset, uint32_t length) {
  request.setChunk(chunk.value);
  request.setOffset(offset);
  request.setLength(length);
}

Result<ReadData> verifiedRead(const InMessage& answer, uint32_t offset, uint32_t length) {
  auto reply = answer.body<schema::OsdReply>();
  if (!reply.isRead()) return fail(Errc::kBadMessage, "unexpected answer to a request for data");
  auto got = reply.getRead();
  ReadData out;
  out.version = ChunkVersion{got.getVersion()};
  out.hole = got.getHole();
  if (out.hole) return out;
  const Bytes crcs = asBytes(got.getCrcs());
  TRY(checkPayload(offset, length, answer.payload(), crcs));
  out.data = answer.payload();
  out.crcs = toCrcs(crcs);
  return out;
}
}  // namespace

BlockHash hashOf(Bytes block) {
  uint8_t full[SHA256_DIGEST_LENGTH];
  SHA256(block.data(), block.size(), full);
  BlockHash hash;
  std::copy_n(full, hash.size(), hash.begin());
  return hash;
}

Task<Result<InMessage>> MemberCalls::call(OsdId to, GroupId group, OutMessage message) {
  const PlacementGroup* lists = groups_.lists(group);
  if (lists == nullptr) co_return fail(Errc::kStaleEpoch, "the group is not in the map");
  auto request = message.body<schema::OsdRequest>();
  request.setPool(group.pool.value);
  request.setPg(group.pg.value);
  request.setPgEpoch(lists->epoch.value);
  const Key key{group, to};
  const auto call = underWay_.emplace(underWay_.end(), key, env_.reactor.now());
  auto answer = co_await peers_.call(to, std::move(message), timeout_);
  if (!answer && answer.error().code == Errc::kUnavailable)
    givenUp_.try_emplace(key, call->second);
  else if (!givenUp_.empty())
    givenUp_.erase(key);
  underWay_.erase(call);
  co_return answer;
}

std::map<OsdId, TimePoint> MemberCalls::awaited(GroupId group) const {
  std::map<OsdId, TimePoint> out;
  auto add = [&](const Key& key, TimePoint since) {
    const PlacementGroup* lists = groups_.lists(group);
    if (key.first != group || lists == nullptr || std::ranges::count(lists->osds, key.second) == 0)
      return;
    auto [at, isNew] = out.try_emplace(key.second, since);
    if (!isNew) at->second = std::min(at->second, since);
  };
  for (const auto& [key, since] : underWay_) add(key, since);
  for (const auto& [key, since] : givenUp_) add(key, since);
  return out;
}

std::vector<OsdId> MemberCalls::sources(GroupId group, OsdId without) const {
  const PlacementGroup* lists = groups_.lists(group);
  if (lists == nullptr) return {};
  std::vector<OsdId> all = lists->osds;
  std::erase(all, without);
  PlacementGroup reachable = *lists;
  std::erase_if(reachable.osds, [&](OsdId id) { return id == without || peers_.isSuspect(id); });
  return reachable.inSync() >= groups_.pool(group)->needed() ? reachable.osds : all;
}

Task<Result<InMessage>> MemberCalls::demand(OsdId to, GroupId group, OutMessage message) {
  auto answer = co_await call(to, group, std::move(message));
  // Callers must not mistake the member's damage for ours.
  if (!answer && (answer.error().code == Errc::kCorrupt || answer.error().code == Errc::kIo))
    co_return fail(Errc::kUnavailable,
                   "osd." + std::to_string(to.value) + ": " + answer.error().text());
  co_return answer;
}

Result<void> MemberCalls::checkShard(Holder member, GroupId group) const {
  const PlacementGroup* lists = groups_.lists(group);
  if (lists == nullptr || lists->shardOf(member.id) == member.shard) return {};
  return fail(Errc::kStaleEpoch,
              "osd." + std::to_string(member.id.value) + " now holds a different shard");
}

Task<Result<void>> MemberCalls::replicate(Holder to, GroupId group, const Mutation* mutation,
                                          ChunkVersion number, ChunkVersion committed) {
  CO_TRY(checkShard(to, group));
  OpTimer timer(probe_.forward, env_.reactor.clock());
  OutMessage m;
  auto replicate = m.body<schema::OsdRequest>().initReplicate();
  replicate.setVersion(number.value);
  replicate.setCommitted(committed.value);
  describe(replicate, *mutation);
  if (mutation->kind == Mutation::Kind::kWrite) m.addPayload(mutation->data);
  for (const Buffer& part : mutation->parts) m.addPayload(part);
  auto answer = co_await demand(to.id, group, std::move(m));
  if (!answer && answer.error().code == Errc::kNoSpace) peers_.noteSpace(to.id, true);
  CO_TRY(answer);
  try {
    peers_.noteSpace(to.id, answer->body<schema::OsdReply>().getNearlyFull());
  } catch (const kj::Exception&) {  // the member has the change anyway
  }
  timer.ok();
  co_return Result<void>{};
}

Task<Result<MemberChanges>> MemberCalls::changes(OsdId to, GroupId group, Changed after,
                                                 bool sizes) {
  OutMessage m;
  auto request = m.body<schema::OsdRequest>().initChanges();
  request.setAfter(after.version.value);
  request.setAfterChunk(after.chunk.value);
  request.setLimit(kChangesAtOnce);
  request.setSizes(sizes);
  auto answer = co_await demand(to, group, std::move(m));
  CO_TRY(answer);
  auto reply = answer->body<schema::OsdReply>();
  if (!reply.isChanges())
    co_return fail(Errc::kBadMessage, "unexpected answer to a request for changes");
  auto got = reply.getChanges();
  MemberChanges out;
  out.state = {ChunkVersion{got.getCommitted()}, ChunkVersion{got.getLast()},
               ChunkVersion{got.getTrimmed()}};
  out.changes.reserve(got.getChanges().size());
  for (auto c : got.getChanges())
    out.changes.push_back({ChunkVersion{c.getVersion()}, ChunkId{c.getChunk()}, c.getRemoved()});
  if (sizes)
    for (auto c : got.getChanges()) out.blocks.push_back(c.getBlocks());
  out.more = got.getMore();
  if (out.more && (out.changes.empty() || !(after < out.changes.back())))
    co_return fail(Errc::kBadMessage, "a list of changes that makes no progress");
  co_return out;
}

Task<Result<MemberDigest>> MemberCalls::digest(OsdId to, GroupId group, ChunkId chunk,
                                               uint32_t offset, uint32_t length) {
  OutMessage m;
  setRange(m.body<schema::OsdRequest>().initDigest(), chunk, offset, length);
  auto answer = co_await demand(to, group, std::move(m));
  CO_TRY(answer);
  auto reply = answer->body<schema::OsdReply>();
  if (!reply.isDigest())
    co_return fail(Errc::kBadMessage, "unexpected answer to a request for a digest");
  auto got = reply.getDigest();
  MemberDigest out{got.getExists(), ChunkVersion{got.getVersion()}, got.getEnd(), {}};
  const Bytes hashes = asBytes(got.getHashes());
  out.hashes.resize(length / kBlockSize);
  if (hashes.size() != out.hashes.size() * sizeof(BlockHash))
    co_return fail(Errc::kBadMessage, "a digest of the wrong length");
  std::memcpy(out.hashes.data(), hashes.data(), hashes.size());
  co_return out;
}

// Members refuse an empty range. The last block is a hole in every shard and in most copies.
Task<Result<MemberDigest>> MemberCalls::stat(OsdId to, GroupId group, ChunkId chunk) {
  return digest(to, group, chunk, kChunkSize - kBlockSize, kBlockSize);
}

Task<Result<ReadData>> MemberCalls::fetch(OsdId to, GroupId group, ChunkId chunk, uint32_t offset,
                                          uint32_t length, Via via) {
  OutMessage m;
  auto request = m.body<schema::OsdRequest>().initFetch();
  setRange(request, chunk, offset, length);
  request.setCached(via == Via::kCache);
  auto answer = co_await call(to, group, std::move(m));
  CO_TRY(answer);
  co_return verifiedRead(*answer, offset, length);
}

Task<Result<HeldBlock>> MemberCalls::salvage(Holder from, GroupId group, ChunkId chunk,
                                             uint32_t block) {
  OutMessage m;
  auto request = m.body<schema::OsdRequest>().initSalvage();
  request.setChunk(chunk.value);
  request.setBlock(block);
  request.setShard(from.shard);
  auto answer = co_await call(from.id, group, std::move(m));
  CO_TRY(answer);
  if (auto reply = answer->body<schema::OsdReply>(); reply.isChecksum())
    co_return HeldBlock{std::nullopt, reply.getChecksum()};
  auto data = verifiedRead(*answer, static_cast<uint32_t>(block * kBlockSize), kBlockSize);
  CO_TRY(data);
  co_return HeldBlock{std::move(*data), 0};
}

Task<Result<bool>> MemberCalls::offer(OsdId primary, GroupId group, uint8_t shard) {
  OutMessage m;
  m.body<schema::OsdRequest>().setOffer(shard);
  auto answer = co_await call(primary, group, std::move(m));
  CO_TRY(answer);
  auto reply = answer->body<schema::OsdReply>();
  if (!reply.isNeeded()) co_return fail(Errc::kBadMessage, "unexpected answer to an offer");
  co_return reply.getNeeded();
}

Task<Result<std::vector<std::pair<uint32_t, uint32_t>>>> MemberCalls::extents(OsdId to,
                                                                              GroupId group,
                                                                              ChunkId chunk,
                                                                              uint32_t offset) {
  std::vector<std::pair<uint32_t, uint32_t>> all;
  while (true) {
    OutMessage m;
    auto request = m.body<schema::OsdRequest>().initExtents();
    request.setChunk(chunk.value);
    request.setOffset(offset);
    auto answer = co_await demand(to, group, std::move(m));
    CO_TRY(answer);
    auto reply = answer->body<schema::OsdReply>();
    if (!reply.isExtents())
      co_return fail(Errc::kBadMessage, "unexpected answer to a request for extents");
    for (auto e : reply.getExtents().getData()) all.emplace_back(e.getOffset(), e.getLength());
    const uint32_t end = reply.getExtents().getEnd();
    if (end >= kChunkSize) co_return all;
    if (end <= offset)
      co_return fail(Errc::kBadMessage, "a list of extents that makes no progress");
    offset = end;
  }
}

Task<Result<ChunkPlaces>> MemberCalls::places(Holder to, GroupId group, ChunkId chunk,
                                              BlockRange blocks) {
  CO_TRY(checkShard(to, group));
  OutMessage m;
  auto request = m.body<schema::OsdRequest>().initPlaces();
  request.setChunk(chunk.value);
  request.setFrom(blocks.from);
  request.setTo(blocks.to);
  auto answer = co_await demand(to.id, group, std::move(m));
  CO_TRY(answer);
  auto reply = answer->body<schema::OsdReply>();
  if (!reply.isPlaces())
    co_return fail(Errc::kBadMessage, "unexpected answer to a request for block places");
  auto got = reply.getPlaces();
  ChunkPlaces out{ChunkVersion{got.getVersion()}, got.getShares(), {}};
  for (auto r : got.getRuns()) {
    const PlacedRun run{r.getFirst(), r.getCount(), r.getPlace(), false};
    if (run.count == 0 || run.first < out.end() || uint64_t{run.first} + run.count > blocks.to ||
        run.place >= kNoPlace - run.count)
      co_return fail(Errc::kBadMessage, "a list of places that is out of order or range");
    out.runs.push_back(run);
  }
  co_return out;
}

Task<Result<std::set<ChunkId>>> MemberCalls::sharing(OsdId to, GroupId group) {
  constexpr uint32_t kAtOnce = 64;
  std::set<ChunkId> found;
  ChunkVersion last{UINT64_MAX};  // as of the first answer: the list of a busy group has no end
  for (Changed after; after.version <= last;) {
    OutMessage m;
    auto request = m.body<schema::OsdRequest>().initChanges();
    request.setAfter(after.version.value);
    request.setAfterChunk(after.chunk.value);
    request.setLimit(kAtOnce);
    request.setShares(true);
    auto answer = co_await demand(to, group, std::move(m));
    CO_TRY(answer);
    auto reply = answer->body<schema::OsdReply>();
    if (!reply.isChanges())
      co_return fail(Errc::kBadMessage, "unexpected answer to a request for changes");
    auto got = reply.getChanges();
    last = std::min(last, ChunkVersion{got.getLast()});
    const Changed before = after;
    for (auto c : got.getChanges()) {
      after = {ChunkVersion{c.getVersion()}, ChunkId{c.getChunk()}, false};
      if (c.getShares()) found.insert(after.chunk);
    }
    if (!got.getMore()) break;
    if (after <= before)
      co_return fail(Errc::kBadMessage, "a list of changes that makes no progress");
  }
  co_return found;
}

Task<Result<std::vector<ChunkId>>> MemberCalls::suspects(OsdId to, GroupId group) {
  constexpr uint32_t kAtOnce = 256;
  std::vector<ChunkId> all;
  while (true) {
    OutMessage m;
    auto request = m.body<schema::OsdRequest>().initDamaged();
    request.setAfter(all.empty() ? 0 : all.back().value);
    request.setLimit(kAtOnce);
    auto answer = co_await demand(to, group, std::move(m));
    CO_TRY(answer);
    auto reply = answer->body<schema::OsdReply>();
    if (!reply.isDamaged())
      co_return fail(Errc::kBadMessage, "unexpected answer to a request for damaged blocks");
    const ChunkId last = all.empty() ? ChunkId{} : all.back();
    for (auto c : reply.getDamaged().getChunks()) all.emplace_back(c.getChunk());
    if (!reply.getDamaged().getMore()) co_return all;
    if (all.empty() || all.back() <= last)
      co_return fail(Errc::kBadMessage, "a list of damage that makes no progress");
  }
}

Task<Result<std::vector<StagedOp>>> MemberCalls::staged(OsdId to, GroupId group, ChunkId chunk) {
  OutMessage m;
  m.body<schema::OsdRequest>().initStaged().setChunk(chunk.value);
  auto answer = co_await demand(to, group, std::move(m));
  CO_TRY(answer);
  auto reply = answer->body<schema::OsdReply>();
  if (!reply.isStaged())
    co_return fail(Errc::kBadMessage, "unexpected answer to a request for staged changes");
  std::vector<StagedOp> ops;
  for (auto o : reply.getStaged().getOps())
    ops.push_back({ChunkVersion{o.getNumber()},
                   {o.getFromRow(), o.getToRow()},
                   o.getShards(),
                   o.getZero(),
                   o.getSlot(),
                   ChunkId{o.getSource()},
                   o.getFill(),
                   o.getUnread()});
  co_return ops;
}

}  // namespace cairn::osd
