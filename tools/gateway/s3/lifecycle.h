// A bucket's lifecycle rules, and what they remove or move. All times are milliseconds since 1970.
// Pure; any thread.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "tools/gateway/s3/tags.h"

namespace cairn::s3 {

// An extended attribute of the bucket's directory. The value is Lifecycle::document().
inline constexpr const char* kLifecycleXattr = "trusted.cairn.s3.lifecycle";

// Either `days` or `dateMs` is set.
struct Transition {
  std::optional<uint64_t> days;
  std::optional<int64_t> dateMs;          // only for current versions
  std::optional<uint64_t> newerVersions;  // only for noncurrent versions
  std::string storageClass;
};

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
  std::vector<Transition> transitions, noncurrentTransitions;

  [[nodiscard]] bool moves() const {
    return !transitions.empty() || !noncurrentTransitions.empty();
  }
  [[nodiscard]] bool expires() const {
    return days || dateMs || noncurrentDays || expiredMarkers.value_or(false);
  }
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

  // Errors: kMalformedXml, kInvalidArgument, kInvalidTag. Accepts unknown storage classes.
  static Outcome<Lifecycle> parse(std::string_view body);
  [[nodiscard]] std::string document() const;

  // The prefixes of the enabled rules for which `acts` is true. The prefixes do not overlap.
  [[nodiscard]] std::vector<std::string> prefixes(bool (LifecycleRule::*acts)() const) const;
  // `versions` lists the versions of `key`, newest first. Returns the indexes of the expired
  // versions, oldest first. A delete marker at index 0 expires only if it is the key's only
  // version.
  [[nodiscard]] std::vector<size_t> expired(std::string_view key,
                                            std::span<const VersionFacts> versions,
                                            int64_t nowMs) const;
  // For each of `versions`, returns the storage classes of the transitions that are due.
  [[nodiscard]] std::vector<std::vector<std::string>> dueClasses(
      std::string_view key, std::span<const VersionFacts> versions, int64_t nowMs) const;
  [[nodiscard]] bool aborts(std::string_view key, int64_t startedMs, int64_t nowMs) const;
};

}  // namespace cairn::s3
