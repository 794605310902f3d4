#include "tools/cairn/transfer/live_attributes.h"

#include <fcntl.h>

#include <algorithm>
#include <iostream>

#include "common/base/text.h"
#include "tools/gateway/s3/bucket_settings.h"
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

Task<Result<void>> warnOfBucketChanges(Site& site, Directory dir,
                                       const std::vector<std::string>& present,
                                       const std::map<std::string, std::string>& wanted) {
  std::vector<std::string_view> settings(std::from_range, kBucketProtections);
  settings.append_range(kBucketSettings);
  std::string changes;
  for (const std::string_view setting : settings) {
    const std::string name = std::string(kS3Prefix).append(setting);
    const bool has = std::ranges::contains(present, name), gets = wanted.contains(name);
    if (!has && !gets) continue;
    if (has && gets) {
      auto value = co_await site.fs.getxattr(dir.ino, name);
      CO_TRY(value);
      if (*value == wanted.at(name)) continue;
    }
    changes.append(changes.empty() ? "" : ", ").append(setting).append(gets ? "" : " (removed)");
  }
  if (!changes.empty())
    std::cerr << "cairn: warning: the bucket " << quotedName(dir.path)
              << " gets its earlier S3 settings; check these: " << changes << "\n";
  co_return {};
}

}  // namespace cairn::tools::transfer
