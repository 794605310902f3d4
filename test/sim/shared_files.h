// Simulated applications (*agents*) on all mounts work on the same two files at once, without
// closing them.
//
// In the first file, all agents overwrite *slots*: fixed byte ranges, each filled with copies of
// one number. Every write of a slot stores a higher number than the previous write. Reads and
// writes of a slot must be linearizable: a read is never torn, and returns a number that the slot
// held during the read. That number is never lower than the result of an earlier read.
//
// All agents append records to the second file, the *log*. Each record must appear once and whole.
// The records of one agent must appear in the order in which that agent wrote them. A read must
// see all records that were appended before it began.
#pragma once

#include <array>
#include <memory>
#include <string>
#include <vector>

#include "client/core/filesystem.h"
#include "common/reactor/clock.h"
#include "common/reactor/task.h"

namespace cairn::sim::test {

class SharedFiles {
 public:
  static constexpr size_t kAgents = 4;
  explicit SharedFiles(uint64_t seed) : random_(seed) {}

  // Creates the files. Call once.
  Task<void> prepare(Env& env, client::Filesystem& fs);
  // `steps` operations of one agent.
  Task<void> run(size_t agent, Env& env, client::Filesystem& fs, uint64_t steps);
  // Checks all slots and records. Call it while no agent is running.
  Task<void> verify(Env& env, client::Filesystem& fs);

  [[nodiscard]] const std::string& failure() const { return failure_; }
  [[nodiscard]] bool done() const { return running_ == 0; }

 private:
  struct Slot {
    uint64_t offset = 0;
    uint32_t length = 0;
    uint64_t begun = 0;  // the largest number whose write has begun
    uint64_t seen = 0;   // the largest number that a finished write stored or a read returned
    bool writing = false;
  };
  struct Agent {
    Env* env;
    client::Filesystem* fs;
    std::shared_ptr<client::Handle> slots, log;
    size_t number;
  };
  Task<bool> step(Agent& a);
  Task<bool> writeSlot(Agent& a, Slot& slot);
  Task<bool> readSlot(Agent& a, Slot& slot);
  Task<bool> append(Agent& a);
  Task<bool> readLog(Agent& a);
  Task<bool> readAll(Agent& a, std::shared_ptr<client::Handle> h, uint64_t from, uint64_t length,
                     std::string& out);
  bool fail(const Agent& a, const std::string& what);
  bool failed(const Agent& a, const char* what, const Error& error);

  SeededRandom random_;
  std::string failure_;
  InodeId slotsFile_, logFile_;
  std::vector<Slot> slots_;
  std::array<uint64_t, kAgents> appended_{};  // for each agent: how many records it has appended
  size_t running_ = 0;
};

}  // namespace cairn::sim::test
