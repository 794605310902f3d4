// The values that `cairn config set` has stored, and their record (mds/FORMAT.md). The state
// machine treats names and values as plain text, so that all releases apply a command alike.
#pragma once

#include "common/cluster/cluster_map.h"
#include "common/config/live_config.h"
#include "common/schema/mds.capnp.h"

namespace cairn::mds {

// The daemons to which a value applies. At most one field is set. If no field is set, the value
// applies to all daemons.
struct SettingScope {
  OsdId osd = {};
  std::string host = {}, deviceClass = {};
  bool operator==(const SettingScope&) const = default;

  static SettingScope read(schema::ConfigChange::Reader change);
  [[nodiscard]] bool includes(const OsdEntry& entry) const;
  // Of two scopes that include an OSD, the one with the higher rank wins.
  [[nodiscard]] int rank() const;
};

struct StoredSetting {
  std::string name = {}, value = {};
  SettingScope scope = {};
  WallNs endsNs = 0;  // 0: never

  // True if its time has run out, or its OSD was removed.
  [[nodiscard]] bool lapsed(const ClusterMap& map, WallNs now) const;
  void write(schema::ConfigChange::Builder out) const;  // all fields except `endsNs`
};
using StoredSettings = std::vector<StoredSetting>;

SettingValues valuesForMds(const StoredSettings& all);
SettingValues valuesForOsd(const StoredSettings& all, const OsdEntry& osd);
// For mounts, SettingScope::host is a shell pattern. If several values of one setting match `host`,
// the value with the exact host name wins. Otherwise the value with the longest pattern wins.
SettingValues valuesForMount(const StoredSettings& all, const std::string& host);

class Txn;
Result<StoredSettings> loadSettings(Txn& txn);
void storeSettings(Txn& txn, const StoredSettings& all);
Result<StoredSettings> decodeSettings(std::string_view key, std::string_view value);

}  // namespace cairn::mds
