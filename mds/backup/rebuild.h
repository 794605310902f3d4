// Builds a new database from a backup: from one dump, or from a directory with dumps and change
// files. The calls block the reactor thread, so no server may run on that thread.
#pragma once

#include <string>
#include <vector>

#include "common/base/env.h"
#include "mds/state/dump.h"

namespace cairn::mds {

struct RebuildOptions {
  // The path of a dump or of a directory. A dump is used without change files. From a directory,
  // the newest intact dump is used, together with the changes that follow that dump.
  std::string source;
  // The other options apply to a directory.
  std::vector<std::string> oldLogs = {};  // of a single MDS; they may hold still later changes
  WallNs until = INT64_MAX;               // later dumps and changes are left out
  bool loseData = false;  // succeed even if there are later changes that cannot be reached
};

struct Rebuilt {
  std::string dump;       // the path of the dump that was used
  uint64_t commands = 0;  // the number of commands that were replayed after it
  WallNs time = 0;        // the database has the state of this time
  std::vector<std::string> warnings;
};

class Rebuild {
 public:
  // Finds the dumps, and changes nothing. `env` must outlive the result.
  static Result<Rebuild> plan(Env& env, RebuildOptions options);
  [[nodiscard]] Uuid cluster() const { return dumps_.front().info.cluster; }
  // Creates the database `path`, ready for service (markRestored). Call it once. Errors: kCorrupt
  // if no dump is intact, or if changes would be lost; any file system error.
  Task<Result<Rebuilt>> run(std::string path);

 private:
  struct Dump {
    std::string path;
    DumpInfo info;
  };

  Rebuild(Env& env, RebuildOptions options) : env_(env), options_(std::move(options)) {}
  Result<void> addDump(const std::string& path);
  Result<void> findDumps(const std::vector<std::string>& names);
  Result<DumpInfo> loadNewestIntact(const std::string& path);
  Task<Result<void>> replay(std::string path, DumpInfo dump);

  Env& env_;
  RebuildOptions options_;
  bool fromDirectory_ = false;
  std::vector<Dump> dumps_;  // the newest first
  std::string unreadable_;   // the name of the newest dump up to `until` whose header is unreadable
  Rebuilt result_;
};

}  // namespace cairn::mds
