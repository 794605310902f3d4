// The switches of chunks, in files beside the dumps of the metadata (mds/FORMAT.md). A dump names
// the sources of later moves, which are removed. Without these files a restore would lose every
// file that was moved since the dump. One reactor thread; the files are used on pool threads.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/base/env.h"
#include "common/reactor/sync.h"
#include "mds/tiering/records.h"

namespace cairn::mds {

class MoveJournal {
 public:
  using Entry = Switched;

  // `directory`: of the dumps; empty: nothing is kept. The references outlive the journal.
  MoveJournal(Env& env, const StateMachine& state, std::string directory)
      : env_(env), state_(state), directory_(std::move(directory)), turn_(env.reactor) {}

  void add(const Entry& entry);
  // All entries are durable when it succeeds. After a failure the next call writes them.
  Task<Result<void>> flush();
  [[nodiscard]] bool failing() const { return failing_; }
  // Hands all readable entries to `redo`, in batches, the oldest first.
  using Redo = std::function<Task<Result<void>>(std::vector<Entry>)>;
  Task<Result<void>> replay(Redo redo);

 private:
  // These block.
  Result<void> append(const std::string& name, std::string bytes);
  void prune();

  Env& env_;
  const StateMachine& state_;
  const std::string directory_;
  AsyncMutex turn_;
  std::string pending_;
  bool failing_ = false;
};

// For a restore: copies the journal that lies beside `dump` into `directory`, where the MDS reads
// it. Of two files of one day the longer one stays. Blocks; durable when it returns.
Result<void> adoptJournal(Env& env, const std::string& dump, const std::string& directory);

}  // namespace cairn::mds
