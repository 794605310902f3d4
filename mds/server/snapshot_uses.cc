#include "mds/server/snapshot_uses.h"

#include <set>

#include "common/base/text.h"
#include "common/mirror/ledger_names.h"
#include "mds/state/path_finder.h"

namespace cairn::mds {
namespace {

constexpr Duration kLongUse = 24h;  // longer than a nightly backup
constexpr size_t kSnapshotsWithOwnAlert = 5;

// The numbers, in decimal, of the snapshots that unfinished rollbacks restore.
std::set<std::string> snapshotsBeingRestored(StateMachine& state) {
  std::set<std::string> numbers;
  const auto ledgers = state.lookup(kRootInode, kLedgers);
  if (!ledgers) return numbers;
  for (const std::string& name : state.listxattr(ledgers->ino).value_or({}))
    if (name.starts_with(kRestoringPrefix))
      numbers.insert(state.getxattr(ledgers->ino, name).value_or(""));
  return numbers;
}

}  // namespace

std::string SnapshotUses::describe(const FileLock& lock) const {
  std::string text = "client " + std::to_string(lock.owner.session.value);
  uint32_t pid = lock.piece.pid;
  if (const SessionInfo* session = state_.session(lock.owner.session)) {
    text += " on " + session->host;
    if (pid == 0) pid = session->pid;  // a command that needs no mount locks for itself
  }
  return pid == 0 ? text : text + " (process " + std::to_string(pid) + ")";
}

std::map<uint64_t, std::string> SnapshotUses::users() const {
  std::map<uint64_t, std::string> found;
  const auto restored = snapshotsBeingRestored(state_);
  for (const Snapshot& s : state_.snapshots()) {
    if (s.removed) continue;
    if (const auto lock = locks_.firstInView(s.view))
      found[s.number] = describe(*lock);
    else if (restored.contains(std::to_string(s.number)))
      found[s.number] = "an unfinished rollback";
  }
  return found;
}

Result<void> SnapshotUses::checkRemovable(const Snapshot& snapshot) {
  const auto all = users();
  const auto user = all.find(snapshot.number);
  if (user == all.end()) return {};
  firstRefusedNs_.try_emplace(snapshot.number, reactor_.wallNow());
  return fail(Errc::kBusy, "the snapshot is in use by " + user->second);
}

std::vector<HistoryEvent> SnapshotUses::alerts() {
  std::vector<HistoryEvent> all;
  if (firstRefusedNs_.empty()) return all;
  const auto inUse = users();
  std::erase_if(firstRefusedNs_, [&](const auto& entry) { return !inUse.contains(entry.first); });
  size_t overdue = 0;
  for (const Snapshot& s : state_.snapshots()) {
    const auto refused = firstRefusedNs_.find(s.number);
    if (refused == firstRefusedNs_.end()) continue;
    if (Duration(reactor_.wallNow() - refused->second) < kLongUse) continue;
    if (++overdue > kSnapshotsWithOwnAlert) continue;
    const std::string dir = PathFinder(state_).of(s.home()).value_or("");
    all.push_back({"snapshot-in-use", "snapshot." + std::to_string(s.number),
                   "the snapshot " + quotedName(s.name) + " in " +
                       (dir.empty() ? "inode " + std::to_string(s.home().value) : quotedName(dir)) +
                       " has been due for removal for over a day, but is in use by " +
                       inUse.at(s.number) +
                       "; end that use, or remove it with: cairn snapshot rm"});
  }
  if (overdue > kSnapshotsWithOwnAlert)
    all.push_back({"snapshot-in-use", "",
                   "in all, " + std::to_string(overdue) +
                       " old snapshots stay because they are in use; see: cairn snapshot ls"});
  return all;
}

}  // namespace cairn::mds
