#include "tools/cairn/transfer/quota_fit.h"

#include <sys/stat.h>

#include <ranges>

#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "common/config/config.h"

namespace cairn::tools::transfer {

namespace {

uint64_t chargedBytes(const DiffEntry* entry) {
  return entry != nullptr && S_ISREG(entry->mode) ? roundUp(entry->size, kBlockSize) : 0;
}

// The amount by which `change` would pass the limit, or 0.
uint64_t excessOf(UsageChange change, schema::QuotaReport::Meter::Reader meter, int64_t nowNs) {
  const uint64_t lowest = meter.getUsed() - std::min(meter.getUsed(), change.freed);
  // A usage that falls to the soft limit gets a new grace period.
  const bool softBinds =
      meter.getGraceEndsNs() != 0 && nowNs >= meter.getGraceEndsNs() && lowest > meter.getSoft();
  const uint64_t limit = softBinds ? meter.getSoft() : meter.getHard();
  if (limit == 0 || change.added == 0) return 0;
  return std::max(lowest + change.added, limit) - limit;
}

}  // namespace

RollbackUsage RollbackUsage::of(std::span<const EntryPair> pairs) {
  struct States {
    const DiffEntry *wanted = nullptr, *live = nullptr;
  };
  RollbackUsage usage;
  std::map<InodeId, States> inodes;
  for (const auto& [wanted, live, differs] : pairs) {
    if (wanted) inodes[liveOf(wanted->ino)].wanted = &*wanted;
    if (live) inodes[live->ino].live = &*live;
    if (wanted && live && wanted->place != live->place) usage.inodesAtMoves.added = 1;
  }
  for (const auto& [wanted, live] : inodes | std::views::values) {
    const uint64_t then = chargedBytes(wanted), now = chargedBytes(live);
    if (now > then) usage.bytes.freed += now - then;
    if (now < then && (live == nullptr || live->nlink == 1)) usage.bytes.added += then - now;
    if (live == nullptr) ++usage.inodes.added;
    if (wanted == nullptr) ++usage.inodes.freed;
    if (wanted == nullptr && !S_ISDIR(live->mode)) ++usage.inodesAtMoves.freed;
  }
  return usage;
}

Task<Result<void>> checkFits(Site& site, Directory dir, RollbackUsage usage) {
  // Only the quotas on one path are listed, so a second page would take thousands of them.
  auto reply = co_await site.mds.ask(
      [&](schema::MdsRequest::Builder b) { b.initQuotas().setIno(dir.ino.value); });
  if (failedWith(reply, Errc::kPermission)) co_return {};
  CO_TRY(reply);
  const auto report = reply->body<schema::MdsReply>().getQuotas();
  if (report.getCounting()) co_return {};
  const int64_t nowNs = report.getClockNs();
  for (auto quota : report.getEntries()) {
    const uint64_t bytes = excessOf(usage.bytes, quota.getBytes(), nowNs);
    const uint64_t inodes = std::max(excessOf(usage.inodes, quota.getInodes(), nowNs),
                                     excessOf(usage.inodesAtMoves, quota.getInodes(), nowNs));
    if (bytes == 0 && inodes == 0) continue;
    std::string excess = bytes != 0 ? formatBytes(bytes) : "";
    if (inodes != 0)
      excess += (bytes != 0 ? " and " : "") + std::to_string(inodes) +
                (inodes == 1 ? " inode" : " inodes");
    const std::string reason = "a rollback would exceed the quota of " +
                               quotedName(nameText(quota.getPath())) + " by " + excess +
                               ", so it has not begun";
    co_return fail(errorAt(dir.path, Error(Errc::kQuota, reason)));
  }
  co_return {};
}

}  // namespace cairn::tools::transfer
