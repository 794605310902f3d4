// Makes the moves of a plan, several files at once (mds/tiering/README.md, "One move"). It stores
// nothing: after a crash the next plan names what is left. One reactor thread.
#pragma once

#include <deque>

#include "tools/tierd/chunk_copy.h"
#include "tools/tierd/decision.h"
#include "tools/tierd/pacer.h"

namespace cairn::tiering {

class Mover {
 public:
  struct Options {
    unsigned sharePercent = 10;  // see Pacer
    // For cairn-tierd: obeys the pause, and leaves to the next pass what a command waits for.
    bool daemon = false;
    // Asked before each file and each batch of chunks. May be empty.
    std::function<bool()> wanted = {};
    // Told of each file that was begun. Errors: kStale (the file is gone), kInterrupted (it was
    // used since the plan), kLeaseLost (during the copy), kNoSpace, kCanceled, and those of the
    // daemons.
    std::function<void(const Move&, const Result<void>&)> done = {};
  };

  // `link` and `stop` outlive it.
  Mover(Link& link, Event& stop, Options options);
  // `moves` outlives the call.
  Task<void> run(std::span<const Move> moves);

 private:
  // Chunks of one file that are switched together.
  struct Batch {
    const Move& move;
    std::span<const FileChunk> chunks;
    bool hold = false;
    uint64_t id = 0;
    TimePoint rested{}, renewed{};
    std::map<OsdId, uint64_t> reserved = {};
  };
  Task<void> moveAndTell(const Move& move);
  Task<Result<void>> moveFile(const Move& move);
  Task<Result<void>> moveBatch(Batch& batch);
  Task<Result<void>> copyAndSwitch(Batch& batch, schema::TierReply::Move::Reader begun);
  Task<Result<void>> reserve(Batch& batch, std::vector<ChunkCopy>& copies);
  Task<Result<void>> step(Batch& batch);
  Task<Result<void>> renew(Batch& batch);
  [[nodiscard]] bool wanted() const;

  Link& link_;
  Reactor& reactor_;
  Event& stop_;
  const Options options_;
  Pacer pacer_;
  size_t moving_ = 0;
  Event oneDone_;
  TimePoint progressed_;
  // Bytes that the map may not show yet, and when it will show those of finished batches.
  std::map<OsdId, uint64_t> reserved_;
  std::deque<std::pair<TimePoint, std::map<OsdId, uint64_t>>> showing_;
};

}  // namespace cairn::tiering
