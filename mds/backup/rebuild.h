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
  // The command logs of an MDS that ran without a group. They may be newer than the change files.
  std::vector<std::string> oldLogs = {};
  WallNs until = INT64_MAX;  // later dumps and changes are left out
  // Succeed even if the replay ends too early, for example because a change file is missing.
  bool loseData = false;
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
  // The name of the newest dump with an unreadable header. Dumps later than `until` do not count.
  std::string unreadable_;
  Rebuilt result_;
};

}  // namespace cairn::mds
