#include "tools/cairn/transfer/live_attributes.h"

#include <fcntl.h>

#include "tools/nbd/owner.h"

namespace cairn::tools::transfer {

namespace {

constexpr client::LockRequest kWholeFile{.owner = 1, .piece = kWholeFileLock};

std::unexpected<Error> lockedByOther() {
  return fail(Errc::kBusy,
              "the file is locked by a program, or as a volume; `cairn client files` names "
              "the machine");
}

}  // namespace

Task<Result<void>> checkUnlocked(Site& site, InodeId file) {
  auto opened = co_await site.fs.open(file, O_RDONLY, false, client::ownCaller());
  CO_TRY(opened);
  auto held = co_await site.fs.testLock(opened->handle, kWholeFile);
  co_await site.fs.release(opened->handle);
  CO_TRY(held);
  if (held->type != LockType::kNone) co_return lockedByOther();
  co_return {};
}

Task<Result<void>> lockOthersOut(Site& site, OpenFile file) {
  auto locked = co_await site.fs.lock(file, kWholeFile, nullptr);
  if (failedWith(locked, Errc::kWouldBlock)) co_return lockedByOther();
  co_return locked;
}

std::string rolledBackMark() {
  return std::string(nbd::kNoMachine) + "the volume was rolled back since its last export";
}

Task<Result<void>> markRolledBack(Site& site, InodeId file) {
  auto last = co_await site.fs.getxattr(file, nbd::kAttachedBy);
  if (failedWith(last, Errc::kNoAttribute)) co_return {};
  CO_TRY(last);
  co_return co_await site.fs.setxattr(file, nbd::kAttachedBy, rolledBackMark(), 0, false,
                                      client::ownCaller());
}

Task<Result<void>> checkSameAttributes(Site& site, InodeId original, InodeId live) {
  const Error changed(Errc::kBusy, "another program has changed its attributes meanwhile; stop it");
  auto then = co_await site.fs.getattr(original);
  CO_TRY(then);
  auto now = co_await site.fs.getattr(live);
  CO_TRY(now);
  if (now->mode != then->mode || now->uid != then->uid || now->gid != then->gid)
    co_return fail(changed);
  auto names = co_await site.fs.listxattr(live);
  CO_TRY(names);
  for (const std::string& name : *names) {
    auto value = co_await site.fs.getxattr(live, name);
    CO_TRY(value);
    if (name == nbd::kAttachedBy && *value == rolledBackMark()) continue;
    auto old = co_await site.fs.getxattr(original, name);
    if (!failedWith(old, Errc::kNoAttribute)) CO_TRY(old);
    if (!old || *old != *value) co_return fail(changed);
  }
  co_return {};
}

}  // namespace cairn::tools::transfer
