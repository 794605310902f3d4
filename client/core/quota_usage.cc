#include "client/core/quota_usage.h"

#include "client/core/decode.h"
#include "client/core/mount.h"

namespace cairn::client {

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

Task<Result<void>> Mount::ownerUsage(QuotaUsage& usage) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  const QuotaOwner local = usage.owner;
  const UserMap& users = session_.users();
  const QuotaOwner owner{local.kind, local.isUser() ? users.uid(local.id) : users.gid(local.id)};
  auto reply = co_await session_.query(
      [&](schema::MdsRequest::Builder r) { owner.write(r.initOwnerQuotas().initOnly()); });
  CO_TRY(reply);
  co_return decode(*reply, [&](const InMessage& m) -> Result<void> {
    const auto body = m.body<schema::MdsReply>();
    if (!body.isQuotas()) return fail(Errc::kBadMessage, "unexpected reply from the MDS");
    const auto report = body.getQuotas();
    if (report.getEntries().size() == 0) return fail(Errc::kNotFound);
    usage = QuotaUsage::read(report, report.getEntries()[0]);
    usage.owner = local;
    return {};
  });
}

}  // namespace cairn::client
