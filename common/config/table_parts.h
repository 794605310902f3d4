// Constants and entries that the tables of settings share.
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

}  // namespace cairn::table_parts
