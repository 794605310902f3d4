// Constants and entries that the tables of settings share. Each program has its table in a file
// PROGRAM_table.cc. The tables are the single source of the accepted settings, of their bounds and
// defaults, and of cairn.conf(5). To add a setting, add a line; the man page and its test follow.
//
// Descriptions are whole sentences without the unit or the bounds: the page prints those itself.
#pragma once

#include "common/config/config.h"

namespace cairn::table_parts {

inline constexpr int64_t kMs = 1'000'000;  // kDuration bounds are in nanoseconds
inline constexpr int64_t kSecond = 1'000 * kMs;
inline constexpr int64_t kMinute = 60 * kSecond;
inline constexpr int64_t kHour = 60 * kMinute;
inline constexpr int64_t kMi = kMiB;  // kBytes bounds
inline constexpr int64_t kGi = kGiB;
inline constexpr int64_t kTi = 1024 * kGi;

inline constexpr std::string_view kLogLevels = "debug|info|warning|error";

// Lets `cairn config set` change the setting. Any client with an admin key may run that command. So
// never use this function for a setting that gives a key, a path, a command or a lease. Also never
// use it for a setting that protects the audit trail or old dumps.
constexpr Setting liveSetting(Setting setting) {
  setting.needsRestart = false;
  return setting;
}

constexpr Setting pollSetting(std::string_view name) {
  return {name,
          "How long the process polls for the next request or reply before it sleeps. Polling "
          "lowers the latency of small requests, and keeps a CPU busy while they come. It stops "
          "when requests are rare or other programs need that CPU. 0: never poll.",
          Unit::kDuration,
          "300us",
          0,
          10 * kMs};
}

constexpr Setting readLimitSetting(std::string_view name) {
  return {name,
          "Bytes a second that may be read from the OSDs, at least 64KiB; see cairn-limits(7). 0: "
          "no limit.",
          Unit::kBytes,
          "0",
          0,
          kTi};
}

constexpr Setting writeLimitSetting(std::string_view name) {
  return {name,
          "Bytes a second that may be written to the OSDs, at least 64KiB. 0: no limit.",
          Unit::kBytes,
          "0",
          0,
          kTi};
}

constexpr Setting iopsLimitSetting(std::string_view name) {
  return {name,
          "Requests a second that may be sent to the OSDs. 0: no limit.",
          Unit::kCount,
          "0",
          0,
          1'000'000'000};
}

constexpr Setting readNearSetting(std::string_view name) {
  return {name,
          "Where this client is, so that it can read from the nearest copy: auto (this host), "
          "host:NAME or rack:NAME; see mount.cairn(8). off: all data comes from the primaries.",
          Unit::kText, "off"};
}

}  // namespace cairn::table_parts
