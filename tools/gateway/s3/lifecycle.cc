#include "tools/gateway/s3/lifecycle.h"

#include <algorithm>
#include <set>

namespace cairn::s3 {

namespace {

// As in Amazon S3, a period ends at the first midnight UTC after its last day.
bool periodIsOver(LifecycleRule::Number days, int64_t startMs, int64_t nowMs) {
  return days && nowMs / kDayMs > startMs / kDayMs + static_cast<int64_t>(*days);
}

bool ruleCovers(const LifecycleRule& rule, std::string_view key) {
  return rule.enabled && (!rule.prefix || key.starts_with(*rule.prefix));
}

bool ruleMatches(const LifecycleRule& rule, const VersionFacts& version) {
  return (!rule.largerThan || version.size > *rule.largerThan) &&
         (!rule.smallerThan || version.size < *rule.smallerThan) &&
         std::ranges::includes(version.tags, rule.tags);
}

// As in Amazon S3, a small object moves only if the rule has a filter by size.
bool mayMove(const LifecycleRule& rule, const VersionFacts& version) {
  constexpr uint64_t kSmallestBytes = 128 * 1024;
  return !version.marker && ruleMatches(rule, version) &&
         (rule.largerThan || rule.smallerThan || version.size >= kSmallestBytes);
}

bool latestExpires(const LifecycleRule& rule, std::span<const VersionFacts> all, int64_t nowMs) {
  const bool old =
      periodIsOver(rule.days, all[0].createdMs, nowMs) || (rule.dateMs && nowMs >= *rule.dateMs);
  return all[0].marker ? all.size() == 1 && (old || rule.expiredMarkers.value_or(false)) : old;
}

}  // namespace

std::vector<std::string> Lifecycle::prefixes(bool (LifecycleRule::*acts)() const) const {
  std::set<std::string> sorted;
  for (const LifecycleRule& rule : rules)
    if (rule.enabled && (rule.*acts)()) sorted.insert(rule.prefix.value_or(""));
  std::vector<std::string> out;
  for (const std::string& prefix : sorted)
    if (out.empty() || !prefix.starts_with(out.back())) out.push_back(prefix);
  return out;
}

std::vector<size_t> Lifecycle::expired(std::string_view key, std::span<const VersionFacts> versions,
                                       int64_t nowMs) const {
  std::vector<size_t> out;
  uint64_t newer = 0;  // noncurrent versions with data
  for (size_t i = 0; i < versions.size(); ++i) {
    const auto expires = [&](const LifecycleRule& rule) {
      if (!ruleCovers(rule, key) || !ruleMatches(rule, versions[i])) return false;
      if (i == 0) return latestExpires(rule, versions, nowMs);
      return newer >= rule.newerVersions.value_or(0) &&
             periodIsOver(rule.noncurrentDays, versions[i].noncurrentMs, nowMs);
    };
    if (std::ranges::any_of(rules, expires)) out.push_back(i);
    if (i != 0 && !versions[i].marker) ++newer;
  }
  std::ranges::reverse(out);
  return out;
}

std::vector<std::vector<std::string>> Lifecycle::dueClasses(std::string_view key,
                                                            std::span<const VersionFacts> versions,
                                                            int64_t nowMs) const {
  std::vector<std::vector<std::string>> out(versions.size());
  uint64_t newer = 0;  // noncurrent versions with data
  for (size_t i = 0; i < versions.size(); ++i) {
    const int64_t startMs = i == 0 ? versions[i].createdMs : versions[i].noncurrentMs;
    for (const LifecycleRule& rule : rules) {
      if (!ruleCovers(rule, key) || !mayMove(rule, versions[i])) continue;
      for (const Transition& step : i == 0 ? rule.transitions : rule.noncurrentTransitions)
        if (newer >= step.newerVersions.value_or(0) &&
            (step.dateMs ? nowMs >= *step.dateMs : periodIsOver(step.days, startMs, nowMs)))
          out[i].push_back(step.storageClass);
    }
    if (i != 0 && !versions[i].marker) ++newer;
  }
  return out;
}

bool Lifecycle::aborts(std::string_view key, int64_t startedMs, int64_t nowMs) const {
  return std::ranges::any_of(rules, [&](const LifecycleRule& rule) {
    return ruleCovers(rule, key) && periodIsOver(rule.uploadDays, startedMs, nowMs);
  });
}

}  // namespace cairn::s3
