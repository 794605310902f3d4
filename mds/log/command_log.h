// The interface of the command log, which holds the commands that the MDS's state machine applies
// to its database. A *member* is a metadata server that keeps the log. The interface is designed so
// that several members could replicate the log by Raft consensus (C-Raft). The only implementation
// has a single member, and stores the log as a ring in one file (mds/log/FORMAT.md). One reactor
// thread.
#pragma once

#include <functional>
#include <memory>
#include <span>

#include "common/base/buffer.h"
#include "common/base/env.h"
#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/base/uuid.h"
#include "common/reactor/task.h"

namespace cairn::mds {

// Where a single member's log is stored, and which cluster and database the log must match.
struct SingleLogOptions {
  std::string path;     // one file
  uint64_t bytes = 0;   // size at creation; a multiple of kBlockSize, at least 1 MiB
  Uuid identity;        // the cluster's UUID; another cluster's log is refused
  LogIndex applied;     // the database holds the effects of every command up to this index
  bool create = false;  // create the file if it is missing and `applied` is zero
};

class CommandLog {
 public:
  // Called from the event loop with committed commands, including the commands that are replayed
  // during recovery. Each command is passed once, in log order. Commands that became durable
  // together are passed in one call. If the callback returns an error, the log stops.
  using OnCommitted = std::function<Result<void>(LogIndex first, std::span<const Bytes> commands)>;

  virtual ~CommandLog() = default;  // requires: close() was called
  // Appends a command. Completes after the command is committed (durable on a quorum) AND
  // OnCommitted has returned for it. Commands commit in call order. Errors:
  //   - kNotLeader: ask another member.
  //   - kUnavailable, kTimeout: it is unknown whether the command commits.
  //   - kTooBig: nothing was appended.
  //   - Any other error stops the log permanently, and the daemon must exit. The next recovery
  //     determines whether the command was committed.
  virtual Task<Result<LogIndex>> append(Buffer command) = 0;
  [[nodiscard]] virtual bool isLeader() const = 0;
  // Lets the log drop the commands up to `upTo`. Requires: their effects are durable in the state
  // machine's database.
  virtual void trim(LogIndex upTo) = 0;
  // The fraction of the capacity that is in use, from 0 (empty) to 1 (full). While the log is full,
  // append() waits for a trim.
  [[nodiscard]] virtual double fullness() const = 0;
  // Waits for pending appends; later appends fail with kCanceled.
  virtual Task<void> close() = 0;

  // Creates an empty log for an existing database; ignores `applied` and `create`. Durable when it
  // completes. Errors: kExists.
  static Task<Result<void>> makeSingle(Env& env, SingleLogOptions options);
  // Opens a single member's log file. Before it completes, it replays each command whose index is
  // above `applied` through `onCommitted`. Errors:
  //   - kBusy: another process has the file open.
  //   - kWrongCluster: the log belongs to another cluster.
  //   - kNotFound: the file is missing, although commands have been applied to the database.
  //   - kCorrupt: the log is damaged, or does not continue from `applied`.
  static Task<Result<std::unique_ptr<CommandLog>>> openSingle(Env& env, SingleLogOptions options,
                                                              OnCommitted onCommitted);
};

}  // namespace cairn::mds
