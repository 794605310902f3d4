#include "tools/gateway/s3/access/rights.h"

#include "tools/gateway/s3/encryption.h"
#include "tools/gateway/s3/protection.h"
#include "tools/gateway/s3/ssec/customer_key.h"
#include "tools/gateway/s3/storage_classes.h"

namespace cairn::s3 {

namespace {

Action variantForVersions(Action action) {
  static constexpr Action kPairs[][2] = {{"GetObject", "GetObjectVersion"},
                                         {"GetObjectAcl", "GetObjectVersionAcl"},
                                         {"GetObjectAttributes", "GetObjectVersionAttributes"},
                                         {"GetObjectTagging", "GetObjectVersionTagging"},
                                         {"PutObjectAcl", "PutObjectVersionAcl"},
                                         {"PutObjectTagging", "PutObjectVersionTagging"},
                                         {"DeleteObject", "DeleteObjectVersion"},
                                         {"DeleteObjectTagging", "DeleteObjectVersionTagging"},
                                         {"ListBucket", "ListBucketVersions"}};
  for (const auto& [plain, variant] : kPairs)
    if (plain == action) return variant;
  return action;
}

Question questionOf(const Rights& rights, Action action, const std::string& bucket,
                    const std::string& key) {
  const auto& [account, request, address, tls, signedV4] = rights;
  Question question{account.name, action, key.empty() ? bucket : bucket + '/' + key};
  auto& facts = question.facts;
  facts[Fact::kSourceIp] = address;
  facts[Fact::kSecureTransport] = tls ? "true" : "false";
  if (!account.anonymous()) {
    facts[Fact::kUser] = account.policyUser();
    facts[Fact::kSignatureVersion] = signedV4 ? "AWS4-HMAC-SHA256" : "AWS";
  }
  if (const auto acl = request.header("x-amz-acl");
      !acl.empty() && (action.name.starts_with("PutObject") || action == "PutBucketAcl"))
    facts[Fact::kAcl] = acl;
  if (!request.header("referer").empty()) facts[Fact::kReferer] = request.header("referer");
  if (action.name.starts_with("PutObject")) {
    if (const auto asked = request.header(kEncryptionHeader); !asked.empty())
      facts[Fact::kEncryption] = asked;
    if (const auto asked = request.header(std::string(kKeyHeaders) + "algorithm"); !asked.empty())
      facts[Fact::kCustomerAlgorithm] = asked;
    if (const auto asked = request.header(kClassHeader); !asked.empty())
      facts[Fact::kStorageClass] = asked;
    question.continuesUpload = request.has("uploadId");
  }
  std::string path = key;
  if (action == "ListBucket" || action == "ListBucketMultipartUploads") {
    path = facts[Fact::kPrefix] = request.parameter("prefix");
    path.append("/").append(request.parameter("key-marker"));  // it is looked up like a key
    facts[Fact::kDelimiter] = request.parameter("delimiter");
  }
  // A snapshot holds deleted objects, under paths that the policy's author did not think of.
  question.anyPath = ('/' + path).contains("/.snap/");
  return question;
}

bool keptOutByBlock(const Account& account, const BucketRules& rules) {
  return account.anonymous() && rules.publicBlock.restrictBucket && rules.policy &&
         rules.policy->isPublic();
}

bool mayDeleteSome(const Rights& rights, const NamedBucket& bucket) {
  if (keptOutByBlock(rights.account, *bucket.rules)) return false;
  const Outcome<Policy>& policy = bucket.rules->policy;
  const auto allows = [&](Action action) {
    return policy->allowsSomewhere(questionOf(rights, action, bucket.name, ""));
  };
  return policy && (rights.account.mayUse(bucket.name) || allows("DeleteObject") ||
                    allows("DeleteObjectVersion"));
}

std::unexpected<Fault> notGranted(const Account& account, Action action) {
  const std::string lacking = "no bucket policy allows s3:" + std::string(action.name) + " here";
  if (account.anonymous())
    return refuse(kAccessDenied, "the request is not signed, and " + lacking +
                                     ", or public access is blocked; use an access key");
  return refuse(kAccessDenied, "this access key may not use this bucket, and " + lacking);
}

}  // namespace

Outcome<void> Rights::check(const NamedBucket& bucket, Action action, const std::string& key,
                            bool byVersion) const {
  const bool own = account.mayUse(bucket.name);
  const Action needed = byVersion ? variantForVersions(action) : action;
  const Outcome<Policy>& policy = bucket.rules->policy;
  if (!policy && own)
    return refuse(kAccessDenied, "replace or delete the bucket's policy, which is invalid: " +
                                     policy.error().message);
  if (policy && !policy->statements.empty()) {
    Question question = questionOf(*this, action, bucket.name, key);
    Policy::Verdict verdict = policy->judge(question);
    // A denial of the plain action stands, or "?versionId=null" would get around it.
    if (verdict != Policy::kDeny && needed != action) {
      question.action = needed;
      verdict = policy->judge(question);
    }
    if (verdict == Policy::kDeny)
      return refuse(kAccessDenied,
                    "the bucket's policy denies s3:" + std::string(question.action.name) + " here");
    if (verdict == Policy::kAllow && !question.anyPath && !keptOutByBlock(account, *bucket.rules))
      return {};
  }
  if (!own) return notGranted(account, needed);
  return {};
}

Outcome<void> Rights::checkRequest(const NamedBucket& bucket, Action action) const {
  const bool reads = request.method == "GET" || request.method == "HEAD";
  if (account.readOnly && !reads) return refuse(kAccessDenied, "this access key may only read");
  if (action == "ListAllMyBuckets" && !account.anonymous()) return {};
  if (action.name.contains("BucketPolicy") || action.name.ends_with("PublicAccessBlock")) {
    // The policy is not asked, so a wrong one can always be replaced.
    if (account.managePolicies && account.mayUse(bucket.name)) return {};
    if (!reads)
      return refuse(kAccessDenied,
                    "changing a policy or a public access block needs an access key for this "
                    "bucket with manage_policies = true in the file gateway.s3_keys");
  }
  // DeleteObjects checks each of its keys itself.
  if (action == "DeleteObject" && request.key.empty() && mayDeleteSome(*this, bucket)) return {};
  TRY(check(bucket, action, request.key,
            request.has(request.key.empty() ? "versions" : "versionId")));
  // A condition with an ETag would let the sender test guesses of the object's content.
  for (const char* condition : {"if-match", "if-none-match"})
    if (const auto etag = request.header(condition);
        !reads && !request.key.empty() && !etag.empty() && etag != "*")
      TRY(check(bucket, "GetObject", request.key,
                request.method == "DELETE" && request.has("versionId")));
  if (action != "PutObject") return {};
  if (!request.header(kModeHeader).empty()) TRY(check(bucket, "PutObjectRetention", request.key));
  if (!request.header(kHoldHeader).empty()) TRY(check(bucket, "PutObjectLegalHold", request.key));
  if (!request.header("x-amz-tagging").empty()) TRY(check(bucket, "PutObjectTagging", request.key));
  return {};
}

}  // namespace cairn::s3
