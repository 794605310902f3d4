// The limits of S3 clients, as the file of access keys gives them. cairn-s3-access(7) describes
// them. Pure; any thread.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "client/core/rate_limits.h"

namespace cairn::s3 {

// The limits that one section sets. 0 means no limit.
struct GivenLimits {
  std::optional<uint64_t> read = {}, write = {}, requests = {}, concurrency = {};
  bool operator==(const GivenLimits&) const = default;

  static bool hasSetting(std::string_view name);
  // Requires: hasSetting(name). Errors: kInvalid; the message does not quote the value.
  Result<void> set(const std::string& name, const std::string& value);
};

// The limits that apply to a sender. 0 means no limit.
struct Limits {
  client::RateLimits rates = {};
  uint64_t concurrency = 0;
};

struct LimitTable {
  std::optional<GivenLimits> defaults = {};
  std::map<std::string, GivenLimits> byAccount = {};  // the name "" is for unsigned requests

  // Returns nullopt for an unknown key or role.
  [[nodiscard]] std::optional<Limits> of(const std::string& account) const;
};

}  // namespace cairn::s3
