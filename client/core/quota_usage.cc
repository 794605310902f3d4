#include "client/core/quota_usage.h"

#include <algorithm>

#include "client/core/decode.h"
#include "client/core/mount.h"

namespace cairn::client {
namespace {

// There is no such quota, or the MDS is too old, or the key is confined to a directory.
bool isUnknownQuota(const Error& error) {
  return error.code == Errc::kNotFound || error.code == Errc::kNotSupported ||
         error.code == Errc::kPermission;
}

}  // namespace

QuotaUsage QuotaUsage::read(schema::QuotaReport::Reader report,
                            schema::QuotaReport::Entry::Reader entry) {
  auto meter = [](schema::QuotaReport::Meter::Reader m) {
    return Meter{m.getUsed(), m.getSoft(), m.getHard(), m.getGraceEndsNs()};
  };
  return {.owner = QuotaOwner::read(entry.getOwner()),
          .bytes = meter(entry.getBytes()),
          .inodes = meter(entry.getInodes()),
          .clockNs = report.getClockNs(),
          .graceSec = entry.getGraceSec(),
          .ownLimits = entry.getOwnLimits(),
          .counting = report.getCounting()};
}

Task<Result<InodeId>> Mount::ownerUsage(QuotaUsage& usage, InodeId dir) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  const QuotaOwner local = usage.owner;
  const UserMap& users = session_.users();
  const QuotaOwner owner{local.kind, local.isUser() ? users.uid(local.id) : users.gid(local.id)};
  auto reply = co_await session_.query([&](schema::MdsRequest::Builder r) {
    owner.write(r.initOwnerQuotas().initOnly());
    r.getOwnerQuotas().setIno(dir.value);
  });
  CO_TRY(reply);
  co_return decode(*reply, [&](const InMessage& m) -> Result<InodeId> {
    const auto body = m.body<schema::MdsReply>();
    if (!body.isQuotas()) return fail(Errc::kBadMessage, "unexpected reply from the MDS");
    const auto report = body.getQuotas();
    if (report.getEntries().size() == 0 || (dir && !report.getKnowsScopes()))
      return fail(Errc::kNotFound);
    usage = QuotaUsage::read(report, report.getEntries()[0]);
    usage.owner = local;
    return InodeId(report.getEntries()[0].getDir());
  });
}

Task<Result<uint64_t>> bytesLeftFor(Filesystem& fs, InodeId dir, uint32_t uid, uint32_t gid) {
  auto capacity = co_await fs.statfs(dir);
  CO_TRY(capacity);
  uint64_t left = capacity->bytesFree;
  for (InodeId in : {InodeId(), dir}) {
    for (QuotaOwner owner : {QuotaOwner::user(uid), QuotaOwner::group(gid)}) {
      QuotaUsage usage{owner};
      auto found = co_await fs.ownerUsage(usage, in);
      if (!found && isUnknownQuota(found.error())) break;
      CO_TRY(found);
      if (const uint64_t limit = usage.bytes.soft != 0 ? usage.bytes.soft : usage.bytes.hard)
        left = std::min(left, limit - std::min(limit, usage.bytes.used));
    }
  }
  co_return left;
}

}  // namespace cairn::client
