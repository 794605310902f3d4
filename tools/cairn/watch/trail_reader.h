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

 private:
  MdsConnection& mds_;
  uint64_t checkedConnection_ = 0;  // its server is known to have the marked record
};

}  // namespace cairn::tools::watch
