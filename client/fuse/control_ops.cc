// The commands of control.h.
#include "client/fuse/control.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "client/core/throttle.h"
#include "client/fuse/asker.h"
#include "client/fuse/edge.h"
#include "common/logging/log.h"

namespace cairn::client {

namespace {

Task<Result<void>> syncMount(fuse_req_t request, Task<Result<void>> task) {
  CO_TRY(co_await std::move(task));
  fuse_reply_ioctl(request, 0, nullptr, 0);
  co_return Result<void>{};
}

template <class Argument>
Result<Argument> argumentOf(std::string_view bytes) {
  Argument argument;
  if (bytes.size() != sizeof argument) return fail(Errc::kInvalid);
  std::memcpy(&argument, bytes.data(), sizeof argument);
  return argument;
}

Task<Result<void>> listTrash(fuse_req_t request, InodeId dir, Result<TrashPage> page) {
  CO_TRY(page);
  auto& e = FuseEdge::of(request);
  CO_TRY(co_await e.fs.trash().list(dir, *page, e.callerOf(request)));
  fuse_reply_ioctl(request, 0, &*page,
                   offsetof(TrashPage, items) + page->count * sizeof(TrashItem));
  co_return Result<void>{};
}

Task<Result<void>> tellTrashLoss(fuse_req_t request, InodeId dir) {
  auto& e = FuseEdge::of(request);
  auto loss = co_await e.fs.trash().loss(dir, e.callerOf(request));
  CO_TRY(loss);
  fuse_reply_ioctl(request, 0, &*loss, sizeof *loss);
  co_return Result<void>{};
}

Task<Result<void>> restoreFromTrash(fuse_req_t request, InodeId dir, Result<TrashRestore> what) {
  CO_TRY(what);
  auto& e = FuseEdge::of(request);
  const Caller caller = e.callerOf(request);
  auto groups = caller.uid == 0 ? std::vector<uint32_t>() : supplementaryGroups(caller);
  const bool squashed = e.squashesRootTo && caller.uid == e.squashesRootTo->uid;
  if (!groups && squashed) groups.emplace();
  if (!groups) co_return fail(Errc::kAccess);  // a group can also take rights away
  const auto restored = co_await e.fs.trash().restore(dir, *what, caller, *groups);
  // Root has listed the entry, but the MDS hides it from the user that root is mapped to.
  if (!restored && squashed && restored.error().code == Errc::kNotFound)
    co_return fail(Errc::kAccess);
  CO_TRY(restored);
  fuse_reply_err(request, 0);
  co_return Result<void>{};
}

Task<Result<void>> purgeFromTrash(fuse_req_t request, InodeId dir, Result<TrashPurge> what) {
  CO_TRY(what);
  auto& e = FuseEdge::of(request);
  co_return co_await replyDone(request, e.fs.trash().purge(dir, *what, e.callerOf(request)));
}

Result<void> checkMayAsk(fuse_req_t request, QuotaOwner owner) {
  if (owner.isDefault() || !owner.known()) return fail(Errc::kInvalid);
  const Asker asker(request);
  const bool own = owner.isUser() ? asker.is(owner.id) : asker.inGroup(owner.id);
  if (!own && !asker.isRoot()) return fail(Errc::kPermission);
  return {};
}

Task<Result<void>> tellOwnerUsage(fuse_req_t request, Result<QuotaUsage> usage) {
  CO_TRY(usage);
  CO_TRY(checkMayAsk(request, usage->owner));
  CO_TRY(co_await FuseEdge::of(request).fs.ownerUsage(*usage, {}));
  fuse_reply_ioctl(request, 0, &*usage, sizeof *usage);
  co_return Result<void>{};
}

Task<Result<void>> tellScopeUsage(fuse_req_t request, InodeId dir, Result<ScopeUsage> asked) {
  CO_TRY(asked);
  CO_TRY(checkMayAsk(request, asked->usage.owner));
  auto scope = co_await FuseEdge::of(request).fs.ownerUsage(asked->usage, dir);
  CO_TRY(scope);
  asked->scope = *scope;
  fuse_reply_ioctl(request, 0, &*asked, sizeof *asked);
  co_return Result<void>{};
}

// Fails unless the caller is root, or the user of the mount's process.
Result<void> checkRunsMount(fuse_req_t request) {
  const Asker asker(request);
  if (asker.isRoot() || asker.is(::geteuid())) return {};
  return fail(Errc::kPermission);
}

Task<Result<void>> openTrace(fuse_req_t request) {
  CO_TRY(checkRunsMount(request));
  const auto pipe = FuseEdge::of(request).addTracer();
  CO_TRY(pipe);
  fuse_reply_ioctl(request, 0, &*pipe, sizeof *pipe);
  co_return Result<void>{};
}

template <class Stats>
Task<Result<void>> tellThrottleStats(fuse_req_t request, Stats (Throttle::*get)() const) {
  const Stats stats = (FuseEdge::of(request).fs.throttle().*get)();
  fuse_reply_ioctl(request, 0, &stats, sizeof stats);
  co_return Result<void>{};
}

Task<Result<void>> tellLoss(fuse_req_t request) {
  const Loss lost = FuseEdge::of(request).fs.loss();
  fuse_reply_ioctl(request, 0, &lost, sizeof lost);
  co_return Result<void>{};
}

Task<Result<void>> setLimits(fuse_req_t request, Result<RateLimits> wanted) {
  CO_TRY(wanted);
  CO_TRY(checkRunsMount(request));
  auto& e = FuseEdge::of(request);
  RateLimits limits = e.fs.throttle().limits();
  for (auto limit :
       {&RateLimits::readBytesPerSec, &RateLimits::writeBytesPerSec, &RateLimits::requestsPerSec})
    if ((*wanted).*limit != kKeepLimit) limits.*limit = (*wanted).*limit;
  CO_TRY(e.fs.throttle().set(limits));
  e.deposit();
  e.env.log.info("the rate limits were changed", {{"read", limits.readBytesPerSec},
                                                  {"write", limits.writeBytesPerSec},
                                                  {"iops", limits.requestsPerSec}});
  fuse_reply_ioctl(request, 0, nullptr, 0);
  co_return Result<void>{};
}

Task<Result<void>> tellDiskCacheStats(fuse_req_t request) {
  Filesystem& fs = FuseEdge::of(request).fs;
  if (co_await fs.awaitOpenDiskCache(1s))
    fuse_reply_ioctl(request, 0, &fs.diskCacheStats(), sizeof(DiskCacheStats));
  else
    fuse_reply_err(request, EAGAIN);
  co_return Result<void>{};
}

Task<Result<void>> awaitDiskCache(fuse_req_t request) {
  co_await FuseEdge::of(request).fs.awaitDiskCache();
  fuse_reply_ioctl(request, 0, nullptr, 0);
  co_return Result<void>{};
}

Task<Result<void>> reload(fuse_req_t request, uint64_t unique) {
  CO_TRY(checkRunsMount(request));
  const Result<void> handedOver = co_await FuseEdge::of(request).reload(unique);
  if (handedOver) {
    fuse_reply_none(request);
  } else {
    ReloadAnswer answer;
    handedOver.error().message.copy(answer.refusal, sizeof answer.refusal - 1);
    fuse_reply_ioctl(request, 0, &answer, sizeof answer);
  }
  co_return Result<void>{};
}

Task<Result<void>> prepareReplay(fuse_req_t request, uint64_t directory, Result<ReplayPlan> plan) {
  CO_TRY(plan);
  auto& e = FuseEdge::of(request);
  const uint32_t thread = FuseEdge::threadOf(request).pid;
  if (thread == 0 || thread != plan->thread) co_return fail(Errc::kPermission);
  if (!e.replays.has(thread)) CO_TRY(checkRunsMount(request));
  if (!e.openDirs.contains(directory)) co_return fail(Errc::kInvalid);
  if (e.reloading()) co_return fail(Errc::kBusy);
  e.replays.prepare(thread, directory, *plan);
  plan->session = e.fs.succession().sessionId().value;
  fuse_reply_ioctl(request, 0, &*plan, sizeof *plan);
  co_return Result<void>{};
}

void ioctl(fuse_req_t r, fuse_ino_t ino, unsigned command, void*, fuse_file_info* info, unsigned,
           const void* in, size_t size, size_t) {
  auto& e = FuseEdge::of(r);
  if (command == kSyncMount) return e.run(r, "sync", syncMount(r, e.fs.sync()));
  const std::string_view bytes(static_cast<const char*>(in), size);
  if (takeFlagIoctl(r, InodeId(ino), command, bytes)) return;
  if (command == kListTrash)
    return e.run(r, "trash_list", listTrash(r, InodeId(ino), argumentOf<TrashPage>(bytes)));
  if (command == kTrashLoss) return e.run(r, "trash_list", tellTrashLoss(r, InodeId(ino)));
  if (command == kOwnerUsage)
    return e.run(r, "quota", tellOwnerUsage(r, argumentOf<QuotaUsage>(bytes)));
  if (command == kScopeUsage)
    return e.run(r, "quota", tellScopeUsage(r, InodeId(ino), argumentOf<ScopeUsage>(bytes)));
  if (command == kOpenTrace) return e.run(r, "trace", openTrace(r));
  if (command == kThrottleStats) return e.run(r, "limit", tellThrottleStats(r, &Throttle::stats));
  if (command == kMoreThrottleStats)
    return e.run(r, "limit", tellThrottleStats(r, &Throttle::moreStats));
  if (command == kLoss) return e.run(r, "why", tellLoss(r));
  if (command == kSetLimits) return e.run(r, "limit", setLimits(r, argumentOf<RateLimits>(bytes)));
  if (command == kAwaitDiskCache) return e.run(r, "cache_wait", awaitDiskCache(r));
  if (command == kReload) return e.run(r, "reload", reload(r, e.taking()));
  if (command == kReplay)
    return e.run(r, "replay", prepareReplay(r, info->fh, argumentOf<ReplayPlan>(bytes)));
  if (command == kDiskCacheStats) return e.run(r, "cache_wait", tellDiskCacheStats(r));
  fuse_reply_err(r, ENOTTY);
}

}  // namespace

bool takeControlXattr(fuse_req_t r, InodeId ino, std::string_view name, std::string_view value) {
  auto& e = FuseEdge::of(r);
  if (name == kRestoreFromTrash)
    e.run(r, "trash_restore", restoreFromTrash(r, ino, argumentOf<TrashRestore>(value)));
  else if (name == kPurgeFromTrash)
    e.run(r, "trash_purge", purgeFromTrash(r, ino, argumentOf<TrashPurge>(value)));
  else
    return false;
  return true;
}

void addControlOps(fuse_lowlevel_ops& ops) {
  ops.ioctl = ioctl;
}

}  // namespace cairn::client
