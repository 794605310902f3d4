// Appends the applied commands to change files (change_file.h), once a second. No command waits for
// these writes. While the files cannot be written, commands stay in memory up to a limit. Above the
// limit the oldest are dropped, which leaves a *gap* in the files. One reactor thread; the files
// are written on a worker thread.
#pragma once

#include <deque>
#include <set>

#include "common/base/env.h"
#include "common/reactor/sync.h"
#include "mds/backup/change_file.h"
#include "mds/backup/options.h"

namespace cairn::mds {

class ChangeWriter {
 public:
  // `env` must outlive this object. `state` identifies the last command that the database has
  // applied.
  ChangeWriter(Env& env, BackupOptions options, Uuid cluster, CommandMark state);

  // False if the options ask for no automatic backups. The writer then does nothing.
  [[nodiscard]] bool on() const { return options_.automatic(); }
  // Call for each command, in order. The database may already contain the effects of the first
  // command. That command is then not written; it only identifies the state to which the second
  // command applies.
  void add(LogIndex index, Bytes command);
  // Runs until stop(), and then writes the remaining commands.
  Task<void> run();
  void stop();
  // Asks run() to write at once. Returns true when the commands that were added before the call are
  // durable. Returns false after a failed write, or after `patience`.
  Task<bool> flush(Duration patience);

  // Increments gaps() for each deleted file that may have held commands after `dumped`. Covers the
  // files that this writer has made, and those that an earlier call has seen.
  Task<void> findDeletedFiles(LogIndex dumped);
  // Grows whenever the files may have got a gap.
  [[nodiscard]] uint64_t gaps() const { return gaps_; }
  // For `cairn status`: why the last write failed. Empty if it succeeded.
  [[nodiscard]] const std::string& problem() const { return problem_; }
  // True if the running round of writes has taken over 10 s.
  [[nodiscard]] bool stalled() const {
    return roundBegan_ && env_.reactor.now() - *roundBegan_ > 10s;
  }

 private:
  struct OpenFile {
    std::string name;
    LogIndex first;
    uint64_t bytes = 0;
  };

  Task<Result<void>> writePending();
  Task<Result<void>> write(const ChangeBlock& block);

  Env& env_;
  const BackupOptions options_;
  const Uuid cluster_;
  CommandMark last_;
  std::deque<ChangeBlock> pending_;
  std::optional<ChangeBlock> writing_;  // older than pending_; stays set after a failed write
  std::optional<OpenFile> file_;
  std::set<std::string> known_;  // the names of the change files that should exist
  uint64_t gaps_ = 0;
  std::string problem_;
  Event work_;
  std::optional<TimePoint> roundBegan_;
  std::shared_ptr<Event> roundEnded_;  // set at the end of the next round of writes that begins
  bool stopped_ = false;
};

}  // namespace cairn::mds
