// A move in the state machine: chunks are lent, and then switched into a chunk map or released.
// That the copies equal their sources is the leader's concern (moves.h).
#include <algorithm>

#include "mds/ops/chunk_map.h"
#include "mds/ops/started.h"
#include "mds/state/keys.h"
#include "mds/tiering/ops.h"
#include "mds/tiering/records.h"

namespace cairn::mds::ops {
namespace {

// Errors: kNotFound, kInvalid, kBusy (the pool lacks copies).
Result<void> lendChunks(OpContext& ctx, schema::TierCommand::Lend::Reader args) {
  const Pool* pool = ctx.cluster().map.pool(PoolId(args.getPool()));
  if (pool == nullptr) return fail(Errc::kNotFound, "the target pool was removed");
  if (args.getCount() > tiering::kChunksPerMove) return fail(Errc::kInvalid);
  const auto near = args.getNear();
  std::vector<Chunk> chunks;
  for (uint32_t i = 0; i < args.getCount(); ++i) {
    const ChunkId id =
        allocateInWholeGroup(ctx, *pool, ChunkId(i < near.size() ? near[i] : 0), chunks);
    if (!id) return fail(Errc::kBusy, "pool " + pool->name + " lacks copies; see: cairn status");
    ctx.state().txn.put(keys::lent(id), encodeChunk({id, pool->id}));
    chunks.push_back({i, id, pool->id});
  }
  ctx.replyChunks(chunks);
  return {};
}

// Ends the loan and gives the chunk's pool; none if the chunk is not lent.
Result<PoolId> endLoan(OpContext& ctx, ChunkId id) {
  const std::string key = keys::lent(id);
  auto value = ctx.state().txn.get(key);
  TRY(value);
  if (!*value) return PoolId();
  auto chunk = decodeChunk(key, **value);
  TRY(chunk);
  ctx.state().txn.del(key);
  return chunk->pool;
}

// The leader is done with these copies: they were dropped, or their switches are in the journal.
Result<void> releaseChunks(OpContext& ctx, capnp::List<uint64_t>::Reader ids) {
  for (uint64_t id : ids) {
    auto pool = endLoan(ctx, ChunkId(id));
    TRY(pool);
    if (!*pool) {
      ctx.state().txn.del(keys::switched(ChunkId(id)));
    } else if (ctx.cluster().mapLost) {
      // Lent in a dump: it may be the only copy by now, so it must not count as leaked.
      ctx.countUse(*pool, {.chunks = -1});
      ctx.state().putForeignChunks(id, id + 1);
    } else {
      discardChunk(ctx, ChunkId(id), *pool);
    }
  }
  return {};
}

// The source, if that is still a chunk of the file.
Result<std::optional<KeyedChunk>> liveSource(OpContext& ctx, const Inode& file,
                                             schema::ChunkRef::Reader from) {
  const ChunkId id(from.getChunk());
  auto there = ctx.state().chunk(file.ino, from.getIndex());
  TRY(there);
  if (!*there || (*there)->id != id || file.condemns(from.getIndex(), id)) return std::nullopt;
  return KeyedChunk{keys::chunk(file.ino, from.getIndex()), **there};
}

Result<std::optional<KeyedChunk>> keptSource(OpContext& ctx, InodeId ino,
                                             schema::ChunkRef::Reader from) {
  return TierRecords(ctx.state()).keptAt(ino, from.getIndex(), ChunkId(from.getChunk()));
}

// No version is kept: snapshots that saw the source see the copy, which has the same birth().
void putCopy(OpContext& ctx, const KeyedChunk& source, schema::ChunkRef::Reader to) {
  const ChunkRecord& old = source.record;
  ctx.state().txn.put(source.key, encodeChunk({.id = ChunkId(to.getChunk()),
                                               .pool = PoolId(to.getPool()),
                                               .written = to.getWritten(),
                                               .first = old.birth()}));
  if (old.spare) discardChunk(ctx, old.spare, old.pool);
}

Result<Inode*> fileToSwitch(OpContext& ctx, schema::TierCommand::Switch::Reader args) {
  const InodeId ino(args.getIno());
  auto stored = ctx.storedInode(ino);
  TRY(stored);
  if (args.getEvenInTrash() && *stored != nullptr && (*stored)->trashNames != 0) return stored;
  return ctx.regularFile(ino);
}

// All copies or none. `file` is null if only snapshots hold the sources. Errors: kLeaseLost (the
// chunks have changed), kReadOnly (see below).
Result<void> switchChunks(OpContext& ctx, schema::TierCommand::Switch::Reader args, Inode* file) {
  const InodeId ino(args.getIno());
  for (auto copy : args.getCopies()) {
    auto source =
        file ? liveSource(ctx, *file, copy.getFrom()) : keptSource(ctx, ino, copy.getFrom());
    TRY(source);
    auto pool = endLoan(ctx, ChunkId(copy.getTo().getChunk()));
    TRY(pool);
    if (!*source || !*pool || pool->value != copy.getTo().getPool())
      return fail(Errc::kLeaseLost, "the file's chunks changed during the copy");
    const ChunkRecord& old = (*source)->record;
    if (!old.written && copy.getTo().getWritten()) {
      // A writer died before it reported this data. A client that still knows the source reads
      // zeros there once it is removed, and no lease tells a reader of a snapshot to look again.
      if (file == nullptr || ctx.isFrozen(*file, old.birth()))
        return fail(Errc::kReadOnly, "a snapshot holds data that its writer never reported");
      ++file->dataVersion;
      ctx.touch(*file);
    }
    putCopy(ctx, **source, copy.getTo());
    const Chunk to{copy.getFrom().getIndex(), ChunkId(copy.getTo().getChunk()), *pool,
                   copy.getTo().getWritten()};
    ctx.state().txn.put(keys::switched(to.id), encodeSwitched({ino, old.id, to}));
    discardChunk(ctx, old.id, old.pool);
  }
  return {};
}

// Restored metadata may still have the source in the file's chunk map, even if only snapshots held
// the source when it moved.
Result<std::optional<KeyedChunk>> sourceToRedo(OpContext& ctx, InodeId ino,
                                               schema::ChunkRef::Reader from) {
  constexpr uint32_t kKeptMovesRules = 25;
  auto file = ctx.storedInode(ino);
  TRY(file);
  if (*file != nullptr)
    if (auto live = liveSource(ctx, **file, from); !live || *live) return live;
  if (ctx.command().getRules() < kKeptMovesRules) return std::nullopt;
  // A large truncation hides only chunks with ids below a bound, and the copy has a higher id. So a
  // hidden source must become a version before the switch.
  auto condemned = ctx.state().chunk(ino, from.getIndex());
  TRY(condemned);
  if (const auto& c = *condemned; *file != nullptr && c && c->id.value == from.getChunk())
    discard(ctx, **file, {from.getIndex(), c->id, c->pool, c->written, false, c->spare, c->first});
  return keptSource(ctx, ino, from);
}

// Skips switches that this metadata has made already, and those of chunks that it does not know.
Result<void> redoSwitch(OpContext& ctx, schema::TierCommand::Switch::Reader args) {
  for (auto copy : args.getCopies()) {
    auto source = sourceToRedo(ctx, InodeId(args.getIno()), copy.getFrom());
    TRY(source);
    if (!*source) continue;
    const ChunkRecord& old = (*source)->record;
    const ChunkId id(copy.getTo().getChunk());
    auto lentIn = endLoan(ctx, id);
    TRY(lentIn);
    if (!*lentIn) ctx.countUse(PoolId(copy.getTo().getPool()), {.chunks = 1});
    TRY(skipChunks(ctx, id.value));
    ctx.counters().nextChunk = std::max(ctx.counters().nextChunk, id.value + 1);
    putCopy(ctx, **source, copy.getTo());
    // A pool that is newer than the dump comes back with the map, unless it was removed again.
    if (ctx.cluster().map.pool(old.pool) != nullptr)
      discardChunk(ctx, old.id, old.pool);
    else
      ctx.countUse(old.pool, {.chunks = -1});
  }
  return {};
}

}  // namespace

Result<void> tier(OpContext& ctx, schema::TierCommand::Reader command) {
  switch (command.which()) {
    case schema::TierCommand::SET:
      return setPolicy(ctx, command.getSet());
    case schema::TierCommand::PAUSE:
      if (command.getPause())
        ctx.state().txn.put(std::string(keys::kTieringPause), encodePause());
      else
        ctx.state().txn.del(std::string(keys::kTieringPause));
      return {};
    case schema::TierCommand::LEND:
      return lendChunks(ctx, command.getLend());
    case schema::TierCommand::RELEASE:
      return releaseChunks(ctx, command.getRelease());
    case schema::TierCommand::SWITCH_CHUNKS: {
      auto file = fileToSwitch(ctx, command.getSwitchChunks());
      TRY(file);
      return switchChunks(ctx, command.getSwitchChunks(), *file);
    }
    case schema::TierCommand::SWITCH_KEPT:
      return switchChunks(ctx, command.getSwitchKept(), nullptr);
    case schema::TierCommand::REPLACE_POOL:
      return replacePool(ctx, command.getReplacePool());
    case schema::TierCommand::REDO:
      for (auto one : command.getRedo()) TRY(redoSwitch(ctx, one));
      return {};
  }
  return fail(Errc::kNotSupported, "this MDS does not know that tiering command");
}

}  // namespace cairn::mds::ops
