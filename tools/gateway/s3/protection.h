// Object lock: the retention and the legal hold of one version. They are stored as the names of
// extended attributes (README.md). One reactor thread.
#pragma once

#include <string>

#include "tools/gateway/s3/store.h"
#include "tools/gateway/s3/versioning.h"

namespace cairn::s3 {

inline constexpr const char* kModeHeader = "x-amz-object-lock-mode";
inline constexpr const char* kUntilHeader = "x-amz-object-lock-retain-until-date";
inline constexpr const char* kHoldHeader = "x-amz-object-lock-legal-hold";

struct Retention {
  std::string mode = {};  // kGovernance or kCompliance; empty if there is no retention
  int64_t untilMs = 0;    // since 1970
  bool operator==(const Retention&) const = default;

  // Parses the body of PutObjectRetention.
  static Outcome<Retention> parse(std::string_view body, int64_t nowMs);
  // Checks that `next` may replace this retention. While this retention is in force, `next` must
  // have the same mode and must not end earlier. A violation fails with kAccessDenied. If `bypass`
  // is true, a retention of the mode kGovernance allows any `next`.
  [[nodiscard]] Outcome<void> allows(const Retention& next, int64_t nowMs, bool bypass) const;
};

// Parses the body of PutObjectLegalHold.
Outcome<bool> parseLegalHold(std::string_view body);

struct Protection {
  Retention retention = {};
  bool legalHold = false;
  bool operator==(const Protection&) const = default;

  // These two read and write the headers x-amz-object-lock-*.
  static Outcome<Protection> ofRequest(const Request& request, int64_t nowMs);
  void addTo(HttpFields& headers) const;
  // Returns a copy. If this Protection has no retention, the copy gets the bucket's default.
  [[nodiscard]] Protection withDefault(const Versioning& bucket, int64_t nowMs) const;
  // Errors: kAccessDenied.
  [[nodiscard]] Outcome<void> allowsRemoval(int64_t nowMs, bool bypass) const;
};

Task<Outcome<Protection>> protectionOf(Store& store, InodeId ino);

// Replaces the inode's protection `old` by `next`. Durable when it completes.
// Requires: the inode has no name yet (Store::draft), or its key is locked (history.h).
Task<Outcome<void>> protect(Store& store, InodeId ino, Protection old, Protection next);

}  // namespace cairn::s3
