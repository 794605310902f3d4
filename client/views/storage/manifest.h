// A view appends its changes to numbered *logs*, and compaction turns the logs into sorted
// *tables*. The file `manifest` lists the tables, and gives the number of the first log that is not
// yet compacted. Only the holder of the view's compaction lock changes the manifest. One reactor
// thread.
#pragma once

#include "client/views/storage/files.h"

namespace cairn::client::views::storage {

using TableId = uint64_t;  // random, so a file name is never used twice
std::string tableName(TableId id);
inline constexpr std::string_view kLogPrefix = "log.";
std::string logName(uint64_t number);

struct Manifest {
  uint64_t generation = 0;  // 0: the view has no manifest yet
  uint64_t firstLog = 1;
  std::vector<TableId> tables;  // the view's engine chooses their order
  std::string body;             // the engine's own state
};
using ManifestPtr = std::shared_ptr<const Manifest>;

std::string encodeManifest(const Manifest& manifest);
// Errors: kCorrupt, kVersion.
Result<Manifest> decodeManifest(std::string_view bytes);

class ManifestFile {
 public:
  explicit ManifestFile(Files& files) : files_(files), reading_(files.env.reactor) {}

  // Returns a manifest that was current at some moment during the call. Errors: kCorrupt if the
  // manifest file is damaged or lost; kStale if the view was removed or the metadata restored.
  Task<Result<ManifestPtr>> current();
  // Stores `next` as the next generation of the manifest. Then removes the old tables and logs that
  // `next` does not need. Durable when it completes. Requires: the new tables are finished, and all
  // logs before `next.firstLog` are sealed (take no more appends). `lock` is the handle that holds
  // the compaction lock. If that lock was lost before the call, the call fails and changes nothing.
  Task<Result<void>> publish(Manifest next, std::shared_ptr<Handle> lock);
  // Removes the files that a failed compaction has left. Requires: no table is being built.
  Task<Result<void>> removeLeftovers(std::shared_ptr<Handle> lock);

 private:
  Task<Result<bool>> wasCompacted();

  Files& files_;
  AsyncMutex reading_;
  ManifestPtr known_;
  InodeId knownIno_;
};

}  // namespace cairn::client::views::storage
