// The data of one member, leader or follower: its database, its log and the newest GroupRecord that
// it has seen. Takes checkpoints in the background. One reactor thread.
//
// Invariant: the database has applied only commands that are both committed and durable in this
// member's log.
//
// A failure of the log or the database is permanent, and sets failed().
#pragma once

#include "mds/group/member_file.h"
#include "mds/group/options.h"

namespace cairn::mds {

class Replica {
 public:
  // The references must outlive this object.
  Replica(Env& env, const MemberOptions& options);
  // Reads the data directory, and applies the commands that are known to be committed.
  Task<Result<void>> open();
  Task<void> close();  // call it even after a failed open()

  [[nodiscard]] uint64_t token() const { return file_.token; }
  [[nodiscard]] const GroupRecord& record() const { return file_.record; }
  // Stores `record` durably, unless a newer one is stored.
  Task<Result<void>> remember(GroupRecord record);
  std::function<void()> onRecord;  // optional; called when record() has changed

  // False while a new member waits for its copy of the database. The next six functions require
  // hasData().
  [[nodiscard]] bool hasData() const { return log_ != nullptr; }
  [[nodiscard]] StateMachine& state() { return *state_; }
  [[nodiscard]] MemberLog& log() { return *log_; }
  [[nodiscard]] LogPosition applied() const;
  // The time of the last applied command; 0 if the log does not hold that command.
  [[nodiscard]] WallNs lastCommandTime() const;
  // Like MemberLog::write().
  Task<Result<void>> write(uint64_t first, std::vector<LogEntry> entries, uint64_t committed);
  // Applies the commands up to `index`. If `through` is set, passes the commands to that function,
  // which must apply them.
  Result<void> apply(uint64_t index, const CommandLog::OnCommitted& through = {});

  // Stores one part of a copy of the leader's database. `of` is the position of the last command
  // that the copy includes. Part 0 begins a new copy. With the last part, the call replaces this
  // member's database and log, atomically and durably. A part that fails deletes the copy.
  // Errors: kNoSpace if less than mds.reserve is free.
  Task<Result<void>> receive(LogPosition of, uint64_t part, bool last, Buffer records);

  // Turns periodic dumps on or off. A follower writes dumps just as the leader's Server does, and
  // so detects damage in its own database.
  void setDumping(bool on);
  [[nodiscard]] std::string dumpProblem() const;
  // The free space on the data directory's file system. It is measured once for each heartbeat.
  [[nodiscard]] uint64_t freeBytes() const { return freeBytes_; }

  // Sets failed(), and returns `error`.
  std::unexpected<Error> fatal(Error error);
  [[nodiscard]] Event& failed() { return failed_; }
  [[nodiscard]] const Error& failure() const { return failure_; }

 private:
  Task<Result<void>> update(std::function<void(MemberFile&)> change);
  Task<Result<void>> openData();
  Task<void> closeData();
  Task<Result<void>> storePart(uint64_t part, bool last, Buffer records);
  // Deletes the database that is not in use: a partial copy, or the one that a copy has replaced.
  Result<void> dropSpare();
  Task<void> takeCheckpoints();
  Task<void> measureSpace();
  [[nodiscard]] std::string databasePath(uint64_t generation) const;

  Env& env_;
  const MemberOptions& options_;
  MemberFile file_;
  AsyncMutex updating_;
  std::unique_ptr<StateMachine> state_;
  std::unique_ptr<MemberLog> log_;
  std::optional<Checkpointer> checkpointer_;
  std::optional<Backups> dumps_;
  bool dumpsOn_ = false;
  std::unique_ptr<Kv> copy_;  // the database that is arriving
  uint64_t nextPart_ = 0;
  uint64_t freeBytes_ = UINT64_MAX;
  Event failed_, closed_;
  Error failure_;
  TaskScope checkpointing_, dumping_, measuring_;
};

}  // namespace cairn::mds
