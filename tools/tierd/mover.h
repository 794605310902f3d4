// Moves files between pools according to a plan (planner.h), several files at once. See "One move"
// in mds/tiering/README.md. The mover does not save its progress: after a crash, the next plan
// contains the remaining moves. One reactor thread.
#pragma once

#include <deque>
#include <optional>

#include "tools/tierd/chunk_copy.h"
#include "tools/tierd/decision.h"
#include "tools/tierd/pacer.h"
#include "tools/tierd/recovery_points.h"

namespace cairn::tiering {

// A command gives up if daemons are unavailable and it has made no progress for this long.
inline constexpr Duration kCommandPatience = 30s;
inline constexpr Duration kBetweenTries = 250ms;

class Mover {
 public:
  struct Options {
    unsigned sharePercent = 10;  // see Pacer
    // True in cairn-tierd, false in commands.
    //   - True: the mover stops while tiering is paused. After a temporary error it skips the file,
    //     which a later plan then includes again.
    //   - False: the mover ignores a pause. After a temporary error it waits and retries.
    bool daemon = false;
    // Called before each file and each batch of chunks. If it returns false, the moves stop. May be
    // empty.
    std::function<bool()> wanted = {};
    // Called with the outcome of each move that was started. Possible errors:
    //   - kCorrupt: a chunk is damaged. This takes precedence over all other errors.
    //   - kStale: the file is gone.
    //   - kInterrupted: the file was used after the plan was made.
    //   - kLeaseLost: the file was changed during the copy.
    //   - kNoSpace, kCanceled, or an error from the MDS or an OSD.
    std::function<void(const Move&, const Result<void>&)> done = {};
    // Called whenever some chunks of a file have left their pool. May be empty.
    std::function<void(std::span<const FileChunk>)> moved = {};
  };

  // `link` and `stop` must outlive this object.
  Mover(Link& link, Event& stop, Options options);
  // `moves` must stay valid until run() completes.
  Task<void> run(std::span<const Move> moves);

 private:
  // A file needs a *turn* while its data is copied. The Pacer limits the number of turns.
  struct Turn {
    bool taken = false;
  };
  // Chunks of one file that are replaced by their copies in one step.
  struct Batch {
    const Move& move;
    Turn& turn;
    std::span<const FileChunk> chunks;
    bool hold = false;
    uint64_t id = 0;
    TimePoint rested{}, renewed{};
    std::map<OsdId, uint64_t> reserved = {};
  };
  // take() does nothing if the turn is already taken. release() does nothing if it is not taken.
  Task<void> take(Turn& turn, const Move& move);
  void release(Turn& turn);
  Task<void> moveAndTell(const Move& move, Turn turn);
  Task<Result<void>> moveFile(const Move& move, Turn& turn);
  [[nodiscard]] size_t chunksPerBatch(const Move& move) const;
  Task<Result<void>> moveBatch(Batch& batch);
  Task<Result<void>> copyAndSwitch(Batch& batch, schema::TierReply::Move::Reader begun);
  Task<Result<void>> reserve(Batch& batch, std::vector<ChunkCopy>& copies);
  Task<Result<void>> awaitPoints(Batch& batch, RecoveryPoints::Holders holders);
  Task<Result<void>> step(Batch& batch);
  Task<Result<void>> stepWhileWaiting(Batch& batch);
  Task<Result<void>> renew(Batch& batch);
  [[nodiscard]] bool wanted() const;

  Link& link_;
  Reactor& reactor_;
  Event& stop_;
  const Options options_;
  Pacer pacer_;
  RecoveryPoints points_;
  std::unordered_set<ChunkId> checked_;    // see ChunkCopy::share()
  size_t unfinished_ = 0;                  // files whose move has started
  size_t moving_ = 0;                      // files that have a turn
  size_t queued_ = 0;                      // files that wait for a turn
  Event oneDone_;                          // set when a turn or a move ends
  std::optional<TimePoint> stalledSince_;  // the first temporary error since a batch has moved
  bool waitedInVain_ = false;              // see reserve()
  // For each OSD, the bytes reserved for this mover's copies. The cluster map may not show these
  // bytes as used yet.
  std::map<OsdId, uint64_t> reserved_;
  // The reservations of copied batches. Each entry has a time: by then, the cluster map will show
  // the reserved bytes as used. After that time, the bytes are subtracted from `reserved_`.
  std::deque<std::pair<TimePoint, std::map<OsdId, uint64_t>>> showing_;
};

}  // namespace cairn::tiering
