// A bucket's lifecycle rules, and what they remove. All times are milliseconds since 1970. Pure;
// any thread.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "tools/gateway/s3/tags.h"

namespace cairn::s3 {

// An extended attribute of the bucket's directory. The value is Lifecycle::document().
inline constexpr const char* kLifecycleXattr = "trusted.cairn.s3.lifecycle";

struct LifecycleRule {
  using Number = std::optional<uint64_t>;
  std::string id;
  bool enabled = false;

  // The filter. All its parts must match.
  std::optional<std::string> prefix;
  bool barePrefix = false;  // the prefix was given in the older form, without a Filter
  Tags tags;
  Number largerThan, smallerThan;

  // The actions. At most one of the first three is set.
  Number days;
  std::optional<int64_t> dateMs;
  std::optional<bool> expiredMarkers;
  Number noncurrentDays, newerVersions;
  Number uploadDays;
};

// The facts about a version that the rules test.
struct VersionFacts {
  bool marker = false;
  int64_t createdMs = 0;
  int64_t noncurrentMs = 0;  // the time at which this version ceased to be the latest
  uint64_t size = 0;
  Tags tags = {};
};

struct Lifecycle {
  std::vector<LifecycleRule> rules;

  // Errors: kMalformedXml, kInvalidArgument, kInvalidTag; kNotImplemented if a rule asks for a
  // transition to another storage class.
  static Outcome<Lifecycle> parse(std::string_view body);
  [[nodiscard]] std::string document() const;

  // Only keys with one of these prefixes can expire. The prefixes do not overlap.
  [[nodiscard]] std::vector<std::string> prefixes() const;
  // `versions` lists the versions of `key`, newest first. Returns the indexes of the expired
  // versions, oldest first. A delete marker at index 0 expires only if it is the key's only
  // version.
  [[nodiscard]] std::vector<size_t> expired(std::string_view key,
                                            std::span<const VersionFacts> versions,
                                            int64_t nowMs) const;
  [[nodiscard]] bool aborts(std::string_view key, int64_t startedMs, int64_t nowMs) const;
};

}  // namespace cairn::s3
