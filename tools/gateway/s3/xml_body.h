// Parses the XML bodies of requests. Pure; any thread.
#pragma once

#include <string>
#include <vector>

#include "tools/gateway/s3/fault.h"

namespace cairn::s3 {

// The body of DeleteObjects.
struct Deletions {
  struct Entry {
    std::string key, version, etag;  // the last two may be empty
  };
  std::vector<Entry> entries;
  bool quiet = false;  // the reply lists only the failures
};
Outcome<Deletions> parseDeletions(std::string_view body);

inline constexpr uint64_t kMaxParts = 10000;

// One element of the body of CompleteMultipartUpload.
struct ChosenPart {
  uint64_t number = 0;
  std::string etag;  // without quotes
};
// Returns at least one part, in ascending order. Errors: kMalformedXml, kInvalidPartOrder.
Outcome<std::vector<ChosenPart>> parseChosenParts(std::string_view body);

// Errors: kNotImplemented unless the ACL's only grant gives full control to the owner.
Outcome<void> checkPrivateAcl(std::string_view body);

}  // namespace cairn::s3
