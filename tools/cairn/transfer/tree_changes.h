// Describes the difference between two snapshots of a directory as steps.
#pragma once

#include "tools/cairn/transfer/file_changes.h"
#include "tools/cairn/transfer/resume_point.h"

namespace cairn::tools::transfer {

// The progress of a stream, in bytes of the changed files. Holes and unchanged blocks count too.
struct Coverage {
  uint64_t doneBytes = 0, totalBytes = 0;
  [[nodiscard]] std::string text() const;
};

// Like pairEntries(), with one exception. The root of the filesystem has a directory that stores
// the ledgers (ledger.h). The result shows that directory as empty and as never changing. Ledgers
// are not copied because they describe the inodes of this cluster, and each transfer changes them.
Task<Result<std::vector<EntryPair>>> copiedEntries(MdsConnection& mds, InodeId before,
                                                   InodeId after);

// Produces the steps that turn `before` into `after`. If `before` is unset, the steps start from an
// empty directory. The returned StepSource fails with kStale if one of the snapshots is removed
// meanwhile, or if its steps do not lead to the point `resume`. It keeps `coverage` up to date.
StepSource treeChanges(Site& site, InodeId before, InodeId after, Reach reach,
                       std::optional<ResumePoint> resume = {}, Coverage* coverage = nullptr);

Stat statOf(const DiffEntry& entry);

}  // namespace cairn::tools::transfer
