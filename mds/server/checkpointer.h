// Syncs the database and trims the log. Runs when the log is half full, and within a bounded time
// after a change, so that the next start replays little. Between checkpoints, it writes buffered
// changes to the database once a second. One reactor thread.
#pragma once

#include "common/base/env.h"
#include "common/reactor/sync.h"
#include "mds/log/command_log.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

class Checkpointer {
 public:
  // `env`, `state` and `log` must outlive this object.
  Checkpointer(Env& env, StateMachine& state, CommandLog& log);

  // Call after commands were applied. Wakes run() if the log is filling up.
  void noteAppended();
  // Runs until stop(); ends with the database's error if there is one.
  Task<Result<void>> run();
  void stop();
  // Takes one checkpoint immediately.
  Task<Result<void>> checkpoint();

 private:
  StateMachine& state_;
  CommandLog& log_;
  LogIndex trimmed_;
  Event work_;
  bool stopped_ = false;
};

}  // namespace cairn::mds
