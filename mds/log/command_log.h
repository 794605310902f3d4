// The interface of the command log, which holds the commands that the MDS's state machine applies
// to its database. A single MDS stores the log as a ring in one file (mds/log/FORMAT.md). The
// leader of a group replicates the log (mds/group/leader.h). One reactor thread.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/env.h"
#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/base/uuid.h"
#include "common/config/live_config.h"
#include "common/reactor/task.h"

namespace cairn::mds {

inline Bytes asBytes(std::string_view text) {
  return {reinterpret_cast<const uint8_t*>(text.data()), text.size()};
}
inline std::string_view asText(Bytes bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

using VisitCommand = std::function<Result<void>(LogIndex index, Bytes command)>;

// Where a single MDS's log is stored, and which cluster and database the log must match.
struct SingleLogOptions {
  std::string path;     // one file
  uint64_t bytes = 0;   // size at creation; a multiple of kBlockSize, at least 1 MiB
  Uuid identity;        // the cluster's UUID; another cluster's log is refused
  LogIndex applied;     // the database holds the effects of every command up to this index
  bool create = false;  // create the file if it is missing and `applied` is zero
  // Optional. Receives the commands up to `applied` that the log still holds, before the replay.
  VisitCommand onSkipped = {};
};

// Files that the leader writes outside the database, and that its successor needs.
enum class FileArea : uint8_t {
  kAudit,  // the audit trail and its key
  kMoves,  // the journal of moves between pools
};
inline constexpr size_t kFileAreas = 2;

// For `cairn status`.
struct MemberStatus {
  uint32_t id = 0, pid = 0;
  std::string addr, host, version, diskKey;
  bool down = false, inSync = false;
  UsedSettings settings = {};
  // The time of day in the member's last reply, minus the leader's time when that reply arrived.
  Duration clockOffset{};
};
struct GroupStatus {
  std::vector<MemberStatus> followers;
  std::vector<std::string> problems;
};

// The part of a log that checkpoints need.
class LogSpace {
 public:
  virtual ~LogSpace() = default;
  // Lets the log drop the commands up to `upTo`. Requires: their effects are durable in the state
  // machine's database.
  virtual void trim(LogIndex upTo) = 0;
  // The fraction of the capacity that is in use, from 0 (empty) to 1 (full). While the log is full,
  // appends wait for a trim.
  [[nodiscard]] virtual double fullness() const = 0;
};

// Call close() before the log is destroyed.
class CommandLog : public LogSpace {
 public:
  // Called from the event loop with committed commands, including the commands that are replayed
  // during recovery. Each command is passed once, in log order. Commands that became durable
  // together are passed in one call. If the callback returns an error, the log stops.
  using OnCommitted = std::function<Result<void>(LogIndex first, std::span<const Bytes> commands)>;

  // Appends a command. Completes after the command is committed (durable on all members in
  // sync) AND OnCommitted has returned for it. Commands commit in call order. Errors:
  //   - kUnavailable: this member has lost the lead, and it is unknown whether the command commits.
  //   - kTooBig: nothing was appended.
  //   - Any other error stops the log permanently, and the daemon must exit. The next recovery
  //     determines whether the command was committed.
  virtual Task<Result<LogIndex>> append(Buffer command) = 0;
  // Copies the current contents of the area's files to all members in sync. Durable when it
  // completes.
  // Errors: kIo if a file cannot be copied; kUnavailable if this member has lost the lead.
  virtual Task<Result<void>> shareFiles(FileArea /*area*/) { co_return Result<void>{}; }
  // The total time in which this leader was not allowed to answer. Each call resets the total.
  virtual Duration takeMutedTime() { return {}; }
  [[nodiscard]] virtual GroupStatus group() const { return {}; }
  // Waits for pending appends; later appends fail.
  virtual Task<void> close() = 0;

  // Creates an empty log for an existing database; ignores `applied` and `create`. Durable when it
  // completes. Errors: kExists.
  static Task<Result<void>> makeSingle(Env& env, SingleLogOptions options);
  // Visits all commands in the log of a stopped MDS, in order. Errors: as for openSingle().
  static Task<Result<void>> readSingle(Env& env, std::string path, Uuid identity,
                                       VisitCommand visit);
  // Opens a single MDS's log file. Before the call completes, it passes to `onCommitted` each
  // command whose index is above `applied`. Errors:
  //   - kBusy: another process has the file open.
  //   - kWrongCluster: the log belongs to another cluster.
  //   - kNotFound: the file is missing, although commands have been applied to the database.
  //   - kCorrupt: the log is damaged, or does not continue from `applied`.
  static Task<Result<std::unique_ptr<CommandLog>>> openSingle(Env& env, SingleLogOptions options,
                                                              OnCommitted onCommitted);
};

}  // namespace cairn::mds
