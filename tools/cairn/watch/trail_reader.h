// Reads each audit record in order, and notices when changes are missing. One reactor thread.
#pragma once

#include "tools/cairn/command.h"
#include "tools/cairn/watch/position.h"

namespace cairn::tools::watch {

class TrailReader {
 public:
  explicit TrailReader(MdsConnection& mds) : mds_(mds) {}

  // Errors: kInvalid if the trail is off.
  Task<Result<TrailMark>> newest();

  struct Page {
    std::vector<audit::Record> records;
    bool end = false;  // there are no later records yet
    std::string gap;   // if not empty, the reason why changes after `records` are unknown
  };
  // Returns records that follow `mark`, and moves `mark` to the last of them.
  Task<Result<Page>> read(TrailMark& mark);

  // Searches the records after `mark` for sessions that expired. Sets `writerLost` on each file in
  // `files` whose writers (PendingFile::sessions) include such a session.
  Task<Result<void>> findLostWriters(const TrailMark& mark, PendingFiles& files);

 private:
  MdsConnection& mds_;
  uint64_t checkedConnection_ = 0;  // the MDS connection on which read() last checked the mark
  uint64_t nextAhead_ = 0;          // the first record that findLostWriters() has not searched
  std::map<uint64_t, uint64_t> expiredAhead_;  // record numbers, by session
};

}  // namespace cairn::tools::watch
