#include "mds/state/dir_settings.h"

#include "mds/audit/keys.h"
#include "mds/expiry/rules.h"
#include "mds/state/record_version.h"
#include "mds/tiering/records.h"

namespace cairn::mds {
namespace {

struct Record {
  std::string key, value;
};
using Records = std::vector<Record>;

// The records are not decoded, so that a damaged one does not keep its directory from being
// removed. A limit that follows a default is not the directory's own, and is left out.
Result<Records> liveRecords(State& state, InodeId dir) {
  std::vector<std::string> candidates{keys::expiryRule(dir), keys::policy(dir),
                                      keys::readOnly(dir)};
  if (state.trail.watches().contains(dir))
    candidates.push_back(keys::numbered(keys::kAuditWatch, dir.value));
  if (state.trash.bins().contains(dir)) candidates.push_back(keys::trashBin(dir));
  const Quota* quota = state.quotas.find(dir);
  if (quota && !quota->removed && (quota->ownLimits || quota->subdirs))
    candidates.push_back(keys::quota(dir));
  for (const auto& [id, owner] : inScope(state.owners.all(), dir))
    if (owner.ownLimits)
      candidates.push_back(keys::ownerQuota(std::to_underlying(id.owner.kind), id.owner.id, dir));
  Records records;
  for (std::string& key : candidates) {
    auto value = state.txn.get(key);
    TRY(value);
    if (*value) records.push_back({std::move(key), std::move(**value)});
  }
  return records;
}

std::string encodeRecords(const Records& records) {
  Encoder out;
  out.u8(kRecordVersion).varint(records.size());
  for (const auto& [key, value] : records) out.bytes(key).bytes(value);
  return out.take();
}

Result<Records> decodeRecords(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  Records records;
  for (uint64_t n = in.varint(); n > 0 && !in.failed(); --n)
    records.push_back({std::string(in.bytes()), std::string(in.bytes())});
  if (version != kRecordVersion || !in.done()) return fail(damaged(key, version));
  return records;
}

// A directory that came back from the trash can have several versions. The last one counts.
Result<std::optional<Record>> lastVersion(State& state, InodeId dir) {
  const std::string prefix = keys::versions(keys::lastSettings(dir));
  std::optional<Record> last;
  TRY(state.txn.scan(prefix, prefix, [&](std::string_view key, std::string_view value) {
    last = {std::string(key), std::string(value)};
    return true;
  }));
  return last;
}

Result<Records> recordsOf(State& state, InodeId dir) {
  auto inode = state.inode(dir);
  TRY(inode);
  if (*inode && (*inode)->nlink != 0) return liveRecords(state, dir);
  auto last = lastVersion(state, dir);
  TRY(last);
  return *last ? decodeRecords((*last)->key, (*last)->value) : Records();
}

using Setting = std::function<void(schema::DirSetting::Builder)>;

schema::QuotaSet::Builder writeLimits(const QuotaAccount& limits, schema::DirSetting::Builder to) {
  auto out = to.initQuota();
  out.setSoftBytes(limits.bytes.soft);
  out.setHardBytes(limits.bytes.hard);
  out.setSoftInodes(limits.inodes.soft);
  out.setHardInodes(limits.inodes.hard);
  out.setGraceSec(limits.graceSec);
  return out;
}

void add(const Quota& quota, std::vector<Setting>& all) {
  if (quota.ownLimits) all.emplace_back([=](auto to) { writeLimits(quota, to); });
  if (quota.subdirs)
    all.emplace_back([=](auto to) { writeLimits(*quota.subdirs, to).setSubdirs(true); });
}

void add(const OwnerQuota& quota, std::vector<Setting>& all) {
  all.emplace_back([=](auto to) { quota.id.owner.write(writeLimits(quota, to).initOwner()); });
}

void add(const TrashBin& bin, std::vector<Setting>& all) {
  if (bin.setting == TrashBin::Setting::kUnset) return;
  all.emplace_back([=](schema::DirSetting::Builder to) {
    auto out = to.initTrash();
    out.setKeepSec(bin.setting == TrashBin::Setting::kOn ? bin.keepSec : 0);
    out.setMaxBytes(bin.maxBytes);
  });
}

void add(const ExpiryRule& rule, std::vector<Setting>& all) {
  all.emplace_back([=](schema::DirSetting::Builder to) {
    auto out = to.initExpiry();
    out.setAfterSec(rule.afterSec);
    out.setIgnoreReads(rule.ignoreReads);
    out.setDirsFrom(rule.dirsFrom);
  });
}

void add(const tiering::Policy& policy, std::vector<Setting>& all) {
  const auto tier = [](schema::DirSetting::Builder to) {
    return to.initTier().initAs<schema::TierSet>();
  };
  if (policy.rule) all.emplace_back([=](auto to) { policy.rule.write(tier(to).initRule()); });
  if (policy.pin.pool) all.emplace_back([=](auto to) { policy.pin.write(tier(to).initPin()); });
}

Result<void> addRecord(const Record& record, std::vector<Setting>& all) {
  const auto& [key, value] = record;
  const auto addDecoded = [&](const auto& decoded) -> Result<void> {
    if (!decoded) return fail(decoded.error());
    add(*decoded, all);
    return {};
  };
  if (key.starts_with(keys::quotas())) return addDecoded(decodeQuota(key, value));
  if (key.starts_with(keys::ownerQuotas())) return addDecoded(decodeOwnerQuota(key, value));
  if (key.starts_with(keys::trashBins())) return addDecoded(decodeTrashBin(key, value));
  if (key.starts_with(keys::expiryRules())) return addDecoded(decodeExpiryRule(key, value));
  if (key.starts_with(keys::kPolicies)) return addDecoded(decodePolicy(key, value));
  if (key.starts_with(keys::kAuditWatch))
    all.emplace_back([](auto to) { to.setAuditWatch(); });
  else if (key.starts_with(keys::kReadOnly))
    all.emplace_back([](auto to) { to.setReadOnly(); });
  else
    return fail(Errc::kCorrupt, "record " + keys::text(key) + " is no setting of a directory");
  return {};
}

}  // namespace

Result<void> keepLastSettings(State& state, KeptVersions& versions, InodeId dir, uint64_t last) {
  auto records = liveRecords(state, dir);
  TRY(records);
  auto earlier = lastVersion(state, dir);
  TRY(earlier);
  if (*earlier)
    last = std::max(last, keys::lastOf((*earlier)->key));
  else if (records->empty())
    return {};
  return versions.keepOrReplace(keys::lastSettings(dir), last, encodeRecords(*records));
}

Result<void> listSettings(State& state, schema::SettingsOf::Reader request,
                          schema::MdsReply::Builder reply) {
  auto records = recordsOf(state, InodeId(request.getDir()));
  TRY(records);
  std::vector<Setting> all;
  for (const Record& record : *records) TRY(addRecord(record, all));
  const size_t first = std::min<size_t>(request.getSkip(), all.size());
  auto page =
      reply.initDirSettings(static_cast<uint32_t>(std::min(all.size() - first, kSettingsPerPage)));
  for (uint32_t i = 0; i < page.size(); ++i) all[first + i](page[i]);
  return {};
}

Result<void> checkLastSettings(std::string_view key, std::string_view value) {
  TRY(decodeRecords(key, value));
  return {};
}

}  // namespace cairn::mds
