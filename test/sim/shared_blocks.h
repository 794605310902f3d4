// Applications on all mounts concurrently write, zero, copy and read the same few blocks. An
// operation covers one block, part of a block, or several blocks. Each block's history
// (block_history.h) must be linearizable, and a write must survive a crash if it was acknowledged
// as durable.
//
// Applications write to two files. They also copy ranges from the first file to the second, and
// truncate the second.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/core/filesystem.h"
#include "common/reactor/clock.h"
#include "common/reactor/task.h"
#include "common/sim/sim_node.h"
#include "test/sim/block_history.h"

namespace cairn::sim::test {

class SharedBlocks {
 public:
  struct Options {
    // If true, all writes use O_DIRECT, so each is durable when it returns. The contents after a
    // crash are then checked as strictly as the results of ordinary reads.
    bool direct = false;
    // If true, the pool may fill up, so writes may fail with kNoSpace. The second file is then
    // never truncated, because extending it again could fail. Requires: `direct` is true.
    bool full = false;
  };
  SharedBlocks(uint64_t seed, Options options) : random_(seed), options_(options) {}

  // Creates the files. Call once.
  Task<void> prepare(Env& env, client::Filesystem& fs);
  // Runs `steps` operations of one simulated application (agent). Ends early if its mount dies.
  Task<void> run(size_t agent, size_t mount, const SimNode& node, Env& env, client::Filesystem& fs,
                 uint64_t steps);
  // Call while no agent runs. Extends the second file to its full length, and then reads all blocks
  // of both files. Set `crashed` if all mounts have died after the last operation.
  Task<void> verify(Env& env, client::Filesystem& fs, bool crashed);
  // Checks all histories recorded so far.
  void judge();

  [[nodiscard]] const std::string& failure() const { return failure_; }
  [[nodiscard]] bool done() const { return running_ == 0; }
  // The number of writes that failed with kNoSpace.
  [[nodiscard]] uint64_t refused() const { return refused_; }

 private:
  static constexpr size_t kBlocks = 48;
  static constexpr size_t kCells = kBlocks * BlockHistory::kCells;
  enum File : uint8_t { kFrom, kTo };
  struct Cells {  // a range of a file, in cells; a cell is a quarter of a block
    size_t from = 0, to = 0;
  };
  struct Agent {
    Env* env = nullptr;
    client::Filesystem* fs = nullptr;
    size_t number = 0, mount = 0;
    const SimNode* node = nullptr;  // the mount's process, if it may be killed
    std::array<std::shared_ptr<client::Handle>, 2> files = {};
    bool direct = false;
    bool refused = false;  // its last operation failed with kNoSpace
  };
  // The entries of one operation: for each block that it touches, the index into `histories_` and
  // the operation's id in that history.
  using Noted = std::vector<std::pair<size_t, BlockHistory::Id>>;

  Task<bool> open(Agent& a);
  Task<bool> step(Agent& a);
  Task<bool> write(Agent& a, File file, Cells cells);
  Task<bool> zero(Agent& a, File file, Cells cells);
  Task<bool> truncate(Agent& a);
  Task<bool> copy(Agent& a, Cells cells);
  Task<bool> read(Agent& a, File file, Cells cells);
  Task<bool> readAll(Agent& a);
  Task<bool> fsync(Agent& a, File file);
  // Reads fewer cells than requested if the file ends first.
  Task<bool> readCells(Agent& a, File file, Cells cells, std::vector<uint64_t>& out);

  Noted note(const Agent& a, const char* what, BlockHistory::Kind kind, File file, Cells cells,
             uint64_t number = 0);
  // Records a change's outcome in the histories, unless the outcome is unknown. Returns false if
  // the agent must stop.
  bool changed(Agent& a, const char* what, File file, const Noted& noted, const Result<void>& done,
               bool durable);
  bool fail(const std::string& what);
  bool failed(const Agent& a, const char* what, const Error& error);
  Cells some();
  [[nodiscard]] uint64_t offsetOf(size_t cell) const {
    return base_ + cell * BlockHistory::kCellBytes;
  }

  SeededRandom random_;
  const Options options_;
  std::string failure_;
  uint64_t base_ = 0;  // offset of the blocks in both files
  std::array<InodeId, 2> inodes_;
  std::vector<BlockHistory> histories_;
  // The unsynced writes, by mount and file.
  std::map<std::pair<size_t, File>, Noted> unsynced_;
  uint64_t numbers_ = 0, refused_ = 0;
  size_t running_ = 0;
};

}  // namespace cairn::sim::test
