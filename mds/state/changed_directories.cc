#include "mds/state/changed_directories.h"

#include "mds/state/keys.h"
#include "mds/state/machine.h"
#include "mds/state/versions.h"

namespace cairn::mds {
namespace {

constexpr uint64_t kLiveState = UINT64_MAX;   // as a snapshot number, it selects the live records
constexpr size_t kMaxChangedPerPage = 32768;  // must fit into one reply

// Adds `dir` and the ancestors that it had in the snapshot `older`.
Result<void> noteChangedDirectory(State& state, InodeId dir, uint64_t older,
                                  ChangedDirectories& out) {
  while (!out.anywhere && !out.dirs.contains(dir)) {
    auto then = state.inodeAt(dir, older);
    TRY(then);
    if (!*then || (*then)->nlink == 0) break;
    out.dirs.insert(dir);
    out.anywhere = out.dirs.size() == kMaxChangedPerPage;
    dir = (*then)->parent;
  }
  return {};
}

Result<void> noteChangedInode(State& state, InodeId ino, uint64_t older, uint64_t newer,
                              ChangedDirectories& out) {
  if (out.anywhere || out.dirs.contains(ino)) return {};
  auto stored = state.inodeAt(ino, older);
  TRY(stored);
  if (!*stored || (*stored)->nlink == 0) return {};
  const Inode& then = **stored;
  if (then.isDirectory()) return noteChangedDirectory(state, ino, older, out);
  if (!then.knowsAllParents()) {
    // The removal of a name changes its directory, so a removed file needs no search.
    auto later = state.inodeAt(ino, newer);
    TRY(later);
    out.anywhere = *later && (*later)->nlink != 0;
  }
  for (InodeId dir : then.parents()) TRY(noteChangedDirectory(state, dir, older, out));
  return {};
}

}  // namespace

// Reads the indexes from the newest to the oldest. A purge between two pages moves versions only to
// older snapshots, so none is missed.
Result<ChangedDirectories> Machine::changedDirectories(InodeId before, InodeId after,
                                                       ChangedDirectories::Cursor from,
                                                       size_t limit) {
  auto first = snapshotIn(before);
  TRY(first);
  uint64_t older = (*first)->number, newer = kLiveState;
  if (inSnapshot(after)) {
    auto second = snapshotIn(after);
    TRY(second);
    newer = (*second)->number;
  }
  if (newer < older) std::swap(older, newer);
  ChangedDirectories out;
  if (from.snapshot == 0) from = {state_.snapshots.newest(newer), {}};
  if (from.snapshot < older) return out;

  auto versions = listVersions(from.snapshot, from.after, limit);
  TRY(versions);
  for (const std::string& version : *versions)
    if (const std::string key = keys::versioned(version); key[0] == keys::kInode)
      TRY(noteChangedInode(state_, InodeId(keys::be64(key, 1)), older, newer, out));
  if (!from.after) from.snapshot = state_.snapshots.newest(from.snapshot);
  if (!out.anywhere && from.snapshot >= older) out.next = from;
  return out;
}

}  // namespace cairn::mds
