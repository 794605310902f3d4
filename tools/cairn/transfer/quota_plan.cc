#include "tools/cairn/transfer/quota_plan.h"

#include <sys/stat.h>

#include "common/base/text.h"
#include "common/config/config.h"

namespace cairn::tools::transfer {

namespace {

// The applier frees first, and adds afterwards.
struct UsageChange {
  uint64_t freed = 0, added = 0;
};

uint64_t chargedBytes(uint32_t mode, uint64_t size) {
  return S_ISREG(mode) ? roundUp(size, kBlockSize) : 0;
}

// The amount by which `change` would pass the limit, or 0.
uint64_t excessOf(UsageChange change, schema::QuotaReport::Meter::Reader meter, int64_t nowNs) {
  const uint64_t lowest = meter.getUsed() - std::min(meter.getUsed(), change.freed);
  // A usage that falls to the soft limit gets a new grace period.
  const bool softBinds =
      meter.getGraceEndsNs() != 0 && nowNs >= meter.getGraceEndsNs() && lowest > meter.getSoft();
  const uint64_t limit = softBinds ? meter.getSoft() : meter.getHard();
  if (limit == 0 || change.added == 0) return 0;
  return std::max(saturatedSum(lowest, change.added), limit) - limit;
}

}  // namespace

struct QuotaPlan::Usage {
  UsageChange bytes, inodes;
  // Entries that move wait in a temporary directory, which takes an inode.
  UsageChange atFirstMove;  // of inodes, until that directory is made
  UsageChange atLastMove;   // until it is removed; assumes that all new directories exist by then
};

QuotaPlan::Existing::Existing(const client::Attr& attr)
    : ino(attr.ino), mode(attr.mode), size(attr.size) {}

void QuotaPlan::noteFound(uint64_t node, const client::Attr& attr) {
  nodes_[node].found.emplace(attr);
}

void QuotaPlan::noteRemoval(const client::Attr& attr) {
  removed_.emplace(attr.ino, attr);
  if (!moves_) removedBeforeMoves_.insert(attr.ino);
}

// Assumes that each file is charged to these quotas, although it may have a name outside of them.
QuotaPlan::Usage QuotaPlan::usage() const {
  Usage usage;
  std::set<InodeId> kept;
  uint64_t newDirectories = 0;
  for (const auto& [number, node] : nodes_) {
    if (!node.wanted) continue;
    const uint64_t present = node.found ? chargedBytes(node.found->mode, node.found->size) : 0;
    const uint64_t wanted = chargedBytes(node.wanted->mode, node.wanted->size);
    usage.bytes.freed += present - std::min(present, wanted);
    usage.bytes.added += wanted - std::min(present, wanted);
    if (node.found) {
      kept.insert(node.found->ino);
      continue;
    }
    ++usage.inodes.added;
    if (S_ISDIR(node.wanted->mode)) ++newDirectories;
  }
  for (const auto& [ino, inode] : removed_) {
    if (kept.contains(ino)) continue;
    usage.bytes.freed += chargedBytes(inode.mode, inode.size);
    ++usage.inodes.freed;
    if (removedBeforeMoves_.contains(ino)) ++usage.atFirstMove.freed;
  }
  if (!moves_) return usage;
  usage.atFirstMove.added = 1;
  usage.atLastMove = {usage.inodes.freed, newDirectories + 1};
  return usage;
}

Task<Result<void>> QuotaPlan::checkFits(Site& site, Directory top) const {
  // Only the quotas on one path are listed, so a second page would take thousands of them.
  auto reply = co_await site.mds.ask(
      [&](schema::MdsRequest::Builder b) { b.initQuotas().setIno(top.ino.value); });
  CO_TRY(reply);
  const auto report = reply->body<schema::MdsReply>().getQuotas();
  if (report.getCounting()) co_return {};
  const int64_t nowNs = report.getClockNs();
  const Usage change = usage();
  for (auto quota : report.getEntries()) {
    // Clients report a close in the background, so a removed file may only seem open.
    const UsageChange ofBytes{change.bytes.freed + quota.getUnlinkedBytes(), change.bytes.added};
    const uint64_t bytes = excessOf(ofBytes, quota.getBytes(), nowNs);
    uint64_t inodes = 0;
    for (UsageChange ofInodes : {change.inodes, change.atFirstMove, change.atLastMove})
      inodes = std::max(inodes, excessOf(ofInodes, quota.getInodes(), nowNs));
    if (bytes == 0 && inodes == 0) continue;
    std::string excess = bytes != 0 ? formatBytes(bytes) : "";
    if (inodes != 0)
      excess += (bytes != 0 ? " and " : "") + std::to_string(inodes) +
                (inodes == 1 ? " inode" : " inodes");
    const std::string reason = "the changes would exceed the quota of " +
                               quotedName(nameText(quota.getPath())) + " by " + excess;
    co_return fail(errorAt(top.path, Error(Errc::kQuota, reason)));
  }
  co_return {};
}

std::vector<Step> QuotaPlan::shrinks() const {
  std::vector<Step> steps;
  for (const auto& [number, node] : nodes_)
    if (node.found && node.wanted && S_ISREG(node.found->mode) && S_ISREG(node.wanted->mode) &&
        node.wanted->size < node.found->size)
      steps.push_back({.kind = Step::kShrink, .node = number, .stat = *node.wanted});
  return steps;
}

}  // namespace cairn::tools::transfer
