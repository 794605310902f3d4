#include "client/core/losses.h"

#include "common/logging/log.h"

namespace cairn::client {

Result<void> Loss::allowChange() const {
  if (changes != 0)
    return fail(Errc::kIo,
                "up to " + std::to_string(changes) + " batched changes were lost with the session");
  if (lock.ino) return fail(Errc::kIo, "a file whose lock was lost is still open; see: cairn why");
  return {};
}

void Losses::addChanges(uint64_t count) {
  env_.log.error(
      "batched changes are lost; the mount refuses further changes until you run: cairn reload",
      {{"changes", count}});
  changes_ += count;
}

Losses::LockEntry Losses::addLock(LostLock lock) {
  if (!strictLocks_) {
    env_.log.warning(
        "a file lock is lost, and its process can still change other files; see the options "
        "strictlocks and relock",
        {{"inode", lock.ino.value}, {"pid", lock.pid}});
    return nullptr;
  }
  env_.log.error("a file lock is lost; the mount refuses changes until the process closes the file",
                 {{"inode", lock.ino.value}, {"pid", lock.pid}});
  auto entry = std::make_shared<const LostLock>(lock);
  locks_.push_back(entry);
  return entry;
}

Loss Losses::current() const {
  while (!locks_.empty() && locks_.front().expired()) locks_.pop_front();
  return {changes_, locks_.empty() ? LostLock{} : *locks_.front().lock()};
}

}  // namespace cairn::client
