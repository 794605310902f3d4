// A *target* is a webhook that the administrator has named in the file of keys. Any thread.
#pragma once

#include <string>
#include <vector>

#include "common/base/result.h"

namespace cairn::s3 {

struct EventTarget {
  std::string url = {}, token = {}, caFile = {};
  std::vector<std::string> buckets = {};  // those that may use the target; empty: all
  uint64_t queueLimit = 100'000;
  bool dropsWhenFull = false;  // if false, a full queue makes requests fail

  // True for the names of the lines that only a target's section can have.
  static bool hasSetting(std::string_view name);
  // Requires: hasSetting(name). Errors of both functions: kInvalid; no message quotes a value.
  Result<void> set(const std::string& name, const std::string& value);
  // Checks the finished section.
  [[nodiscard]] Result<void> check(const std::string& sectionName) const;
  bool operator==(const EventTarget&) const = default;
};

}  // namespace cairn::s3
