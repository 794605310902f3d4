#include "mds/server/removed_snapshots.h"

#include <algorithm>

#include "common/logging/log.h"
#include "mds/state/versions.h"

namespace cairn::mds {

// Oldest first, so that a version is not passed on to a snapshot that is about to be purged too.
Task<void> RemovedSnapshots::run(const Event& stopped) {
  constexpr uint32_t kVersionsPerCommand = 1024;
  constexpr Duration kJournalAgain = 10s;
  while (!stopped.isSet()) {
    work_.reset();
    for (InodeId ino : leases_.table().inSnapshots())
      if (!state_.inode(ino)) leases_.recall(ino);
    const auto removed = co_await journal();
    // A further removal interrupts the purge, because it must reach the journal soon.
    for (auto next = removed.begin(); next != removed.end() && !stopped.isSet();) {
      Draft draft;
      auto purge = draft.mutation().initSnapshotPurge();
      purge.setNumber(next->number);
      purge.setLimit(kVersionsPerCommand);
      auto done = co_await proposer_.propose(std::move(draft));
      if (!done && done.error().code != Errc::kNotFound) co_return;  // the log is closed
      if (!done) ++next;
      if (work_.isSet()) break;
    }
    if (unwritten_)
      (void)co_await work_.waitFor(kJournalAgain);
    else
      co_await work_.wait();
  }
  if (unwritten_) (void)co_await journal_.flush();
}

// A failure does not hold up the purge, because the cluster may need the space urgently.
Task<std::vector<Snapshot>> RemovedSnapshots::journal() {
  const auto turn = co_await journaling_.lock();
  auto removed = state_.snapshots();
  std::erase_if(removed, [](const Snapshot& s) { return !s.removed; });
  const std::set<uint64_t> before = std::exchange(journaled_, {});
  if (removed.empty() && !unwritten_) co_return removed;
  for (const Snapshot& s : removed) {
    journaled_.insert(s.number);
    if (!before.contains(s.number)) journal_.add(RestoreJournal::Removal{s.number, s.timeNs});
  }
  auto done = co_await journal_.flush();
  if (done) done = co_await proposer_.shareFiles(FileArea::kMoves);
  unwritten_ = !done;
  if (!done)
    env_.log.warning("a restore or the removal of a snapshot is not in the journal yet",
                     {{"reason", done.error().text()}});
  co_return removed;
}

// This metadata lacks every snapshot between its own newest one and the start of this server. An
// old copy may have taken snapshots since that start, before an OSD revealed it.
Task<void> RemovedSnapshots::journalLoss() {
  RestoreJournal::Loss loss{.afterNs = 0, .beforeNs = startedNs_};
  for (const Snapshot& s : state_.snapshots())
    if (s.timeNs < startedNs_) loss.afterNs = std::max(loss.afterNs, s.timeNs);
  {
    const auto turn = co_await journaling_.lock();
    journal_.add(loss);
    unwritten_ = true;
  }
  (void)co_await journal();
  if (unwritten_) kick();
}

Task<Result<void>> RemovedSnapshots::renameRevived() {
  if (renamed_) co_return {};
  const auto dropped = co_await journal_.droppedSnapshots();
  CO_TRY(dropped);
  for (const Snapshot& s : state_.snapshots()) {
    if (s.removed || !dropped->contains(s.number, s.timeNs)) continue;
    env_.log.warning("a removed snapshot is back, and may show newer data: it is renamed",
                     {{"name", s.name}, {"number", s.number}});
    Draft draft;
    draft.mutation().setSnapshotRevived(s.number);
    CO_TRY(co_await proposer_.propose(std::move(draft)));
  }
  renamed_ = true;
  co_return {};
}

}  // namespace cairn::mds
