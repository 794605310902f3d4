#include "mds/settings/stored.h"

#include <fnmatch.h>

#include "common/cluster/device_class.h"
#include "mds/state/record_version.h"
#include "mds/state/txn.h"

namespace cairn::mds {

SettingScope SettingScope::read(schema::ConfigChange::Reader change) {
  return {OsdId(change.getOsd()), change.getHost(), change.getDeviceClass()};
}

bool SettingScope::includes(const OsdEntry& entry) const {
  if (osd) return osd == entry.id;
  if (!host.empty()) return host == entry.host;
  return deviceClass.empty() || deviceClass == className(entry.deviceClass);
}

int SettingScope::rank() const {
  if (osd) return 3;
  if (!host.empty()) return 2;
  return deviceClass.empty() ? 0 : 1;
}

bool StoredSetting::lapsed(const ClusterMap& map, WallNs now) const {
  return (endsNs != 0 && endsNs <= now) || (scope.osd && map.osd(scope.osd) == nullptr);
}

void StoredSetting::write(schema::ConfigChange::Builder out) const {
  out.setName(name);
  out.setValue(value);
  out.setOsd(scope.osd.value);
  if (!scope.host.empty()) out.setHost(scope.host);
  if (!scope.deviceClass.empty()) out.setDeviceClass(scope.deviceClass);
}

SettingValues valuesForMds(const StoredSettings& all) {
  SettingValues values;
  for (const StoredSetting& s : all)
    if (s.name.starts_with("mds.")) values[s.name] = s.value;
  return values;
}

SettingValues valuesForOsd(const StoredSettings& all, const OsdEntry& osd) {
  SettingValues values;
  std::map<std::string_view, int> ranks;
  for (const StoredSetting& s : all) {
    if (!s.name.starts_with("osd.") || !s.scope.includes(osd)) continue;
    if (s.scope.rank() < ranks[s.name]) continue;
    ranks[s.name] = s.scope.rank();
    values[s.name] = s.value;
  }
  return values;
}

SettingValues valuesForMount(const StoredSettings& all, const std::string& host) {
  SettingValues values;
  std::map<std::string_view, size_t> ranks;
  for (const StoredSetting& s : all) {
    const std::string& pattern = s.scope.host;
    if (!s.name.starts_with("client.")) continue;
    if (!pattern.empty() && ::fnmatch(pattern.c_str(), host.c_str(), 0) != 0) continue;
    const size_t rank = pattern == host ? SIZE_MAX : pattern.size();
    if (rank < ranks[s.name]) continue;
    ranks[s.name] = rank;
    values[s.name] = s.value;
  }
  return values;
}

Result<StoredSettings> loadSettings(Txn& txn) {
  const auto value = txn.get(keys::settings());
  TRY(value);
  return *value ? decodeSettings(keys::settings(), **value) : StoredSettings();
}

void storeSettings(Txn& txn, const StoredSettings& all) {
  if (all.empty()) return txn.del(keys::settings());
  Encoder out;
  out.u8(kRecordVersion).varint(all.size());
  for (const StoredSetting& s : all) {
    out.bytes(s.name).bytes(s.value);
    out.varint(s.scope.osd.value).bytes(s.scope.host).bytes(s.scope.deviceClass);
    out.fixed64(static_cast<uint64_t>(s.endsNs));
  }
  txn.put(keys::settings(), out.take());
}

Result<StoredSettings> decodeSettings(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  StoredSettings all;
  for (uint64_t n = in.varint(); n > 0 && !in.failed(); --n) {
    StoredSetting& s = all.emplace_back();
    s.name = in.bytes();
    s.value = in.bytes();
    s.scope.osd = OsdId(in.varint32());
    s.scope.host = in.bytes();
    s.scope.deviceClass = in.bytes();
    s.endsNs = static_cast<WallNs>(in.fixed64());
  }
  if (version != kRecordVersion || !in.done()) return fail(damaged(key, version));
  return all;
}

}  // namespace cairn::mds
