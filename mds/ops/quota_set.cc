// Creates the quota of a directory, a user or a group, or changes its limits. A limit may be below
// the current usage.
//
// Errors: kStale, kNotFound, kNotDirectory, kBusy, kInvalid (a soft limit above the hard one, or
// user or group 0), kTooManyLinks (subdirectories).
#include "mds/ops/ops.h"

namespace cairn::mds::ops {
namespace {

Result<void> setLimits(QuotaMeter& meter, uint64_t soft, uint64_t hard, const std::string& unit) {
  if (soft != schema::QuotaSet::KEEP) meter.soft = soft;
  if (hard != schema::QuotaSet::KEEP) meter.hard = hard;
  if (meter.hard == 0 || meter.soft <= meter.hard) return {};
  return fail(Errc::kInvalid, "the soft limit of " + std::to_string(meter.soft) + " " + unit +
                                  " is above the hard limit of " + std::to_string(meter.hard) +
                                  "; give both limits, with the soft one lower");
}

Result<void> setAllLimits(QuotaAccount& quota, schema::QuotaSet::Reader args) {
  if (args.getGraceSec() != 0) {
    quota.graceSec = args.getGraceSec();
    quota.restartGrace();
  }
  TRY(setLimits(quota.bytes, args.getSoftBytes(), args.getHardBytes(), "bytes"));
  return setLimits(quota.inodes, args.getSoftInodes(), args.getHardInodes(), "inodes");
}

Result<void> setOwnerQuota(OpContext& ctx, schema::QuotaSet::Reader args) {
  const auto owner = QuotaOwner::read(args.getOwner());
  if (!owner.known()) return fail(Errc::kNotSupported);
  if (owner.isRoot())
    return fail(Errc::kInvalid, owner.text() +
                                    " is root, which is never limited; to limit root's files, give "
                                    "their directory a quota");
  auto accounts = ctx.owners().ensure({owner, InodeId(args.getDir())});
  TRY(accounts);
  for (QuotaAccount* account : *accounts) TRY(setAllLimits(*account, args));
  return {};
}

}  // namespace

Result<void> quotaSet(OpContext& ctx, schema::QuotaSet::Reader args) {
  if (args.hasOwner() && args.getDir() == 0) return setOwnerQuota(ctx, args);
  // Without its parent, each old file would need an entry in the link index.
  if (!ctx.state().parentsFilled)
    return fail(Errc::kBusy,
                "the metadata of an earlier release is still being converted; try again later");
  auto dir = ctx.directory(InodeId(args.getDir()));
  TRY(dir);
  if (args.hasOwner()) {
    TRY(ctx.quotas().setScope(**dir, true));
    return setOwnerQuota(ctx, args);
  }
  auto found = args.getSubdirs() ? ctx.quotas().subdirLimits(**dir) : ctx.quotas().ownLimits(**dir);
  TRY(found);
  return setAllLimits(**found, args);
}

}  // namespace cairn::mds::ops
