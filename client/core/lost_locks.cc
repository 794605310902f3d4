#include "client/core/lost_locks.h"

#include "common/logging/log.h"

namespace cairn::client {

LostLocks::Entry LostLocks::add(LostLock lock) {
  if (!strict_) return nullptr;
  env_.log.error("a file lock is lost; the mount refuses changes until the process closes the file",
                 {{"inode", lock.ino.value}, {"pid", lock.pid}});
  auto entry = std::make_shared<const LostLock>(lock);
  entries_.push_back(entry);
  return entry;
}

LostLocks::Entry LostLocks::oldest() const {
  while (!entries_.empty() && entries_.front().expired()) entries_.pop_front();
  return entries_.empty() ? nullptr : entries_.front().lock();
}

Result<void> LostLocks::allowChange() const {
  if (!oldest()) return {};
  return fail(refusal());
}

Error LostLocks::refusal() {
  return Error(Errc::kIo, "a file whose lock was lost is still open; see: cairn why");
}

}  // namespace cairn::client
