#include "mds/expiry/open_files.h"

#include "common/base/snapshot_inodes.h"
#include "common/logging/log.h"
#include "mds/server/yield.h"

namespace cairn::mds {
namespace {
// A third of the slack lies between two looks at the open files. A mark is renewed when it is
// another third old. The last third is left for delays.
constexpr int kSlackParts = 3;
}  // namespace

void OpenFileMarker::readRules() {
  shortestSlack_.reset();
  // If the rules are unreadable, assume the shortest one: a needless mark does no harm.
  const ExpiryRule shortest{.dir = {}, .afterSec = 1};
  for (const ExpiryRule& rule : state_.expiry().list().value_or(std::vector{shortest}))
    if (rule.countsOpens())
      shortestSlack_ = std::min(rule.slack(), shortestSlack_.value_or(Duration::max()));
}

Task<void> OpenFileMarker::run(Event& stopped) {
  constexpr Duration kFlushEvery = 500ms;
  for (std::optional<TimePoint> looked; !co_await stopped.waitFor(kFlushEvery);) {
    if (shortestSlack_ &&
        (!looked || env_.reactor.now() - *looked >= *shortestSlack_ / kSlackParts)) {
      // After a restart, the list of open files is complete only when all sessions have reclaimed.
      if (sessions_.unreclaimed() == 0) looked = env_.reactor.now();
      for (const SessionInfo& session : state_.sessions()) {
        for (InodeId ino : sessions_.opens().inodesOf(session.id)) pending_.insert(ino);
        co_await yieldToNetwork(env_.reactor);
      }
    }
    co_await flush();
  }
}

// Goes through the files once, so that a stream of new opens cannot keep it running.
Task<void> OpenFileMarker::flush() {
  constexpr size_t kFilesAtOnce = 256;
  constexpr Duration kLongestBatch = 1ms;  // finding the rule of a deep directory takes long
  constexpr Duration kShortestRest = 100us;
  for (InodeId last; pending_.upper_bound(last) != pending_.end();) {
    std::vector<uint64_t> files;
    RulesByDirectory known;
    const TimePoint start = env_.reactor.now();
    auto next = pending_.upper_bound(last);
    for (size_t n = 0; n < kFilesAtOnce && next != pending_.end(); ++n) {
      last = *next;
      next = pending_.erase(next);
      if (needsMark(last, known).value_or(true)) files.push_back(last.value);
      if (env_.reactor.now() - start > kLongestBatch) break;
    }
    // Clients get half of the time. The rest must not come before the proposal: until then, the
    // files are neither pending nor marked.
    const Duration rest = std::max(env_.reactor.now() - start, kShortestRest);
    if (files.empty()) {
      co_await yieldToNetwork(env_.reactor, rest);
      continue;
    }
    Draft draft(files.size());
    draft.mutation().setExpiryUsed(kj::arrayPtr(files.data(), files.size()));
    if (auto done = co_await proposer_.propose(std::move(draft)); !done) {
      env_.log.warning("cannot record the use of files", {{"reason", done.error().text()}});
      for (uint64_t ino : files) pending_.emplace(ino);
      co_return;
    }
    co_await yieldToNetwork(env_.reactor, rest);
  }
}

Result<bool> OpenFileMarker::needsMark(InodeId ino, RulesByDirectory& known) {
  if (!shortestSlack_ || viewOf(ino) != 0) return false;
  auto file = state_.inode(ino);
  if (file ? !file->isRegular() || file->nlink == 0 : file.error().code == Errc::kStale)
    return false;
  TRY(file);
  Duration slack = *shortestSlack_;  // a file with several names can lie under any rule
  if (file->parent) {
    if (!known.contains(file->parent)) {
      auto terms = state_.expiry().termsIn(file->parent);
      TRY(terms);
      known[file->parent] = terms->rule;
    }
    if (!known[file->parent].countsOpens()) return false;
    slack = known[file->parent].slack();
  }
  auto usedNs = state_.expiry().recordedUse(*file);
  TRY(usedNs);
  return *usedNs < env_.reactor.wallNow() - (slack / kSlackParts).count();
}

}  // namespace cairn::mds
