// The path of a change: command -> log -> state machine -> reply. The Proposer stamps each command
// with this server's time and a random number. It returns each reply to the caller that proposed
// the command. One reactor thread.
//
// Command times can go backwards: after a restart, and if the clock is set back by more than a
// minute. Only the log index gives the order of commands.
//
// When a command is applied, its random number identifies the propose() call that waits for it. The
// log index cannot serve this purpose, because propose() learns the index only after the command is
// applied. The order of the commands does not help either. With a replicated log, a server also
// applies commands that another server proposed, and no local propose() waits for those commands.
#pragma once

#include <functional>
#include <unordered_map>

#include "common/base/env.h"
#include "common/reactor/sync.h"
#include "mds/log/command_log.h"
#include "mds/server/flat_message.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

// A command under construction. `words` is the room for its variable-size fields, in 8-byte words.
class Draft {
 public:
  explicit Draft(size_t words = 64) : message_(words + kFixedWords) {}
  schema::Command::Builder command() { return message_.root<schema::Command>(); }
  schema::Mutation::Builder mutation() { return command().getMutation(); }
  Result<Buffer> finish(BufferPool& buffers) { return message_.finish(buffers); }

 private:
  static constexpr size_t kFixedWords = 32;
  FlatBuilder message_;
};

class Proposer {
 public:
  // Called for every applied command, in order, before the command's propose() returns. Also called
  // for the commands that are replayed when the MDS starts.
  using Observer = std::function<void(schema::Command::Reader, const Applied&)>;
  // Called at the end of onCommitted(), after all commands of that call were applied.
  using AfterGroup = std::function<void()>;

  // `env` and `state` must outlive this object.
  Proposer(Env& env, StateMachine& state, Observer observer, AfterGroup afterGroup);
  // Sets the log for all later commands. `log` must outlive every propose().
  void attach(CommandLog& log) { log_ = &log; }
  // Makes `time` the lower bound for the timestamps of later commands. The bound is dropped if the
  // clock is more than a minute behind `time`.
  void continueFrom(WallNs time) { lastTimeNs_ = time; }

  // Called by CommandLog with committed commands. Applies them to the state machine.
  Result<void> onCommitted(LogIndex first, std::span<const Bytes> commands);

  // Logs and applies the command. Returns the state machine's serialized MdsReply (see Applied), or
  // the command's Error. The command is durable when the call completes. If an error stops the log,
  // onFatal is called before propose() returns. After StateMachine::failure(), the call logs
  // nothing, and calls onFatal.
  Task<Result<std::string>> propose(Draft draft);
  // See CommandLog::shareFiles(). Call after writing records to the area's files, and before
  // proposing the command that deletes those records from the database.
  Task<Result<void>> shareFiles(FileArea area) { return log_->shareFiles(area); }

  // Called once when the log or the database has failed: no further change is possible.
  std::function<void(const Error&)> onFatal;

  [[nodiscard]] uint64_t proposed() const { return proposed_; }
  // The age of the oldest command that waits for the log; 0 if no command waits.
  [[nodiscard]] Duration longestWait() const;

 private:
  struct Waiting {
    Applied* result;
    TimePoint since;
  };
  void fatal(const Error& error);

  Env& env_;
  StateMachine& state_;
  Observer observer_;
  AfterGroup afterGroup_;
  CommandLog* log_ = nullptr;
  std::unordered_map<uint64_t, Waiting> waiting_;  // by the command's random number
  int64_t lastTimeNs_ = 0;
  uint64_t proposed_ = 0;
  bool failed_ = false;
};

// Applies `commands` to `state`. Use it for CommandLog::OnCommitted if no request waits for the
// results.
Result<void> applyCommands(Env& env, StateMachine& state, LogIndex first,
                           std::span<const Bytes> commands);

}  // namespace cairn::mds
