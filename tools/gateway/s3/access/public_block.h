// A bucket's *public access block*: a guard against a policy that is public by mistake
// (Policy::isPublic). Pure; any thread.
#pragma once

#include "tools/gateway/s3/fault.h"

namespace cairn::s3 {

struct PublicBlock {
  // Parses the body of PutPublicAccessBlock. Errors: kMalformedXml.
  static Outcome<PublicBlock> parse(std::string_view xml);
  static PublicBlock all() { return {true, true, true, true}; }
  // The reply to GetPublicAccessBlock, which is also the stored form.
  [[nodiscard]] std::string document() const;

  bool blockAcls = false, ignoreAcls = false;  // only stored: the gateway accepts no public ACL
  bool blockPolicy = false;                    // a public policy cannot be set
  bool restrictBucket = false;                 // a public policy admits no unsigned request
};

}  // namespace cairn::s3
