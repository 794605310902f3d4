#include "osd/service/erasure/stripe_writer.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "common/crc/crc32c.h"
#include "common/logging/log.h"
#include "osd/service/erasure/shard_ids.h"

namespace cairn::osd {

namespace {

// Minimum rows per shard for a fill. Below this, a slot takes one disk operation and a fill three.
constexpr uint32_t kLeastToFill = 64 * kKiB / kBlockSize;
constexpr size_t kMostFills = 64;  // uncommitted fills per group (Store::fill)

uint32_t bytesOf(uint32_t blocks) {
  return static_cast<uint32_t>(blocks * kBlockSize);
}

Mutation rangeOf(Mutation::Kind kind, ChunkId chunk, uint32_t from, uint32_t blocks) {
  Mutation m;
  m.kind = kind;
  m.chunk = chunk;
  m.offset = bytesOf(from);
  m.length = bytesOf(blocks);
  return m;
}

std::vector<Mutation> justOne(Mutation m) {
  std::vector<Mutation> one;
  one.push_back(std::move(m));
  return one;
}

// True if the member was full, was busy or found existing data, and so certainly changed nothing.
bool isRefusal(const Error& e) {
  return e.code == Errc::kNoSpace || e.code == Errc::kBusyTryLater || e.code == Errc::kExists;
}

}  // namespace

struct StripeWriter::Op {
  Op(GroupRef g, ChunkId c, ShardLayout l, Held h)
      : group(std::move(g)), chunk(c), layout(l), held(std::move(h)), counted(group->mutations) {}

  [[nodiscard]] uint32_t rows() const { return staged.rows.to - staged.rows.from; }

  const GroupRef group;
  const ChunkId chunk;
  const ShardLayout layout;
  Held held;
  const Counted counted;
  StagedOp staged;
  std::map<uint8_t, NewRows> content;    // of the shards in `staged`; none if it zeroes
  std::map<uint8_t, FilledRows> filled;  // of all shards, if it fills
  std::vector<Party> parties;            // the members that have confirmed all rounds so far
};

Mutation StripeWriter::slotOf(Mutation::Kind kind, const Op& op) {
  return rangeOf(kind, staged(op.chunk), op.staged.slot, op.staged.slotBlocks());
}

Result<void> StripeWriter::still(const Op& op) const {
  if (op.group->over) return fail(Errc::kStaleEpoch, "not the primary any more");
  const PlacementGroup* lists = groups_.lists(op.group->id);
  const Pool* pool = reader_.pool(op.group->id);
  if (lists == nullptr || pool == nullptr) return fail(Errc::kStaleEpoch, "the group is gone");
  if (lists->inSync() < pool->minSize)
    return fail(Errc::kUnavailable, "group " + std::to_string(op.group->id.pool.value) + "." +
                                        std::to_string(op.group->id.pg.value) + " has " +
                                        std::to_string(lists->inSync()) +
                                        " shards up to date; the pool needs at least " +
                                        std::to_string(pool->minSize) + " to accept changes");
  return {};
}

// ---- Participants ----

std::vector<StripeWriter::Party> StripeWriter::parties(const GroupRef& group,
                                                       const StagedOp& staged) const {
  const ShardSet shards = staged.shards;
  std::vector<Party> out;
  const PlacementGroup* lists = groups_.lists(group->id);
  auto add = [&](OsdId id) {
    const uint8_t shard = lists->shardOf(id);
    if ((shards & bit(shard)) != 0) out.push_back({id, shard});
  };
  for (OsdId id : lists->osds) add(id);
  for (const auto& [id, joiner] : group->joiners) {
    // An announced joiner that failed a change counts as in sync until it is excluded.
    if (!joiner->following && !joiner->announced) continue;
    // Only a member with the complete source can clone it. Any other joiner gets a backlog entry
    // when this change ends, and must not count as up to date before then.
    if (!staged.source || joiner->announced)
      add(id);
    else
      joiner->followsFrom = std::max(joiner->followsFrom, ChunkVersion{staged.number.value + 1});
  }
  return out;
}

Task<Result<void>> StripeWriter::sendAll(GroupRef group, Party to, std::vector<Mutation> mutations,
                                         ChunkVersion number, ChunkVersion committed) {
  for (Mutation& m : mutations) {
    // Stop when the primaryship ends: the new primary may have applied the rest.
    if (group->over) co_return fail(Errc::kStaleEpoch, "not the primary any more");
    CO_TRY(co_await replicator_.send(group, to.id, to.shard, m, number, committed));
  }
  co_return Result<void>{};
}

// Sends each party its mutations; the results are in the order of op.parties.
Task<std::vector<Result<void>>> StripeWriter::round(
    Op& op, const std::function<std::vector<Mutation>(uint8_t)>& what) {
  const ChunkVersion committed = op.group->told();
  std::vector<Task<Result<void>>> sends;
  sends.reserve(op.parties.size());
  for (const Party& p : op.parties)
    sends.push_back(sendAll(op.group, p, what(p.shard), op.staged.number,
                            op.group->lacksCommitted(p.id) ? ChunkVersion{} : committed));
  co_return co_await whenAll(env_.reactor, std::move(sends));
}

// Parties that failed take no further part, and are not counted as in sync when it returns.
Task<Result<void>> StripeWriter::settle(Op& op, const std::vector<Result<void>>& results) {
  std::vector<Party> good;
  std::vector<OsdId> out;
  for (size_t i = 0; i < op.parties.size(); ++i) {
    const Party& party = op.parties[i];
    if (results[i]) {
      good.push_back(party);
      continue;
    }
    if (party.id == map_.self()) co_return fail(results[i].error());
    auto joiner = op.group->joiners.find(party.id);
    if (joiner == op.group->joiners.end() || joiner->second->announced) {
      env_.log.warning("a member lacks a change and is removed from the group",
                       {{"osd", party.id.value},
                        {"group", op.group->id.pg.value},
                        {"reason", results[i].error().text()}});
      out.push_back(party.id);
    }
    if (joiner == op.group->joiners.end()) continue;
    // It follows again when its recovery is retried.
    joiner->second->following = false;
    if (joiner->second->tracked) joiner->second->behind.insert(op.chunk);
  }
  op.parties = std::move(good);
  for (OsdId id : out) CO_TRY(co_await membership_.exclude(op.group, id));
  co_return Result<void>{};
}

// Adds the chunk to the backlog of each joiner that holds an affected shard and missed a round.
Task<Result<void>> StripeWriter::settleOthers(Op& op) {
  std::vector<OsdId> counted;
  const PlacementGroup* lists = groups_.lists(op.group->id);
  if (op.group->over || lists == nullptr) co_return fail(Errc::kStaleEpoch);
  for (const auto& [id, joiner] : op.group->joiners) {
    const bool concerned = (op.staged.shards & bit(lists->shardOf(id))) != 0;
    const bool tookPart =
        joiner->following && joiner->followsFrom <= op.staged.number &&
        std::ranges::any_of(op.parties, [&](const Party& p) { return p.id == id; });
    if (!concerned || !joiner->tracked || tookPart) continue;
    joiner->behind.insert(op.chunk);
    if (op.staged.source) joiner->cloned.insert(op.staged.source);
    if (joiner->announced) counted.push_back(id);
  }
  for (OsdId id : counted) CO_TRY(co_await membership_.exclude(op.group, id));
  co_return Result<void>{};
}

// ---- Computing the new rows ----

StripeWriter::NewRows& StripeWriter::makeRows(Op& op, uint8_t shard) {
  NewRows& rows = op.content[shard];
  rows.slot = env_.buffers.get(bytesOf(1 + op.rows()));
  rows.crcs.resize(op.rows());
  return rows;
}

// Puts the changed blocks of a data shard into its new rows.
void StripeWriter::fill(Op& op, const Change& change, uint8_t shard) {
  NewRows& rows = op.content.at(shard);
  const BlockRange changed = op.layout.rowsOf(change.blocks, shard);
  for (uint32_t row = changed.from; row < changed.to;) {
    // A shard's rows within one stripe are contiguous in `change` too.
    const uint32_t to =
        std::min(changed.to, row / op.layout.unit * op.layout.unit + op.layout.unit);
    const uint32_t at = row - op.staged.rows.from;
    uint8_t* into = rows.slot.data() + bytesOf(1 + at);
    if (change.data.empty()) {
      std::memset(into, 0, bytesOf(to - row));
      std::fill_n(rows.crcs.begin() + at, to - row, crc32cZeroBlock());
    } else {
      const uint32_t block = op.layout.blockAt(shard, row) - change.blocks.from;
      std::memcpy(into, change.data.data() + bytesOf(block), bytesOf(to - row));
      std::copy_n(change.crcs.begin() + block, to - row, rows.crcs.begin() + at);
    }
    row = to;
  }
}

void StripeWriter::finishParity(Op& op) {
  for (uint32_t p = 0; p < op.layout.parity; ++p) {
    NewRows& rows = op.content.at(static_cast<uint8_t>(op.layout.data + p));
    rows.crcs = blockCrcs(0, rows.slot.bytes().subspan(kBlockSize));
  }
}

// Computes parity from the old parity and the old rows of the one changed data shard. Returns false
// if one of these shards is missing, or if reading the other data shards costs no more.
Task<Result<bool>> StripeWriter::prepareByDelta(Op& op, const Change& change) {
  const ShardLayout& l = op.layout;
  const ShardSet touched = l.shardsOf(change.blocks);
  const auto shard = static_cast<uint8_t>(std::countr_zero(touched));
  if (std::popcount(touched) != 1 || l.rowsOf(change.blocks, shard) != op.staged.rows ||
      1 + l.parity >= l.data - 1)
    co_return false;
  const ShardSet needed = touched | l.parityShards();
  if ((needed & ~reader_.held(op.group)) != 0) co_return false;
  auto old = co_await reader_.contents(op.group, op.chunk, needed, op.staged.rows);
  CO_TRY(old);
  const size_t length = bytesOf(op.rows());
  const Buffer zeros = env_.buffers.zeroed(length);
  makeRows(op, shard);
  fill(op, change, shard);
  Buffer delta = env_.buffers.copyOf({bytesOrZeros(old->rows.at(shard), zeros), length});
  const uint8_t* now = op.content.at(shard).slot.data() + kBlockSize;
  for (size_t i = 0; i < length; ++i) delta.data()[i] ^= now[i];
  std::vector<uint8_t*> parity;
  for (uint32_t p = l.data; p < l.shards(); ++p) {
    NewRows& rows = makeRows(op, static_cast<uint8_t>(p));
    std::memcpy(rows.slot.data() + kBlockSize,
                bytesOrZeros(old->rows.at(static_cast<uint8_t>(p)), zeros), length);
    parity.push_back(rows.slot.data() + kBlockSize);
  }
  reader_.code(l).parityDelta(shard, delta.data(), parity, length);
  finishParity(op);
  co_return true;
}

// Computes parity from all data rows, reading the unchanged ones.
Task<Result<void>> StripeWriter::prepareWhole(Op& op, const Change& change) {
  const ShardLayout& l = op.layout;
  ShardSet wanted = 0;
  for (uint8_t shard = 0; shard < l.data; ++shard)
    if (l.rowsOf(change.blocks, shard) != op.staged.rows) wanted |= bit(shard);
  ShardReader::Decoded old;
  // A chunk's last stripe may be short; its missing part needs no read.
  const bool whole = l.wholeStripes(change.blocks);
  if (wanted != 0 && !whole) {
    auto read = co_await reader_.contents(op.group, op.chunk, wanted, op.staged.rows);
    CO_TRY(read);
    old = std::move(*read);
  }
  const size_t length = bytesOf(op.rows());
  const ShardSet touched = op.staged.shards;
  const bool allNew = wanted == 0 && (l.dataShards() & ~touched) == 0;
  const Buffer zeros = allNew ? Buffer() : env_.buffers.zeroed(length);
  std::vector<const uint8_t*> data;
  for (uint8_t shard = 0; shard < l.data; ++shard) {
    auto before = old.rows.find(shard);
    if ((touched & bit(shard)) == 0) {
      data.push_back(before == old.rows.end() ? zeros.data() : bytesOrZeros(before->second, zeros));
      continue;
    }
    NewRows& rows = makeRows(op, shard);
    if ((wanted & bit(shard)) != 0) {
      const bool hole = before == old.rows.end() || before->second.hole;
      std::memcpy(rows.slot.data() + kBlockSize, hole ? zeros.data() : before->second.data.data(),
                  length);
      if (hole)
        std::fill(rows.crcs.begin(), rows.crcs.end(), crc32cZeroBlock());
      else
        rows.crcs = before->second.crcs;
    }
    fill(op, change, shard);
    data.push_back(rows.slot.data() + kBlockSize);
  }
  std::vector<uint8_t*> parity;
  for (uint32_t p = l.data; p < l.shards(); ++p)
    parity.push_back(makeRows(op, static_cast<uint8_t>(p)).slot.data() + kBlockSize);
  reader_.code(l).encode(data, parity, length);
  finishParity(op);
  co_return Result<void>{};
}

Task<Result<void>> StripeWriter::prepare(Op& op, const Change& change) {
  const ShardLayout& l = op.layout;
  op.staged.source = change.source;
  op.staged.zero = !change.source && change.data.empty() && l.wholeStripes(change.blocks);
  if (op.staged.zero || op.staged.source) {
    op.staged.shards = l.dataShards() | l.parityShards();
    co_return Result<void>{};
  }
  op.staged.shards = l.shardsOf(change.blocks) | l.parityShards();
  auto byDelta = co_await prepareByDelta(op, change);
  if (byDelta && *byDelta) co_return Result<void>{};
  op.content.clear();
  co_return co_await prepareWhole(op, change);
}

// ---- The rounds ----

Task<Result<ChunkVersion>> StripeWriter::change(GroupRef group, ChunkId chunk, Change change,
                                                std::function<Result<void>()> allowed, Held held) {
  const Pool* pool = reader_.pool(group->id);
  if (pool == nullptr) co_return fail(Errc::kStaleEpoch, "the pool is not in the map");
  auto op = std::make_shared<Op>(group, chunk, ShardLayout::of(*pool), std::move(held));
  CO_TRY(still(*op));
  op->staged.rows = op->layout.rowsOf(change.blocks);
  if (fillsHoles(*op, change)) {
    op->staged.fill = true;
    op->staged.shards = op->layout.dataShards() | op->layout.parityShards();
    op->filled = encoded(*op, change);
    auto filled = co_await begin(op, allowed);
    if (filled) co_return op->staged.number;
    if (filled.error().code != Errc::kExists) co_return fail(filled.error());
    op->staged.fill = false;
    op->filled.clear();
  }
  CO_TRY(co_await prepare(*op, change));
  change = {};
  auto slot = co_await takeSlot(group, chunk, op->staged.slotBlocks());
  CO_TRY(slot);
  op->staged.slot = *slot;
  if (auto staged = co_await begin(op, allowed); !staged) {
    // Even a refused change raises the version of the staged chunk. Recovery::tidyStaged() then
    // spares the slots that an earlier primary has left there, so the sweeper must remove them.
    slots_.leave(chunk, *slot, op->staged.number);
    sweeper_.begin();
    group->changed.fire();
    co_return fail(staged.error());
  }
  const ChunkVersion number = op->staged.number;
  scope_.spawn(complete(std::move(op)));
  co_return number;
}

// Checks only our own shard. If that is a hole but other shards have data, they refuse the fill.
bool StripeWriter::fillsHoles(const Op& op, const Change& change) {
  const PlacementGroup* lists = groups_.lists(op.group->id);
  auto zeros = [](uint32_t crc) { return crc == crc32cZeroBlock(); };
  // The last stripe of a chunk may be cut off.
  if (change.data.empty() || lists == nullptr || op.rows() < kLeastToFill ||
      !op.layout.wholeStripes(change.blocks) || change.blocks.to % op.layout.stripe() != 0 ||
      std::ranges::all_of(change.crcs, zeros))
    return false;
  const uint8_t ours = lists->shardOf(map_.self());
  auto state = store_.groupState(inStore(op.group->id, ours));
  auto hole =
      store_.isHole(inStore(op.chunk, ours), bytesOf(op.staged.rows.from), bytesOf(op.rows()));
  const bool room = std::ranges::all_of(op.group->joiners, [](const auto& joiner) {
    return !joiner.second->following || joiner.second->fills < kMostFills;
  });
  return room && state && state->fills.size() < kMostFills && hole && *hole;
}

Task<Result<void>> StripeWriter::begin(OpRef op, const std::function<Result<void>()>& allowed) {
  CO_TRY(allowed());
  CO_TRY(still(*op));
  // Nothing suspends between here and the send, so changes go out in number order.
  op->staged.number = op->group->take(1);
  op->parties = parties(op->group, op->staged);
  try {
    co_return co_await (op->staged.fill ? fill(*op) : stage(*op));
  } catch (const kj::Exception&) {
    groups_.restart(op->group);
  }
  co_return fail(Errc::kUnavailable, "a member's answer is not readable");
}

// The data shards' rows are parts of the client's message.
std::map<uint8_t, StripeWriter::FilledRows> StripeWriter::encoded(const Op& op,
                                                                  const Change& change) {
  const ShardLayout& l = op.layout;
  std::map<uint8_t, FilledRows> all;
  std::vector<Buffer> parity;
  for (uint32_t p = 0; p < l.parity; ++p) parity.push_back(env_.buffers.get(bytesOf(op.rows())));
  std::vector<const uint8_t*> from(l.data);
  std::vector<uint8_t*> into(l.parity);
  for (uint32_t row = 0, block = 0; row < op.rows(); row += l.unit) {
    for (uint8_t shard = 0; shard < l.data; ++shard, block += l.unit) {
      FilledRows& rows = all[shard];
      rows.parts.push_back(change.data.slice(bytesOf(block), bytesOf(l.unit)));
      const auto crcs = change.crcs.begin() + block;
      rows.crcs.insert(rows.crcs.end(), crcs, crcs + l.unit);
      from[shard] = rows.parts.back().data();
    }
    for (uint32_t p = 0; p < l.parity; ++p) into[p] = parity[p].data() + bytesOf(row);
    reader_.code(l).encode(from, into, bytesOf(l.unit));
  }
  for (uint32_t p = 0; p < l.parity; ++p)
    all[static_cast<uint8_t>(l.data + p)] = {{parity[p]}, blockCrcs(0, parity[p].bytes())};
  return all;
}

Task<Result<void>> StripeWriter::fill(Op& op) {
  for (const Party& p : op.parties)
    if (op.group->lacksCommitted(p.id)) ++op.group->joiners.at(p.id)->fills;
  auto results = co_await round(op, [&](uint8_t shard) {
    const FilledRows& rows = op.filled.at(shard);
    Mutation m = rangeOf(Mutation::Kind::kFill, op.chunk, op.staged.rows.from, op.rows());
    m.parts = rows.parts;
    m.crcs = rows.crcs;
    return justOne(std::move(m));
  });
  CO_TRY(co_await confirm(op, std::move(results)));
  if (auto done = co_await settleOthers(op); !done) {
    groups_.restart(op.group);
    co_return fail(Errc::kUnavailable, done.error().text());
  }
  op.group->settle(op.staged.number, 1);
  co_return Result<void>{};
}

Task<Result<void>> StripeWriter::stage(Op& op) {
  const Buffer head = env_.buffers.get(kBlockSize);
  encodeStaged(op.staged, op.chunk, head.bytes());
  const uint32_t headCrc = crc32c(head.bytes());
  auto results = co_await round(op, [&](uint8_t shard) {
    Mutation m = slotOf(Mutation::Kind::kWrite, op);
    m.data = head;
    m.crcs = {headCrc};
    if (op.staged.slotBlocks() > 1) {
      const NewRows& rows = op.content.at(shard);
      std::memcpy(rows.slot.data(), head.data(), kBlockSize);
      m.data = rows.slot;
      m.crcs.insert(m.crcs.end(), rows.crcs.begin(), rows.crcs.end());
    }
    return justOne(std::move(m));
  });
  // The rows are stored, so free their buffers.
  for (auto& [shard, rows] : op.content) {
    for (uint32_t i = 0; i < op.rows(); ++i)
      rows.holes.push_back(isZeroBlock(rows.slot.data() + bytesOf(1 + i)));
    rows.slot = {};
    rows.crcs.clear();
  }
  co_return co_await confirm(op, std::move(results));
}

// Decides the change from the results of its first round. If an in-sync member refused it, all
// members roll it back.
Task<Result<void>> StripeWriter::confirm(Op& op, std::vector<Result<void>> results) {
  auto unknown = [&](const Error& why) {
    groups_.restart(op.group);
    return fail(why.code == Errc::kStaleEpoch ? Errc::kStaleEpoch : Errc::kUnavailable, why.text());
  };
  if (op.group->over) co_return unknown(Error(Errc::kStaleEpoch, "not the primary any more"));
  std::optional<Error> refusal;
  for (size_t i = 0; i < results.size(); ++i)
    if (!results[i] && isRefusal(results[i].error()) &&
        !op.group->joiners.contains(op.parties[i].id))
      refusal = results[i].error();
  if (refusal)
    results = co_await round(op, [&](uint8_t) {
      return justOne(op.staged.fill ? rangeOf(Mutation::Kind::kUnfill, op.chunk,
                                              op.staged.rows.from, op.rows())
                                    : slotOf(Mutation::Kind::kZero, op));
    });
  if (auto done = co_await settle(op, results); !done) co_return unknown(done.error());
  // All remaining members have the change, but if they are too few it may be lost with them.
  if (auto enough = still(op); !enough) co_return unknown(enough.error());
  if (!refusal) co_return Result<void>{};
  op.group->settle(op.staged.number, 1);
  co_return fail(*refusal);
}

Task<void> StripeWriter::complete(OpRef op) {
  Result<void> done = fail(Errc::kBadMessage, "a member's answer is not readable");
  try {
    done = co_await tryComplete(*op);
  } catch (const kj::Exception&) {  // `done` already holds the error
  }
  if (done) co_return;
  slots_.free(op->chunk, op->staged.slot);
  op->group->changed.fire();
  groups_.restart(op->group);
}

std::vector<Mutation> toMake(const StagedOp& op, ChunkId chunk, const std::vector<bool>& holes) {
  const uint32_t count = op.rows.to - op.rows.from;
  auto hole = [&](uint32_t i) { return op.zero || (!holes.empty() && holes[i]); };
  std::vector<Mutation> mutations;
  for (uint32_t i = 0; i < count;) {
    uint32_t to = i + 1;
    while (to < count && hole(to) == hole(i)) ++to;
    Mutation m = rangeOf(hole(i) ? Mutation::Kind::kZero : Mutation::Kind::kClone, chunk,
                         op.rows.from + i, to - i);
    if (!hole(i)) {
      m.source = op.source ? op.source : staged(chunk);
      m.sourceOffset = bytesOf(op.source ? op.rows.from + i : op.slot + 1 + i);
    }
    mutations.push_back(std::move(m));
    i = to;
  }
  return mutations;
}

Task<Result<void>> StripeWriter::tryComplete(Op& op) {
  auto made = co_await round(op, [&](uint8_t shard) {
    static const std::vector<bool> kNone;
    return toMake(op.staged, op.chunk, op.content.empty() ? kNone : op.content.at(shard).holes);
  });
  CO_TRY(co_await settle(op, made));
  CO_TRY(still(op));
  CO_TRY(co_await settleOthers(op));
  op.group->settle(op.staged.number, 1);
  slots_.leave(op.chunk, op.staged.slot, op.staged.number);
  sweeper_.begin();
  co_return Result<void>{};
}

// ---- Reserving ----

Task<Result<void>> StripeWriter::allocate(GroupRef group, ChunkId chunk, BlockRange blocks) {
  const Pool* pool = reader_.pool(group->id);
  if (pool == nullptr) co_return fail(Errc::kStaleEpoch, "the pool is not in the map");
  auto op = std::make_shared<Op>(group, chunk, ShardLayout::of(*pool), nullptr);
  CO_TRY(still(*op));
  const ShardLayout& l = op->layout;
  op->staged.shards = l.shardsOf(blocks) | l.parityShards();
  op->staged.number = group->take(1);
  op->parties = parties(group, op->staged);
  const BlockRange hull = l.rowsOf(blocks);
  std::vector<Result<void>> results;
  try {
    results = co_await round(*op, [&](uint8_t shard) {
      const BlockRange rows = shard < l.data ? l.rowsOf(blocks, shard) : hull;
      return justOne(rangeOf(Mutation::Kind::kAllocate, chunk, rows.from, rows.to - rows.from));
    });
  } catch (const kj::Exception&) {
    results.assign(op->parties.size(),
                   fail(Errc::kBadMessage, "a member's answer is not readable"));
  }
  // A reservation changes no data, so members may differ in it.
  group->settle(op->staged.number, 1);
  for (size_t i = 0; i < results.size(); ++i) {
    const OsdId member = op->parties[i].id;
    if (results[i] || group->joiners.contains(member)) continue;
    CO_TRY(co_await membership_.excludeIfUnavailable(group, member, results[i].error()));
    co_return fail(results[i].error());
  }
  co_return Result<void>{};
}

// ---- Slots ----

Task<Result<uint32_t>> StripeWriter::takeSlot(GroupRef group, ChunkId chunk, uint32_t blocks) {
  while (!group->over) {
    if (auto at = slots_.take(group, chunk, blocks, env_.reactor.now())) co_return *at;
    co_await group->changed.wait();
  }
  co_return fail(Errc::kStaleEpoch, "not the primary any more");
}

}  // namespace cairn::osd
