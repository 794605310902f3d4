// Takes checkpoints, so that the MDS has few commands to replay at its next start. A checkpoint
// syncs the database and trims the command log. A checkpoint is taken when the log is half full,
// and otherwise every 30 s if anything has changed. Between checkpoints, the state machine's
// buffered changes are written to the database once a second. One reactor thread.
#pragma once

#include "common/base/env.h"
#include "common/reactor/sync.h"
#include "mds/log/command_log.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

class ChangeWriter;

class Checkpointer {
 public:
  // All arguments must outlive this object. If `changes` is set, a checkpoint waits up to 500 ms
  // for `changes` to back up the commands, before it trims the log.
  Checkpointer(Env& env, StateMachine& state, LogSpace& log, ChangeWriter* changes = nullptr);

  // Call after commands were applied. Wakes run() if the log is filling up.
  void noteAppended();
  // Runs until stop(). If the database fails, ends early and returns that error.
  Task<Result<void>> run();
  void stop();
  // Takes one checkpoint immediately.
  Task<Result<void>> checkpoint();

 private:
  StateMachine& state_;
  LogSpace& log_;
  ChangeWriter* const changes_;
  LogIndex trimmed_;
  Event work_;
  bool stopped_ = false;
};

}  // namespace cairn::mds
