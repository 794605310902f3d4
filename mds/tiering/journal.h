// Records each *switch*. A move between pools copies a chunk to a new chunk in the target pool; the
// switch then replaces the old chunk with the new chunk in the file's chunk map. The journal files
// lie beside the metadata dumps (mds/FORMAT.md). A dump may refer to old chunks that a later move
// has replaced and deleted. Without the journal, a restore would lose every file that was moved
// since the dump. The journal also records which snapshots were removed, or were lost in a restore
// (mds/server/removed_snapshots.h).
// One reactor thread; the journal files are read and written on worker threads.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "common/base/env.h"
#include "common/reactor/sync.h"
#include "mds/tiering/records.h"

namespace cairn::mds {

inline constexpr std::string_view kJournalSuffix = ".moves";

class RestoreJournal {
 public:
  using Entry = Switched;
  // A removed snapshot. Its number alone would not identify it: numbers repeat after a restore.
  struct Removal {
    uint64_t number = 0;
    int64_t takenNs = 0;
    auto operator<=>(const Removal&) const = default;
  };
  // A restore. The metadata has lost the snapshots that were taken between these two times.
  struct Loss {
    int64_t afterNs = 0, beforeNs = 0;
  };
  struct DroppedSnapshots {
    std::set<Removal> removals;
    std::vector<Loss> losses;
    [[nodiscard]] bool contains(uint64_t number, int64_t takenNs) const;
  };

  // `directory` holds the dumps. If it is the empty string, no journal is kept. `env` and `state`
  // must outlive the journal.
  RestoreJournal(Env& env, const StateMachine& state, std::string directory)
      : env_(env), state_(state), directory_(std::move(directory)), turn_(env.reactor) {}

  void add(const Entry& entry);
  void add(const Removal& removal);
  void add(const Loss& loss);
  // Writes the added entries; they are durable when the call succeeds. After a failure, the next
  // call writes the entries that are still pending.
  Task<Result<void>> flush();
  // Hands all readable switches to `redo`, in batches, the oldest first.
  using Redo = std::function<Task<Result<void>>(std::vector<Entry>)>;
  Task<Result<void>> replay(Redo redo);
  Task<Result<DroppedSnapshots>> droppedSnapshots();

 private:
  void addWithSum(const std::string& bytes);
  Task<Result<std::vector<std::string>>> days();
  Task<Result<std::string>> read(std::string day);
  // append() and prune() block the calling thread.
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
// it. A journal has one file for each day. If both places have a file for the same day, `directory`
// ends up with the entries of both. It also gets the entries of the files that `cairn mds backup`
// or a follower has set aside (*.moves.replaced*). Blocks the calling thread. The copy is durable
// when the call returns. Errors: kIo, also if either directory exists and cannot be listed.
Result<void> adoptJournal(Env& env, const std::string& dump, const std::string& directory);

}  // namespace cairn::mds
