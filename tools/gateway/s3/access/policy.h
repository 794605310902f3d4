// A bucket policy: statements that allow or deny requests. The language is a part of Amazon's
// policy language; cairn-s3-access(7) describes it. Pure; any thread.
#pragma once

#include <algorithm>
#include <array>
#include <map>
#include <vector>

#include "tools/gateway/s3/fault.h"

namespace cairn::s3 {

// clang-format off
inline constexpr std::string_view kActions[] = {
    "AbortMultipartUpload", "CreateBucket", "DeleteBucket", "DeleteBucketPolicy",
    "DeleteBucketWebsite", "DeleteObject", "DeleteObjectTagging", "DeleteObjectVersion",
    "DeleteObjectVersionTagging", "GetAccelerateConfiguration", "GetBucketAcl", "GetBucketCORS",
    "GetBucketLocation", "GetBucketLogging", "GetBucketNotification",
    "GetBucketObjectLockConfiguration", "GetBucketOwnershipControls", "GetBucketPolicy",
    "GetBucketPolicyStatus", "GetBucketPublicAccessBlock", "GetBucketRequestPayment",
    "GetBucketTagging", "GetBucketVersioning", "GetBucketWebsite", "GetEncryptionConfiguration",
    "GetLifecycleConfiguration", "GetObject", "GetObjectAcl", "GetObjectAttributes",
    "GetObjectLegalHold", "GetObjectRetention", "GetObjectTagging", "GetObjectVersion",
    "GetObjectVersionAcl", "GetObjectVersionAttributes", "GetObjectVersionTagging",
    "GetReplicationConfiguration", "ListAllMyBuckets", "ListBucket", "ListBucketMultipartUploads",
    "ListBucketVersions", "ListMultipartUploadParts", "PutBucketCORS", "PutBucketNotification",
    "PutBucketObjectLockConfiguration", "PutBucketPolicy", "PutBucketPublicAccessBlock",
    "PutBucketTagging", "PutBucketVersioning", "PutBucketWebsite", "PutEncryptionConfiguration",
    "PutLifecycleConfiguration", "PutObject", "PutObjectLegalHold", "PutObjectRetention",
    "PutObjectTagging", "PutObjectVersionTagging", "PutBucketAcl", "PutObjectAcl",
    "PutObjectVersionAcl"};
// clang-format on

// One of kActions. A misspelt name does not compile.
struct Action {
  consteval Action(const char* text) : name(*std::ranges::find(kActions, text)) {}
  std::string_view name;
  bool operator==(const Action&) const = default;
};

// A property of a request that a policy's conditions can test.
enum class Fact : uint8_t {
  kUser,
  kSourceIp,
  kSecureTransport,
  kReferer,
  kPrefix,
  kDelimiter,
  kEncryption,
  kCustomerAlgorithm,
  kStorageClass,
  kAcl,
  kSignatureVersion
};

// Asks a policy about one action on one bucket or object.
struct Question {
  std::string account;  // the name of the access key or the role; empty for an unsigned request
  Action action;
  std::string resource;  // BUCKET or BUCKET/KEY
  std::map<Fact, std::string> facts = {};
  // If true, the request counts as matching every resource, and every test of the prefix.
  bool anyPath = false;
  // True for the parts and the completion of a multipart upload. Only its first request names the
  // encryption, class and ACL, so conditions on these do not stop the later requests.
  bool continuesUpload = false;
};

// A block of IPv4 or IPv6 addresses.
struct Subnet {
  // Takes "10.0.0.0/8", "2001:db8::/32", or a single address.
  static std::optional<Subnet> parse(const std::string& text);
  [[nodiscard]] bool contains(const std::string& address) const;

  bool v6 = false;
  std::array<uint8_t, 16> bytes{};
  size_t bits = 0;
};

// In a resource or in the value of a condition, this text stands for Fact::kUser.
inline constexpr std::string_view kUserVariable = "${aws:username}";

struct Policy {
  struct Patterns {
    std::vector<std::string> list;
    bool negated = false;  // if true, a value passes when it matches none of the list
  };
  struct Condition {
    enum Test : uint8_t { kEquals, kLike, kInSubnet, kIsAbsent };
    Test test;
    Fact fact;
    Patterns values;
    bool passesIfAbsent;
  };
  struct Statement {
    bool allows = false;
    Patterns accounts, actions, resources;  // actions are in lower case, without "s3:"
    std::vector<Condition> conditions;
  };
  enum Verdict : uint8_t { kSilent, kAllow, kDeny };

  // Refuses every element that the gateway cannot enforce. Errors: kMalformedPolicy.
  static Outcome<Policy> parse(std::string_view json, const std::string& bucket);
  // If both kinds of statement match, the verdict is kDeny.
  [[nodiscard]] Verdict judge(const Question& question) const;
  // True if an Allow statement would match the question for some resource.
  [[nodiscard]] bool allowsSomewhere(Question question) const;
  // True if an Allow statement names the principal "*", and no condition limits it to signed
  // requests or to certain networks. Denials are not considered.
  [[nodiscard]] bool isPublic() const;
  [[nodiscard]] bool tests(Fact fact) const;

  std::vector<Statement> statements;
};

}  // namespace cairn::s3
