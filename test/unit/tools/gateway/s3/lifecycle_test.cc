#include "tools/gateway/s3/lifecycle.h"

#include <doctest/doctest.h>

using namespace cairn;
using s3::kDayMs;

namespace {

constexpr const char* kAfterThreeDays = "<Expiration><Days>3</Days></Expiration>";

s3::Outcome<s3::Lifecycle> oneRule(const std::string& filter, const std::string& action) {
  return s3::Lifecycle::parse("<L><Rule><Status>Enabled</Status>" + filter + action +
                              "</Rule></L>");
}

// The indexes of the expired versions of the key "a/k", as digits. Uses the rule as it is stored.
std::string expiredBy(const std::string& filter, const std::string& action,
                      const std::vector<s3::VersionFacts>& versions, int64_t nowMs = 99 * kDayMs) {
  const auto rules = s3::Lifecycle::parse(oneRule(filter, action).value().document());
  std::string digits;
  for (const size_t i : rules.value().expired("a/k", versions, nowMs)) digits += std::to_string(i);
  return digits;
}

}  // namespace

TEST_CASE("s3: an object expires at the midnight after its last day") {
  const std::vector<s3::VersionFacts> versions{{.createdMs = 10 * kDayMs + 1}, {}};
  CHECK(expiredBy("<Filter/>", kAfterThreeDays, versions, 14 * kDayMs - 1) == "");
  CHECK(expiredBy("<Filter/>", kAfterThreeDays, versions, 14 * kDayMs) == "0");
}

TEST_CASE("s3: all parts of a filter must match") {
  const std::string filter =
      "<Filter><And><Prefix>a/</Prefix><Tag><Key>t</Key><Value>1</Value></Tag>"
      "<ObjectSizeGreaterThan>4</ObjectSizeGreaterThan><ObjectSizeLessThan>6</ObjectSizeLessThan>"
      "</And></Filter>";
  const auto of = [&](uint64_t size, const s3::Tags& tags) {
    return expiredBy(filter, kAfterThreeDays, {{.size = size, .tags = tags}});
  };
  CHECK(of(5, {{"s", "0"}, {"t", "1"}}) == "0");
  CHECK(of(4, {{"t", "1"}}) + of(6, {{"t", "1"}}) + of(5, {{"t", "2"}}) + of(5, {}) == "");
  for (const std::string prefix : {"b", " "})
    CHECK(expiredBy("<Prefix>" + prefix + "</Prefix>", kAfterThreeDays, {{.size = 5}}) == "");
}

TEST_CASE("s3: a noncurrent version must be old, and have enough newer versions with data") {
  const std::string action =
      "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>"
      "<NewerNoncurrentVersions>1</NewerNoncurrentVersions></NoncurrentVersionExpiration>";
  CHECK(expiredBy("<Filter/>", action, {{}, {.marker = true}, {}, {}, {}}) == "43");
  CHECK(expiredBy("<Filter/>", action, {{}, {}, {.noncurrentMs = 98 * kDayMs}, {}}) == "3");
}

TEST_CASE("s3: no rule brings a deleted object back") {
  for (const char* action :
       {kAfterThreeDays,
        "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"}) {
    CHECK(expiredBy("<Filter/>", action, {{.marker = true}, {}}) == "");
    CHECK(expiredBy("<Filter/>", action, {{.marker = true}}) == "0");
  }
}

TEST_CASE("s3: a transition is due by age, size and the number of newer versions") {
  const std::string actions =
      "<Transition><Days>0</Days><StorageClass>A</StorageClass></Transition>"
      "<Transition><Days>3</Days><StorageClass>B</StorageClass></Transition>"
      "<NoncurrentVersionTransition><NoncurrentDays>1</NoncurrentDays>"
      "<NewerNoncurrentVersions>1</NewerNoncurrentVersions>"
      "<StorageClass>C</StorageClass></NoncurrentVersionTransition>";
  const auto due = [&](const std::string& filter, uint64_t size, int64_t nowMs) {
    const auto rules = s3::Lifecycle::parse(oneRule(filter, actions).value().document());
    const s3::VersionFacts data{.noncurrentMs = 3 * kDayMs, .size = size}, marker{.marker = true};
    const std::vector versions{data, marker, data, data, marker};
    std::string text;
    for (const auto& classes : rules.value().dueClasses("k", versions, nowMs)) {
      for (const std::string& name : classes) text += name;
      text += ",";
    }
    return text;
  };
  constexpr uint64_t kLarge = 128 * 1024;
  CHECK(due("<Filter/>", kLarge, kDayMs - 1) == ",,,,,");
  CHECK(due("<Filter/>", kLarge, 4 * kDayMs - 1) == "A,,,,,");
  CHECK(due("<Filter/>", kLarge, 4 * kDayMs) == "AB,,,,,");
  CHECK(due("<Filter/>", kLarge, 5 * kDayMs) == "AB,,,C,,");
  CHECK(due("<Filter/>", kLarge - 1, 5 * kDayMs) == ",,,,,");
  CHECK(due("<Prefix>b</Prefix>", kLarge, 5 * kDayMs) == ",,,,,");
  CHECK(due("<Filter><ObjectSizeLessThan>2</ObjectSizeLessThan></Filter>", 1, 5 * kDayMs) ==
        "AB,,,C,,");
}

TEST_CASE("s3: a faulty filter is refused, and never means all objects") {
  for (const std::string filter :
       {"", "<Filter>a/</Filter>", "<Filter><prefix>a</prefix></Filter>",
        "<Filter/><Prefix>a</Prefix>", "<Prefix/><Prefix>a</Prefix>",
        "<Prefix><Value>a</Value></Prefix>", "<Filter><Tag/></Filter>",
        "<Filter><Prefix>a</Prefix><And/></Filter>",
        "<Filter><ObjectSizeLessThan>1k</ObjectSizeLessThan></Filter>"}) {
    CAPTURE(filter);
    CHECK_FALSE(oneRule(filter, kAfterThreeDays));
  }
}
