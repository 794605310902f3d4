// The settings that a running daemon uses: its own, overlaid with the values that the cluster
// stores (cairn-config(7)). A *live* setting is one that needs no restart. One reactor thread.
#pragma once

#include "common/config/config.h"
#include "common/schema/kj_fix.h"
// clang-format off
#include "common/schema/types.capnp.h"
// clang-format on

namespace cairn {

class Log;

using SettingValues = std::map<std::string, std::string>;  // by name

// See schema::UsedSetting.
struct UsedSetting {
  std::string name = {}, value = {}, source = {}, problem = {};
};
using UsedSettings = std::vector<UsedSetting>;
UsedSettings readUsedSettings(schema::UsedSettings::Reader in);
void writeUsedSettings(const UsedSettings& settings, schema::UsedSettings::Builder out);

// Errors of these two: kInvalid, with the reason and the remedy.
Result<const Setting*> liveSettingNamed(std::string_view name);
Result<void> checkLiveValue(std::string_view name, const std::string& text);

class LiveConfig {
 public:
  // `own` was loaded with `table`. `table` and `log` must outlive this object.
  LiveConfig(std::span<const Setting> table, const Config& own, Log& log);

  // Replaces the values of the previous call by `stored`, the full set of values that the cluster
  // stores. If the log level changes, also sets that level in the log. A name or a value that this
  // daemon cannot use is logged and ignored. Returns false if `stored` is the same as before.
  bool adopt(const SettingValues& stored);

  [[nodiscard]] const Config& current() const { return current_; }
  // All live settings, and the stored names that this daemon has ignored.
  [[nodiscard]] UsedSettings used() const;

 private:
  Result<void> overlay(Config& config, const std::string& name, const std::string& text) const;

  const std::span<const Setting> table_;
  const Config own_;
  Log& log_;
  Config current_;
  SettingValues stored_, problems_;
};

}  // namespace cairn
