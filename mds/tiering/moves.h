// Moves that are under way (README.md, "One move"). They live in memory only: a restart of the MDS
// ends them all. One reactor thread.
//
// A move copies chunks of a file to another pool. It completes with the *switch*, in which the
// copies replace their sources in the file's chunk map. A move may have a *hold* on the file. While
// the hold lasts, no session gets a lease on the file.
//
// Invariant: at the switch, no session has a lease on the file, and no session has held a write
// lease on the file since the move began. A chunk that only snapshots hold cannot change, so its
// move ignores leases.
#pragma once

#include <map>
#include <memory>
#include <optional>

#include "common/schema/tiering.capnp.h"
#include "mds/server/leases.h"
#include "mds/server/osd_monitor.h"
#include "mds/server/proposer.h"
#include "mds/server/victims.h"
#include "mds/tiering/journal.h"

namespace cairn::mds {

class Moves {
 public:
  // The references must outlive this object. A move is refused if a session holds a lease on the
  // file and has been silent for longer than `silence`.
  Moves(Env& env, StateMachine& state, Proposer& proposer, Leases& leases, const Sessions& sessions,
        RemovalGate& opens, const OsdMonitor& osds, RestoreJournal& journal, Duration silence);

  // Call before the first request. First calls redoJournal() if the metadata is an old copy. The
  // metadata is old after a restore from a dump. It is also old if it lists a chunk as lent,
  // although the RestoreJournal records that chunk's switch. recover() then releases all chunks
  // that are still lent (the targets of unfinished moves). Normally these chunks become garbage.
  // After a restore they are not deleted, because such a chunk may be the only copy of its data.
  Task<Result<void>> recover();
  // Redoes the switches that the RestoreJournal has and this metadata lacks. Recalls no leases.
  // Once a call has succeeded, later calls do nothing.
  Task<Result<void>> redoJournal();

  // Errors: kStale, kInvalid, kBusy (the message says what is in the way), kWouldBlock (another
  // move of the file is under way).
  Task<Result<void>> begin(schema::TierRequest::BeginMove::Reader args, Caller& caller,
                           schema::TierReply::Move::Builder reply);
  // Keeps the move alive (see sweep()). Errors: kLeaseLost (the file has changed), kBusy (the
  // target has lost an OSD), kBusyTryLater (the move has ended; a new one may succeed).
  Result<void> renew(uint64_t id);
  // Ends the move. On success the switch is durable; on any error the copies become garbage.
  // The errors include those of renew().
  Task<Result<void>> finish(schema::TierRequest::FinishMove::Reader args, Caller& caller);
  void drop(uint64_t id);
  // Drops the moves that were begun over the connection of `caller`.
  void disconnected(const Caller& caller);
  // Call several times a second. Ends moves that were not renewed for a minute, and turns the
  // unused copies of ended moves into garbage. Ends a hold after 5 s; the move continues without
  // the hold.
  Task<void> sweep();
  // Returns kBusy if a session that may hold a lease on the inode is silent. An unanswered recall
  // would cost that mount its session and its unflushed data.
  Result<void> checkRecallable(InodeId ino);

 private:
  struct Move {
    uint64_t id = 0;
    const Caller* owner = nullptr;
    InodeId ino;
    PoolId pool;
    PoolId source;              // set in a migration: the pool that is being emptied
    std::vector<ChunkId> near;  // each copy goes to the placement group of one of these
    ChunkId kept;               // set if the one source is held only by snapshots
    bool pausable = false;
    bool inRequest = true;  // true while begin() or finish() runs; only that call may end the move
    bool spoiled = false;   // set if a session gets the write lease after the move has begun
    uint64_t dataVersion = 0;
    // The map epoch in which the target chunks were lent.
    MapEpoch epoch;
    TimePoint began, heard;
    std::vector<Chunk> from, to;
    std::optional<Leases::Claim> hold;
  };
  Move* waiting(uint64_t id);
  void end(Move& move);
  Result<void> checkAllowed(const Move& move);
  Result<void> checkSources(const Move& move);
  Result<void> checkCopies(const Move& move);
  Task<Result<void>> settle(Move& move, bool hold, Caller& caller);
  Result<void> findSources(Move& move, capnp::List<uint32_t>::Reader indexes,
                           schema::TierReply::Move::Builder reply);
  Result<void> findKeptSource(Move& move, uint32_t index, schema::TierReply::Move::Builder reply);
  Task<Result<void>> lend(Move& move, schema::TierReply::Move::Builder reply);
  Task<Result<void>> switchChunks(Move& move, Caller& caller);
  Task<Result<bool>> journalHasLentChunk();
  Task<Result<void>> redo(std::vector<RestoreJournal::Entry> entries);
  Task<Result<void>> release();
  void noteSwitched(const Switched& switched);
  Task<Result<void>> flushJournal();

  Env& env_;
  StateMachine& state_;
  Proposer& proposer_;
  Leases& leases_;
  const Sessions& sessions_;
  RemovalGate& opens_;
  const OsdMonitor& osds_;
  RestoreJournal& journal_;
  const Duration silence_;
  Caller holder_;  // shared by all holds (Move::hold), which outlive the requests that took them
  std::map<InodeId, Move> moves_;
  std::vector<ChunkId> unjournaled_, toRelease_;
  bool flushFailed_ = false;  // true until the switches of a failed flushJournal() are written
  AsyncMutex redoing_;        // protects redone_
  bool redone_ = false;
  bool redoFailed_ = false;  // only the first failure is logged
};

}  // namespace cairn::mds
