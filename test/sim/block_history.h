// Records the operations on one shared 4 KiB block and checks that they are linearizable. That is,
// some sequential order of the operations must explain the result of every read. If operation A
// ended before operation B began, A must precede B in that order. An operation that got no reply
// may have taken effect at any time since it began, or may never take effect.
//
// Kind::kCopy copies the block from one file to a second file. So a BlockHistory tracks two blocks:
// one in each file.
//
// The check runs after the recording. It goes through the *events* (the begin and the end of each
// operation) in time order. It keeps the set of all states that some valid order of the operations
// can reach. To keep that set small, the check applies a change as late as possible: when the
// change ends, or when another operation depends on the change (G. Lowe, "Testing for
// linearizability", 2017). No I/O.
#pragma once

#include <array>
#include <cstdint>
#include <limits>
#include <set>
#include <string>
#include <vector>

#include "common/base/units.h"

namespace cairn::sim::test {

class BlockHistory {
 public:
  // A cell is a part of a block and holds one number. 0 stands for zeros.
  static constexpr size_t kCells = 4;
  static constexpr uint64_t kCellBytes = kBlockSize / kCells;
  // The cells of the first file's block, followed by the cells of the second file's block.
  using Content = std::array<uint64_t, 2 * kCells>;
  static constexpr size_t kFrom = 0, kTo = kCells;

  explicit BlockHistory(const Content& initial = {}) { restart(initial); }

  enum class Kind : uint8_t { kRead, kWrite, kCopy };
  struct Op {
    Kind kind = Kind::kRead;
    uint8_t cells = 0;    // bit mask of the cells that it reads or changes
    uint64_t number = 0;  // the value that a write stores in those cells
  };
  using Id = size_t;

  // ---- Recording ----
  Id begin(Op op, std::string who);
  void end(Id id);  // the operation succeeded
  // Ends a read that returned `found`. `seen` is a bit mask of the cells that lay before the end of
  // the file. Only these cells are checked.
  void endRead(Id id, const Content& found, uint8_t seen = 0xff);
  // The operation failed. It may have taken effect before this call, but cannot do so later.
  void refuse(Id id);
  // Marks an operation as one that survives any crash. The operation must have succeeded (end()).
  void durable(Id id);

  // ---- Checks: return the violation, or an empty string ----
  [[nodiscard]] std::string check();
  // Checks the content `found` after a crash of the whole cluster or of all mounts, and starts a
  // new history.
  //  - If every successful change was durable, the check is as strict as without a crash.
  //  - Otherwise each cell is checked separately. A cell may hold its initial value, or a value
  //    that some change wrote to it. But a value is ruled out if a durable change has definitely
  //    overwritten it.
  [[nodiscard]] std::string crashed(const Content& found);

 private:
  static constexpr size_t kNever = std::numeric_limits<size_t>::max();
  struct Done {
    Op op;
    std::string who;
    size_t begun = 0, ended = kNever;  // positions in events_
    bool refused = false, durable = false;
    Content found{};
  };
  // One possible outcome of the events so far.
  struct State {
    Content now{};
    uint64_t done = 0;  // bit i is set if the pending operation open_[i] has taken effect
    // Values that pending copies have read and not yet written.
    std::vector<std::pair<size_t, std::array<uint64_t, kCells>>> copied = {};
    auto operator<=>(const State&) const = default;
  };
  using States = std::set<State>;

  void restart(const Content& initial);
  void lookAround(State& s) const;
  [[nodiscard]] std::vector<State> steps(const State& s) const;
  [[nodiscard]] States after(size_t place, bool maybe) const;
  [[nodiscard]] bool mayHold(size_t cell, uint64_t number) const;
  [[nodiscard]] bool overtaken(size_t cell, size_t ended, size_t before) const;
  // Formats an error message that lists the most recent of the first `count` events.
  [[nodiscard]] std::string story(const std::string& what, size_t count) const;

  Content initial_{};
  std::vector<Done> ops_;
  std::vector<Id> events_;  // in time order; one entry for an operation's begin, one for its end
  std::vector<Id> open_;    // pending operations during the check; kNever: a free entry
  States states_;
};

}  // namespace cairn::sim::test
