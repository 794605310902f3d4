#include "mds/tiering/moves.h"

#include <algorithm>

#include "common/logging/log.h"
#include "mds/tiering/listing.h"
#include "mds/tiering/records.h"

namespace cairn::mds {
namespace {

constexpr size_t kMaxMoves = 1024;
constexpr Duration kMoveTimeout = 60s;
constexpr Duration kLongestHold = 5s;
constexpr size_t kWordsPerCopy = 16;

schema::TierCommand::Builder tierCommandOf(Draft& draft) {
  return draft.mutation().initTier().initAs<schema::TierCommand>();
}

// Movers repeat the move after this code. Other retryable codes would make them leave this MDS.
Error moveEnded() {
  return Error(Errc::kBusyTryLater, "the metadata server has ended the move");
}

// Sets `found` if an entry switches to one of `chunks`, which are ascending. The references must
// outlive the task.
Task<Result<void>> findTarget(std::vector<RestoreJournal::Entry> entries,
                              const std::vector<ChunkId>& chunks, bool& found) {
  for (const auto& entry : entries) found |= std::ranges::binary_search(chunks, entry.to.id);
  co_return Result<void>{};
}

}  // namespace

Moves::Moves(Env& env, StateMachine& state, Proposer& proposer, Leases& leases,
             const Sessions& sessions, RemovalGate& opens, const OsdMonitor& osds,
             RestoreJournal& journal, Duration silence)
    : env_(env),
      state_(state),
      proposer_(proposer),
      leases_(leases),
      sessions_(sessions),
      opens_(opens),
      osds_(osds),
      journal_(journal),
      silence_(silence),
      redoing_(env.reactor) {
  leases_.onWriter([this](InodeId ino) {
    if (auto it = moves_.find(ino); it != moves_.end()) it->second.spoiled = true;
  });
}

Task<Result<void>> Moves::recover() {
  // First, because a chunk that is lent in a dump may have replaced its source since.
  Result<bool> old = true;
  if (!state_.mapLost()) old = co_await journalHasLentChunk();
  if (old.value_or(false)) CO_TRY(co_await redoJournal());
  auto lent = state_.tiering().lent();
  CO_TRY(lent);
  if (old)
    toRelease_ = std::move(*lent);
  else
    env_.log.warning("the copies of unfinished moves are kept until the next start",
                     {{"reason", old.error().text()}});
  auto switches = state_.tiering().unjournaled();
  CO_TRY(switches);
  for (const Switched& switched : *switches) noteSwitched(switched);
  (void)co_await flushJournal();  // sweep() tries again
  co_return co_await release();
}

// A switch ends the loan before it enters the journal. A chunk that is lent and in the journal
// therefore shows that this metadata is an old copy.
Task<Result<bool>> Moves::journalHasLentChunk() {
  auto lent = state_.tiering().lent();
  CO_TRY(lent);
  bool found = false;
  if (!lent->empty())
    CO_TRY(co_await journal_.replay(
        [&](auto entries) { return findTarget(std::move(entries), *lent, found); }));
  co_return found;
}

Task<Result<void>> Moves::redoJournal() {
  auto guard = co_await redoing_.lock();
  if (redone_) co_return Result<void>{};
  auto done = co_await journal_.replay([this](auto entries) { return redo(std::move(entries)); });
  redone_ = done.has_value();
  if (!done && !std::exchange(redoFailed_, true))
    env_.log.error("nothing is served until the journal of moves in mds.backup can be read",
                   {{"reason", done.error().text()}});
  co_return done;
}

void Moves::noteSwitched(const Switched& switched) {
  journal_.add(switched);
  unjournaled_.push_back(switched.to.id);
}

// The database keeps each switch until the journal has it.
Task<Result<void>> Moves::flushJournal() {
  const std::vector<ChunkId> ids = std::exchange(unjournaled_, {});
  auto done = co_await journal_.flush();
  if (done && !ids.empty()) done = co_await proposer_.shareFiles(FileArea::kMoves);
  std::ranges::copy(ids, std::back_inserter(done ? toRelease_ : unjournaled_));
  flushFailed_ = !done || (flushFailed_ && !unjournaled_.empty());
  co_return done;
}

Task<Result<void>> Moves::redo(std::vector<RestoreJournal::Entry> entries) {
  Draft draft((entries.size() + 1) * kWordsPerCopy);
  auto list = tierCommandOf(draft).initRedo(static_cast<uint32_t>(entries.size()));
  for (uint32_t i = 0; i < list.size(); ++i) {
    const auto& [ino, from, to] = entries[i];
    list[i].setIno(ino.value);
    auto copy = list[i].initCopies(1)[0];
    writeChunkRef({to.index, from, {}}, copy.initFrom());
    writeChunkRef(to, copy.initTo());
  }
  auto done = co_await proposer_.propose(std::move(draft));
  CO_TRY(done);
  co_return Result<void>{};
}

Result<void> Moves::checkRecallable(InodeId ino) {
  const SessionId silent = sessions_.unreclaimed() != 0 ? *sessions_.unreclaimedSessions().begin()
                                                        : leases_.silentHolder(ino, silence_);
  if (!silent) return {};
  const std::string id = std::to_string(silent.value);
  std::string who = "client " + id;
  for (const SessionInfo& s : state_.sessions())
    if (s.id == silent) who += " (" + s.mount + " on " + s.host + ")";
  return fail(Errc::kBusy, who + " may use the file, and does not answer; if it will not return, " +
                               "end its session with: cairn client evict " + id);
}

Result<void> Moves::checkAllowed(const Move& move) {
  auto paused = state_.tiering().paused();
  TRY(paused);
  if (move.pausable && (*paused || state_.map().rebalancePaused))
    return fail(Errc::kBusy, "tiering is paused");
  if (state_.mapLost()) return fail(Errc::kBusy, "the metadata is being restored");
  if (move.kept) return {};
  TRY(checkRecallable(move.ino));
  for (SessionId id : sessions_.mayHold(move.ino))
    if (!sessions_.takesLeases(id))
      return fail(Errc::kBusy, "a client without leases has the file open");
  if (!move.near.empty()) return {};  // the chunks stay in their pool, so pins do not matter
  auto path = state_.tiering().inherited(move.ino);
  TRY(path);
  const tiering::Pin pin = tiering::effective(*path, env_.reactor.wallNow()).pin;
  // A pin to a third pool does not stop a migration: these chunks are not in that pool anyway.
  const bool against = move.source ? pin.pool == move.source : pin.pool != move.pool;
  if (pin.pool && !pin.byHeat && against)
    return fail(Errc::kBusy, "the file is pinned to another pool");
  return {};
}

Result<void> Moves::checkSources(const Move& move) {
  if (move.kept) {
    auto source = state_.tiering().keptAt(move.ino, move.from.front().index, move.kept);
    TRY(source);
    if (!*source) return fail(Errc::kLeaseLost, "its snapshots were removed during the copy");
    return {};
  }
  auto file = state_.inode(move.ino);
  TRY(file);
  if (move.spoiled || file->dataVersion != move.dataVersion)
    return fail(Errc::kLeaseLost, "a client began to write during the copy");
  return {};
}

Result<void> Moves::checkCopies(const Move& move) {
  TRY(checkSources(move));
  const Pool& pool = *state_.map().pool(move.pool);  // lent chunks keep it from being removed
  for (const Chunk& copy : move.to) {
    const PlacementGroup& group = pool.pgs[pool.pgOf(copy.id).value];
    if (group.inSync() < pool.width() || group.emptied > move.epoch)
      return fail(Errc::kBusy, "pool " + pool.name + " lost an OSD during the copy");
  }
  return {};
}

Task<Result<void>> Moves::begin(schema::TierRequest::BeginMove::Reader args, Caller& caller,
                                schema::TierReply::Move::Builder reply) {
  const auto indexes = args.getIndexes();
  if (indexes.size() > tiering::kChunksPerMove) co_return fail(Errc::kInvalid, "too many chunks");
  if (args.hasNear() && args.getNear().size() != indexes.size())
    co_return fail(Errc::kInvalid, "the lists of indexes and of near chunks differ in length");
  if (args.getKept() != 0 && (indexes.size() != 1 || args.hasNear()))
    co_return fail(Errc::kInvalid, "a chunk of snapshots needs one index, and no near chunk");
  // A restore could not follow more moves.
  if (flushFailed_) CO_TRY(co_await flushJournal());
  const InodeId ino(args.getIno());
  if (moves_.contains(ino) || moves_.size() >= kMaxMoves)
    co_return fail(Errc::kWouldBlock, "another move is under way");
  Move& move = moves_[ino];
  move.owner = &caller;
  move.ino = ino;
  move.pool = PoolId(args.getPool());
  move.source = PoolId(args.getSource());
  for (uint64_t id : args.getNear()) move.near.emplace_back(id);
  move.kept = ChunkId(args.getKept());
  move.pausable = args.getPausable();
  auto begun = co_await settle(move, args.getHold(), caller);
  if (begun)
    begun = move.kept ? findKeptSource(move, indexes[0], reply) : findSources(move, indexes, reply);
  if (begun && !move.from.empty()) begun = co_await lend(move, reply);
  move.inRequest = false;
  move.began = move.heard = env_.reactor.now();
  if (!begun || move.to.empty()) end(move);
  co_return begun;
}

// Waits until the writer, if there is one, has flushed and given up its write lease.
Task<Result<void>> Moves::settle(Move& move, bool hold, Caller& caller) {
  CO_TRY(checkAllowed(move));
  if (move.kept) co_return Result<void>{};
  // The two claims are entered together: a hold that came later would queue behind the next writer.
  if (hold)
    move.hold.emplace(leases_, holder_, SessionId(), ClaimKind::kChange,
                      std::initializer_list<InodeId>{move.ino});
  Leases::Claim claim(leases_, caller, {}, hold ? ClaimKind::kChange : ClaimKind::kAcquireRead,
                      {move.ino});
  CO_TRY(co_await claim.wait());
  move.spoiled = false;
  co_return Result<void>{};
}

Result<void> Moves::findSources(Move& move, capnp::List<uint32_t>::Reader indexes,
                                schema::TierReply::Move::Builder reply) {
  auto file = state_.inode(move.ino);
  TRY(file);
  writeTierEntry(*file, reply.initFile());
  move.dataVersion = file->dataVersion;
  for (uint32_t index : indexes) {
    auto found = state_.chunks(move.ino, index, 1);
    TRY(found);
    const PoolId pool = found->empty() ? PoolId() : found->front().pool;
    if (move.near.empty()) {
      if (!pool || pool == move.pool || (move.source && pool != move.source)) continue;
    } else if (!pool || pool != move.pool) {
      return fail(Errc::kLeaseLost, "the file was truncated, or has moved to another pool");
    }
    move.from.push_back(found->front());
  }
  return {};
}

// Also chooses the *base*: the next newer version that is in the target pool, which may be the
// file's own chunk. Without such a version, the next older one serves.
Result<void> Moves::findKeptSource(Move& move, uint32_t index,
                                   schema::TierReply::Move::Builder reply) {
  auto versions = state_.tiering().keptAt(move.ino, index);
  TRY(versions);
  const auto source = std::ranges::find(*versions, move.kept, &KeyedChunk::id);
  if (source == versions->end() || source->record.pool == move.pool) return {};
  move.from.push_back({index, move.kept, source->record.pool, source->record.written});

  const auto offer = [&](const auto& chunk) {
    if (move.near.empty() && chunk.pool == move.pool && chunk.written) move.near = {chunk.id};
  };
  for (auto newer = source; newer != versions->end(); ++newer) offer(newer->record);
  if (auto own = state_.chunks(move.ino, index, 1); own && !own->empty()) offer(own->front());
  for (auto older = source; older != versions->begin();) offer((--older)->record);
  if (!move.near.empty()) reply.setBase(move.near.front().value);
  return {};
}

Task<Result<void>> Moves::lend(Move& move, schema::TierReply::Move::Builder reply) {
  move.epoch = state_.map().epoch;
  Draft draft(kMaxScarceOsds + kWordsPerCopy + move.near.size());
  const auto& scarce = osds_.scarce();
  if (scarce.contains(move.pool)) writeScarceOsds(scarce.at(move.pool), draft.command());
  auto command = tierCommandOf(draft).initLend();
  command.setPool(move.pool.value);
  command.setCount(static_cast<uint32_t>(move.from.size()));
  auto near = command.initNear(static_cast<uint32_t>(move.near.size()));
  for (uint32_t i = 0; i < near.size(); ++i) near.set(i, move.near[i].value);
  auto answer = co_await proposer_.propose(std::move(draft));
  CO_TRY(answer);
  FlatReader reader({reinterpret_cast<const uint8_t*>(answer->data()), answer->size()});
  const auto lent = reader.root<schema::MdsReply>().getChunks().getChunks();
  auto copies = reply.initCopies(lent.size());
  for (uint32_t i = 0; i < lent.size(); ++i) {
    move.to.push_back({move.from[i].index, ChunkId(lent[i].getChunk()), move.pool});
    writeChunkRef(move.from[i], copies[i].initFrom());
    writeChunkRef(move.to[i], copies[i].initTo());
  }
  move.id = move.to.front().id.value;  // unique, also over restarts
  reply.setId(move.id);
  co_return Result<void>{};
}

Moves::Move* Moves::waiting(uint64_t id) {
  for (auto& [ino, move] : moves_)
    if (move.id == id && !move.inRequest) return &move;
  return nullptr;
}

Result<void> Moves::renew(uint64_t id) {
  Move* move = waiting(id);
  if (move == nullptr) return fail(moveEnded());
  move->heard = env_.reactor.now();
  return checkCopies(*move);
}

Task<Result<void>> Moves::finish(schema::TierRequest::FinishMove::Reader args, Caller& caller) {
  const auto written = args.getWritten();
  Move* move = waiting(args.getMove());
  if (move == nullptr) co_return fail(moveEnded());
  Result<void> done = fail(Errc::kInvalid, "the move has a different number of copies");
  if (written.size() == move->to.size()) {
    for (uint32_t i = 0; i < written.size(); ++i) move->to[i].written = written[i];
    move->inRequest = true;
    done = co_await switchChunks(*move, caller);
  }
  end(*move);
  if (done) (void)co_await flushJournal();  // the switch stands; begin() reports the failure
  co_return done;
}

Task<Result<void>> Moves::switchChunks(Move& move, Caller& caller) {
  CO_TRY(checkCopies(move));  // spares the clients a needless recall
  CO_TRY(checkAllowed(move));
  std::optional<Leases::Claim> claim;
  if (!move.hold && !move.kept) {
    claim.emplace(leases_, caller, SessionId(), ClaimKind::kChange,
                  std::initializer_list<InodeId>{move.ino});
    CO_TRY(co_await claim->wait());
    CO_TRY(checkCopies(move));
    CO_TRY(checkAllowed(move));
  }
  // A claim does not keep a client without leases from opening the file and learning the old ids.
  const RemovalGate::Guard closed = opens_.enter(move.ino);
  Draft draft((move.to.size() + 1) * kWordsPerCopy);
  auto tier = tierCommandOf(draft);
  auto command = move.kept ? tier.initSwitchKept() : tier.initSwitchChunks();
  command.setIno(move.ino.value);
  command.setEvenInTrash(static_cast<bool>(move.source));
  auto copies = command.initCopies(static_cast<uint32_t>(move.to.size()));
  for (uint32_t i = 0; i < copies.size(); ++i) {
    writeChunkRef(move.from[i], copies[i].initFrom());
    writeChunkRef(move.to[i], copies[i].initTo());
  }
  auto done = co_await proposer_.propose(std::move(draft));
  CO_TRY(done);
  for (size_t i = 0; i < move.to.size(); ++i) noteSwitched({move.ino, move.from[i].id, move.to[i]});
  move.to.clear();
  co_return Result<void>{};
}

void Moves::end(Move& move) {
  for (const Chunk& copy : move.to) toRelease_.push_back(copy.id);
  moves_.erase(InodeId(move.ino));
}

void Moves::drop(uint64_t id) {
  if (Move* move = waiting(id)) end(*move);
}

void Moves::disconnected(const Caller& caller) {
  for (auto it = moves_.begin(); it != moves_.end();)
    if (Move& move = it++->second; move.owner == &caller && !move.inRequest) end(move);
}

Task<void> Moves::sweep() {
  const TimePoint now = env_.reactor.now();
  for (auto it = moves_.begin(); it != moves_.end();) {
    Move& move = it++->second;
    if (move.inRequest) continue;
    if (now - move.began > kLongestHold) move.hold.reset();
    if (now - move.heard > kMoveTimeout) end(move);
  }
  if (flushFailed_) (void)co_await flushJournal();  // begin() reports the failure
  (void)co_await release();  // fails only with the log; the next start releases the chunks
}

Task<Result<void>> Moves::release() {
  if (toRelease_.empty()) co_return Result<void>{};
  const std::vector<ChunkId> ids = std::exchange(toRelease_, {});
  Draft draft(ids.size() + kWordsPerCopy);
  auto list = tierCommandOf(draft).initRelease(static_cast<uint32_t>(ids.size()));
  for (uint32_t i = 0; i < list.size(); ++i) list.set(i, ids[i].value);
  auto done = co_await proposer_.propose(std::move(draft));
  CO_TRY(done);
  co_return Result<void>{};
}

}  // namespace cairn::mds
