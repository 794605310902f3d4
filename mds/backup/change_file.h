// A *change file* holds consecutive commands in compressed blocks (README.md, mds/FORMAT.md). A
// dump and the commands that follow it give a later state. Any thread. A function with the
// parameter `files` blocks the calling thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/kv/kv.h"
#include "mds/log/command_log.h"
#include "mds/state/dump.h"

namespace cairn::mds {

// The maximum number of commands in one file. A file's name contains the index of its first
// command. So the name alone shows whether the file may hold commands that follow a given dump.
inline constexpr uint64_t kCommandsPerChangeFile = 1u << 16;

// `first` is the index of the file's first command. The names of one cluster sort by that index.
std::string changeFileName(Uuid cluster, LogIndex first, uint64_t random);
// An index above all commands in the file. nullopt if `name` is not a change file of `cluster`.
std::optional<LogIndex> endOfChangeFile(std::string_view name, Uuid cluster);

// Requires: the MDS has logged `command`, so it is well-formed.
CommandMark markOfCommand(LogIndex index, Bytes command);

struct ChangeBlock {
  CommandMark before;  // the state to which the first command applies
  WallNs time = 0;     // of the first command
  uint64_t count = 0;
  std::string commands = {};

  void add(Bytes command);
  // The bytes to append to the file `name`.
  [[nodiscard]] std::string encode(std::string_view name) const;
};

// Follows the commands that continue a dump. Ignores repeated commands. Also ignores commands that
// do not continue the chain, such as those that a restore has abandoned.
class ChangeChain {
 public:
  // `visit` receives each command of the chain once, in order. The chain ends before the first
  // command that is later than `until`.
  ChangeChain(const DumpInfo& dump, WallNs until, VisitCommand visit);

  // Extends the chain by the change files in `directory`. Fails only with an error of `visit`.
  Result<void> followFiles(leveldb::Env& files, const std::string& directory);
  // If the chain ends at the state `before`, extends the chain by `command`. Fails only with an
  // error of `visit`.
  Result<void> offer(CommandMark before, Bytes command);

  [[nodiscard]] CommandMark end() const { return end_; }
  // The time of the chain's last command, or of the dump if that is later.
  [[nodiscard]] WallNs time() const { return time_; }
  // The latest time, up to `until`, of any command that was seen. If it is after time(), the chain
  // has ended at a gap, or the server's clock was set back.
  [[nodiscard]] WallNs latestSeen() const { return latestSeen_; }
  // Describes each file that the chain may need, and that could not be read at all.
  [[nodiscard]] const std::vector<std::string>& unreadable() const { return unreadable_; }
  // The files that the chain may need, and that have bytes outside intact blocks.
  [[nodiscard]] const std::vector<std::string>& damaged() const { return damaged_; }

 private:
  Result<void> followBlock(std::string_view body);
  void see(WallNs time);

  const DumpInfo dump_;
  const WallNs until_;
  const VisitCommand visit_;
  CommandMark end_;
  WallNs time_, latestSeen_ = 0;
  std::vector<std::string> unreadable_, damaged_;
};

}  // namespace cairn::mds
