// Finds a bucket together with its rules, such as its policy. Every request needs them, so they are
// cached until the bucket's inode changes. A change through any gateway therefore applies to the
// next request. One reactor thread.
#pragma once

#include "tools/gateway/s3/access/cors.h"
#include "tools/gateway/s3/access/policy.h"
#include "tools/gateway/s3/access/public_block.h"
#include "tools/gateway/s3/bucket.h"
#include "tools/gateway/s3/events/rules.h"
#include "tools/gateway/s3/website/website.h"

namespace cairn::s3 {

inline constexpr const char* kPolicyXattr = "trusted.cairn.s3.policy";
inline constexpr const char* kCorsXattr = "trusted.cairn.s3.cors";
inline constexpr const char* kPublicBlockXattr = "trusted.cairn.s3.public-block";
inline constexpr const char* kEncryptionXattr = "trusted.cairn.s3.encryption";
inline constexpr const char* kWebsiteXattr = "trusted.cairn.s3.website";

struct BucketRules {
  struct Texts {
    std::string policy, cors, publicBlock, website, encryption, notification = {};
    bool operator==(const Texts&) const = default;
  };
  Texts stored;                         // a text is empty if the bucket has no such setting
  Outcome<Policy> policy = {};          // an error if the stored policy is invalid
  Cors cors = {};                       // allows nothing if the stored rules are invalid
  PublicBlock publicBlock = {};         // blocks everything if the stored setting is invalid
  std::optional<Website> website = {};  // absent if the stored configuration is invalid
  Outcome<EventRules> events = {};      // an error if the stored configuration is invalid
};

// The result of looking up a bucket's name.
struct NamedBucket {
  std::string name;
  Outcome<Bucket> bucket;                    // kNoSuchBucket is the only possible error
  std::shared_ptr<const BucketRules> rules;  // never null
  // The versioning setting at the time of the lookup. Writes must call Bucket::versioning().
  std::string versioning = {};
};

class RuleCache {
 public:
  // `root` is the directory of the buckets. `store` must outlive the result.
  Task<Outcome<NamedBucket>> find(Store& store, InodeId root, std::string name);

 private:
  struct Entry {
    Attr directory;  // the bucket's attributes, fetched before the rules were read
    std::shared_ptr<const BucketRules> rules;
    std::string versioning;
  };
  std::map<std::string, Entry> entries_;
};

}  // namespace cairn::s3
