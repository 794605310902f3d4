// A bucket's settings for versioning and object lock. They share one extended attribute, because
// object lock needs versioning. README.md has the format. Any thread.
#pragma once

#include <string>

#include "tools/gateway/s3/fault.h"

namespace cairn::s3 {

inline constexpr const char* kVersioningXattr = "trusted.cairn.s3.versioning";
// A stalled gateway can overwrite kVersioningXattr after object lock was turned on. So
// PutObjectLockConfiguration also stores its value in this attribute, which no request removes.
inline constexpr const char* kObjectLockXattr = "trusted.cairn.s3.object-lock";
// True if kObjectLockXattr, where it exists, takes the place of this value of kVersioningXattr.
bool yieldsToObjectLock(std::string_view versioning);

// The id of a version that was uploaded while versioning was off or suspended.
inline constexpr const char* kNullVersion = "null";
inline constexpr size_t kVersionIdDigits = 32;
// Errors: kInvalidArgument if no version can have this id.
Outcome<void> checkVersionId(std::string_view id);

inline constexpr std::string_view kGovernance = "GOVERNANCE", kCompliance = "COMPLIANCE";
inline bool isRetentionMode(std::string_view mode) {
  return mode == kGovernance || mode == kCompliance;
}

struct Versioning {
  // kLocked is kEnabled with object lock. A bucket never returns to kOff, and never leaves kLocked.
  enum State : uint8_t { kOff, kSuspended, kEnabled, kLocked };
  State state = kOff;
  // The default retention of new versions. `mode` is empty if there is no default. Otherwise the
  // period is given in either `days` or `years`, and the other field is 0.
  std::string mode = {};
  uint64_t days = 0, years = 0;

  [[nodiscard]] bool off() const { return state == kOff; }
  [[nodiscard]] bool enabled() const { return state >= kEnabled; }
  [[nodiscard]] bool locked() const { return state == kLocked; }
  // A random id for a new version. Empty unless versioning is enabled.
  [[nodiscard]] std::string newId() const;
  bool operator==(const Versioning&) const = default;

  [[nodiscard]] std::string encode() const;
  static Outcome<Versioning> decode(std::string_view text);
};

// The bodies of PutBucketVersioning and PutObjectLockConfiguration.
Outcome<Versioning> parseVersioning(std::string_view body);
Outcome<Versioning> parseLockConfiguration(std::string_view body);

}  // namespace cairn::s3
