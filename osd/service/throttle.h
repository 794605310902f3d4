// Throttles background work (recovery, scrub). The work is done in *turns* of about 1 MiB
// (kStretch) each. Without client load, many turns run at once. While clients are served, one turn
// runs at a time, and a pause follows each turn. With these pauses, clients keep more than three
// fifths of their throughput, even with few CPUs (test/bench/failures.py). A turn that covers only
// a few blocks (Turn::covers) mostly waits for disks and hardly disturbs clients. So the pause
// after such a turn is shorter: about as long as the turn itself.
//
// Work for the most endangered data goes first. To prevent starvation, one turn in eight goes to
// the work that has waited longest.
//
// The *limit* is a maximum rate for sending data to joining OSDs (the setting osd.recovery_limit).
// Work that sends such data first waits, in a separate queue, until the limit lets it begin. The
// work holds no turn meanwhile, so a low limit never delays other turns. One reactor thread.
#pragma once

#include <algorithm>
#include <functional>
#include <list>
#include <optional>

#include "common/reactor/sync.h"
#include "osd/service/byte_budget.h"
#include "osd/service/map_state.h"

namespace cairn::osd {

// A *stretch* is the part of a chunk or shard that is worked on at a time: 256 blocks (1 MiB).
inline constexpr uint32_t kStretch = 256;

struct ThrottleOptions {
  bool rebuildFirst = false;  // ignore clients while work waits for a group that lacks redundancy
  uint64_t limitBytesPerSec = 0;  // 0: none
};

class Throttle {
 public:
  // The limit does not apply while `urgent`, which is optional, returns true.
  explicit Throttle(Reactor& reactor, std::function<bool()> urgent = {});
  Throttle(const Throttle&) = delete;
  Throttle& operator=(const Throttle&) = delete;

  // Also applies to the work that waits for the limit.
  void setOptions(ThrottleOptions options);
  // The limit, if work has waited for it within the last second; otherwise 0.
  [[nodiscard]] uint64_t slowedTo() const;

  // Call when a client's request is admitted.
  void noteClient();
  // Call when a primary replicates a client's mutation to this OSD.
  void noteMember() { lastClient_ = reactor_.now(); }
  [[nodiscard]] bool clientsServed() const;
  // The pause after a turn, as a multiple of the turn's duration: from 1 under light client load to
  // 5 under heavy load.
  [[nodiscard]] int rests() const;

  // Permission to work on about one stretch. The turn ends when the object is destroyed.
  class Turn {
   public:
    Turn(Throttle& throttle, int weight);
    Turn(Turn&& o) noexcept
        : throttle_(std::exchange(o.throttle_, nullptr)),
          weight_(o.weight_),
          blocks_(o.blocks_),
          began_(o.began_),
          charged_(o.charged_) {}
    Turn& operator=(Turn&&) = delete;
    ~Turn();
    // Declares the size of the work, if it is less than a stretch.
    void covers(uint64_t blocks) { blocks_ = std::min<uint64_t>(blocks, kStretch); }
    // Corrects the estimate that was given to limitedTurn().
    void transferred(uint64_t bytes);

   private:
    friend class Throttle;
    Throttle* throttle_;
    int weight_;
    uint64_t blocks_ = kStretch;
    TimePoint began_;
    std::optional<uint64_t> charged_;  // unset if the limit does not apply
  };
  // `weight` multiplies the pause after this turn. Use a weight above 1 if the turn keeps several
  // other OSDs busy. Those OSDs do not throttle this work themselves, so only our pause protects
  // their clients.
  // `spare`: how many more members the placement group can lose without data loss
  // (MapState::spare). Work with a lower value goes first.
  Task<Turn> turn(int weight = 1, size_t spare = MapState::kWhole);
  // Like turn(), for work that transfers about `bytes`. The wait can take minutes.
  // Requires: the caller holds no lock of a chunk, and no request waits for the caller.
  Task<Turn> limitedTurn(uint64_t bytes, int weight = 1, size_t spare = MapState::kWhole);

 private:
  struct Waiting;
  struct Queue {
    std::list<Waiting*> waiting;  // in the order in which they came
    uint64_t begun = 0;
    [[nodiscard]] Waiting* next() const;
    void wakeNext() const;
  };
  [[nodiscard]] bool limitApplies() const;
  [[nodiscard]] bool yieldsToClients() const;
  // Time until the next turn may begin, unless the state changes first.
  [[nodiscard]] Duration pause() const;

  Reactor& reactor_;
  const std::function<bool()> urgent_;
  ThrottleOptions options_;
  Queue forTurn_, forLimit_;
  ByteBudget budget_;
  TimePoint slowedUntil_{};
  size_t running_ = 0;
  TimePoint lastClient_{}, countedSince_{}, restsUntil_{};
  // The numbers of client requests in the current tenth of a second and in the previous one.
  uint32_t requests_ = 0, requestsBefore_ = 0;
};

}  // namespace cairn::osd
