// The settings of a daemon. A table gives the description, unit, bounds and default of each
// setting. The man page cairn.conf(5) is generated from the table. The values of the settings come
// from a TOML file and from command-line flags.
//
// main() loads the Config once, before the reactor runs, because reading the file blocks. A Config
// that main() has loaded never changes, so any thread may read it. LiveConfig changes a copy.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/base/units.h"

namespace cairn {

enum class Unit : uint8_t {
  kCount,     // integer
  kBytes,     // integer or "64MiB" (B KiB MiB GiB TiB)
  kDuration,  // "250ms" (us ms s min h)
  kBool,
  kText,       // any text
  kChoice,     // one of `choices`
  kPath,       // absolute, or relative to the file that sets it
  kPathOrUrl,  // as kPath, unless it contains "://"
  kEndpoint,   // HOST:PORT
  kEndpoints,  // HOST:PORT[,HOST:PORT...]
};

struct Setting {
  std::string_view name;         // "section.key", as in the TOML file
  std::string_view description;  // one sentence
  Unit unit;
  std::string_view defaultValue;  // in file syntax; empty: no default, see Config::require()
  // The bounds of a kCount, kBytes (in bytes) or kDuration (in ns) value.
  int64_t min = 0, max = INT64_MAX;
  std::string_view choices = {};  // the values that a kChoice allows: "a|b|c"
  bool needsRestart = true;       // false: the cluster can store a value (live_config.h)
};

class Config {
 public:
  // Reads `file` (if given), and then applies `overrides`, which maps "section.key" to a value. An
  // empty value resets a kCount, kBytes, kDuration, kBool or kChoice key to its default. Any other
  // key with an empty value becomes unset, even if it has a default. Several programs may share one
  // file, so keys that belong to another program are validated and then ignored.
  // Errors: kInvalid for an unknown key, a bad unit, a value out of bounds or a TOML error. The
  // message gives the file, line, key, reason and allowed values.
  static Result<Config> load(std::span<const Setting> table, std::optional<std::string> file,
                             const std::map<std::string, std::string>& overrides = {});

  // All getters below assert that `name` is in the table that was passed to load().
  [[nodiscard]] int64_t integer(std::string_view name) const;  // kCount
  [[nodiscard]] uint64_t bytes(std::string_view name) const;
  [[nodiscard]] Duration duration(std::string_view name) const;
  [[nodiscard]] bool boolean(std::string_view name) const;
  [[nodiscard]] const std::string& text(
      std::string_view name) const;  // kText, kChoice, kPath, kEndpoint(s); "" if unset
  [[nodiscard]] bool isSet(std::string_view name) const;  // given, or has a default
  // For settings without a default. If the setting has no value, returns kInvalid with a message
  // that explains how to set it.
  [[nodiscard]] Result<void> require(std::string_view name) const;
  // Where the value comes from: "default", "file", "flag" or "cluster".
  [[nodiscard]] std::string_view source(std::string_view name) const;

  // Replaces a value by one that the cluster stores. Errors: kInvalid, and nothing changes.
  Result<void> replace(const Setting& setting, const std::string& text);

 private:
  struct Value {
    std::string text;
    int64_t number = 0;
    bool set = false;
    std::string_view source = "default";
  };
  [[nodiscard]] const Value& value(std::string_view name) const;
  std::map<std::string, Value, std::less<>> values_;
};

// Finds a setting of any program. Errors: kInvalid; the message suggests a similar name.
Result<const Setting*> settingNamed(std::string_view name);

// Parses a text such as "64MiB". An error lists the accepted forms.
Result<uint64_t> parseBytes(std::string_view text);
// Parses a text such as "250ms". An error lists the accepted forms.
Result<Duration> parseDuration(std::string_view text);
std::string formatBytes(uint64_t bytes);        // "1.5 GiB"
std::string formatDuration(Duration duration);  // "250ms", exact
// "1 to 7", "0 or more" or "ssd, hdd". Returns "" if the setting's unit has no bounds, as for text.
std::string formatBounds(const Setting& setting);

// Each program's table of settings. table_parts.h says how to add one.
std::span<const Setting> mdsSettings();
std::span<const Setting> osdSettings();
std::span<const Setting> clientSettings();
std::span<const Setting> nbdSettings();
std::span<const Setting> gatewaySettings();
std::span<const Setting> tierdSettings();

}  // namespace cairn
