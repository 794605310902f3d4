// A bucket's notification configuration: which events go to which target. Pure; any thread.
#pragma once

#include <string>
#include <vector>

#include "tools/gateway/s3/fault.h"

namespace cairn::s3 {

inline constexpr const char* kNotificationXattr = "trusted.cairn.s3.notification";

enum EventKind : uint16_t {
  kObjectPut = 1 << 0,
  kObjectPosted = 1 << 1,
  kObjectCopied = 1 << 2,
  kUploadCompleted = 1 << 3,
  kObjectDeleted = 1 << 4,
  kDeletedByMarker = 1 << 5,
  kObjectExpired = 1 << 6,
  kExpiredByMarker = 1 << 7,
  kTagsPut = 1 << 8,
  kTagsDeleted = 1 << 9,
};
using EventKinds = unsigned;  // a set of EventKind

std::string_view eventName(EventKind kind);  // such as "ObjectCreated:Put"

struct EventRule {
  size_t form = 0;  // queue, topic or function; they differ only in their XML
  std::string id = {}, arn = {}, prefix = {}, suffix = {};
  std::vector<std::string> events = {};  // as they were sent
  EventKinds kinds = 0;                  // the meaning of `events`
  std::string target = {};               // the name in `arn`

  // True if the rule asks for at least one of `some` on this key.
  [[nodiscard]] bool matches(EventKinds some, std::string_view key) const;
};

struct EventRules {
  // Does not check that the targets exist. Errors: kMalformedXml, kInvalidArgument,
  // kNotImplemented.
  static Outcome<EventRules> parse(std::string_view body);
  // Takes the value of kNotificationXattr, which may be empty. Errors: kInvalidBucketState.
  static Outcome<EventRules> ofStored(std::string_view value);
  [[nodiscard]] std::string document() const;

  std::vector<EventRule> list = {};
};

}  // namespace cairn::s3
