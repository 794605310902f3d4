#include "tools/gateway/s3/routes.h"

#include <algorithm>
#include <set>

namespace cairn::s3 {

namespace {

using enum Route::Level;
using enum Route::Variant;

constexpr Route kRoutes[] = {
    {"GET", kService, "", listBuckets, "ListAllMyBuckets", "list_buckets"},
    {"PUT", kBucket, "", createBucket, "CreateBucket", "create_bucket"},
    {"HEAD", kBucket, "", headBucket, "ListBucket", "head_bucket"},
    {"DELETE", kBucket, "", deleteBucket, "DeleteBucket", "delete_bucket"},
    {"GET", kBucket, "", listObjects, "ListBucket", "list"},
    {"GET", kBucket, "versions", listObjects, "ListBucket", "list"},
    {"GET", kBucket, "uploads", listUploads, "ListBucketMultipartUploads", "list_uploads"},
    {"POST", kBucket, "delete", deleteObjects, "DeleteObject", "delete_many"},
    {"GET", kObject, "", getObject, "GetObject", "get"},
    {"GET", kObject, "partNumber", getObject, "GetObject", "get"},
    {"GET", kObject, "attributes", getAttributes, "GetObject", "head"},
    {"HEAD", kObject, "", getObject, "GetObject", "head"},
    {"HEAD", kObject, "partNumber", getObject, "GetObject", "head"},
    {"PUT", kObject, "", putObject, "PutObject", "put"},
    {"PUT", kObject, "", copyObject, "PutObject", "copy", kCopy},
    {"POST", kObject, "", postObject, "PutObject", "post", kForm},
    {"DELETE", kObject, "", deleteObject, "DeleteObject", "delete"},
    {"POST", kObject, "uploads", createUpload, "PutObject", "create_upload"},
    {"PUT", kObject, "partNumber&uploadId", putPart, "PutObject", "put_part"},
    {"PUT", kObject, "partNumber&uploadId", copyPart, "PutObject", "copy_part", kCopy},
    {"POST", kObject, "uploadId", completeUpload, "PutObject", "complete_upload"},
    {"DELETE", kObject, "uploadId", abortUpload, "AbortMultipartUpload", "abort_upload"},
    {"GET", kObject, "uploadId", listParts, "ListMultipartUploadParts", "list_parts"},
    {"GET", kBucket, "versioning", getVersioning, "GetBucketVersioning", "setting"},
    {"PUT", kBucket, "versioning", putVersioning, "PutBucketVersioning", "change_setting"},
    {"GET", kBucket, "object-lock", getLockConfiguration, "GetBucketObjectLockConfiguration",
     "setting"},
    {"PUT", kBucket, "object-lock", putLockConfiguration, "PutBucketObjectLockConfiguration",
     "change_setting"},
    {"GET", kBucket, "lifecycle", getLifecycle, "GetLifecycleConfiguration", "setting"},
    {"PUT", kBucket, "lifecycle", putLifecycle, "PutLifecycleConfiguration", "change_setting"},
    {"DELETE", kBucket, "lifecycle", deleteLifecycle, "PutLifecycleConfiguration",
     "change_setting"},
    {"GET", kBucket, "tagging", getBucketTags, "GetBucketTagging", "setting"},
    {"PUT", kBucket, "tagging", putBucketTags, "PutBucketTagging", "change_setting"},
    {"DELETE", kBucket, "tagging", deleteBucketTags, "PutBucketTagging", "change_setting"},
    {"GET", kBucket, "policy", getPolicy, "GetBucketPolicy", "setting"},
    {"PUT", kBucket, "policy", putPolicy, "PutBucketPolicy", "change_setting"},
    {"DELETE", kBucket, "policy", deletePolicy, "DeleteBucketPolicy", "change_setting"},
    {"GET", kBucket, "policyStatus", getPolicyStatus, "GetBucketPolicyStatus", "setting"},
    {"GET", kBucket, "publicAccessBlock", getPublicBlock, "GetBucketPublicAccessBlock", "setting"},
    {"PUT", kBucket, "publicAccessBlock", putPublicBlock, "PutBucketPublicAccessBlock",
     "change_setting"},
    {"DELETE", kBucket, "publicAccessBlock", deletePublicBlock, "PutBucketPublicAccessBlock",
     "change_setting"},
    {"GET", kBucket, "cors", getCors, "GetBucketCORS", "setting"},
    {"PUT", kBucket, "cors", putCors, "PutBucketCORS", "change_setting"},
    {"DELETE", kBucket, "cors", deleteCors, "PutBucketCORS", "change_setting"},
    {"GET", kBucket, "website", getWebsite, "GetBucketWebsite", "setting"},
    {"PUT", kBucket, "website", putWebsite, "PutBucketWebsite", "change_setting"},
    {"DELETE", kBucket, "website", deleteWebsite, "DeleteBucketWebsite", "change_setting"},
    {"GET", kBucket, "notification", getNotification, "GetBucketNotification", "setting"},
    {"PUT", kBucket, "notification", putNotification, "PutBucketNotification", "change_setting"},
    {"GET", kObject, "tagging", getObjectTags, "GetObjectTagging", "setting"},
    {"PUT", kObject, "tagging", putObjectTags, "PutObjectTagging", "change_setting"},
    {"DELETE", kObject, "tagging", deleteObjectTags, "DeleteObjectTagging", "change_setting"},
    {"GET", kObject, "retention", getRetention, "GetObjectRetention", "setting"},
    {"PUT", kObject, "retention", putRetention, "PutObjectRetention", "change_setting"},
    {"GET", kObject, "legal-hold", getLegalHold, "GetObjectLegalHold", "setting"},
    {"PUT", kObject, "legal-hold", putLegalHold, "PutObjectLegalHold", "change_setting"},
    {"GET", kBucket, "acl", getSetting, "GetBucketAcl", "setting"},
    {"PUT", kBucket, "acl", putAcl, "PutBucketAcl", "change_setting"},
    {"GET", kBucket, "encryption", getEncryption, "GetEncryptionConfiguration", "setting"},
    {"PUT", kBucket, "encryption", putEncryption, "PutEncryptionConfiguration", "change_setting"},
    {"DELETE", kBucket, "encryption", deleteEncryption, "PutEncryptionConfiguration",
     "change_setting"},
    {"GET", kBucket, "location", getSetting, "GetBucketLocation", "setting"},
    {"GET", kBucket, "accelerate", getSetting, "GetAccelerateConfiguration", "setting"},
    {"GET", kBucket, "logging", getSetting, "GetBucketLogging", "setting"},
    {"GET", kBucket, "ownershipControls", getSetting, "GetBucketOwnershipControls", "setting"},
    {"GET", kBucket, "replication", getSetting, "GetReplicationConfiguration", "setting"},
    {"GET", kBucket, "requestPayment", getSetting, "GetBucketRequestPayment", "setting"},
    {"GET", kObject, "acl", getSetting, "GetObjectAcl", "setting"},
    {"PUT", kObject, "acl", putAcl, "PutObjectAcl", "change_setting"},
};

// These parameters do not select an operation.
// clang-format off
constexpr std::string_view kArguments[] = {
    "continuation-token", "delimiter", "encoding-type", "fetch-owner", "key-marker", "list-type",
    "marker", "max-buckets", "max-keys", "max-parts", "max-uploads", "part-number-marker", "prefix",
    "start-after", "upload-id-marker", "version-id-marker", "versionId", "x-id",
    "bucket-region"};  // selects all buckets, because each bucket accepts any region
// A header whose name has one of these prefixes is refused.
constexpr std::string_view kUnsupportedHeaders[] = {
    "x-amz-checksum-md5", "x-amz-checksum-sha512", "x-amz-checksum-xxhash",
    "x-amz-grant-", "x-amz-if-match-", "x-amz-write-offset-bytes"};
// clang-format on

bool supported(const HttpField& header) {
  const auto& [name, value] = header;
  if (value.empty()) return name != "x-amz-copy-source";
  if (name == "x-amz-acl") return value == "private" || value.starts_with("bucket-owner-");
  if (name.starts_with("x-amz-object-lock-"))
    return name == kModeHeader || name == kUntilHeader || name == kHoldHeader;
  return std::ranges::none_of(kUnsupportedHeaders, [&](auto no) { return name.starts_with(no); });
}

}  // namespace

Outcome<const Route*> routeOf(const Request& request, bool anonymous) {
  for (const HttpField& header : request.headers)
    if (!supported(header))
      return refuse(kNotImplemented, "the header " + header.name +
                                         " asks for a feature that Cairn lacks; see cairn-s3(7)");
  TRY(checkEncryptionHeaders(request));
  if (request.has("versionId")) TRY(checkVersionId(request.parameter("versionId")));
  std::set<std::string> names;
  for (const auto& [name, value] : request.query)
    if (std::ranges::count(kArguments, name) == 0 && !name.starts_with("response-"))
      names.insert(name);
  // Links to public objects often get parameters such as ?v=3, which mean nothing to the gateway.
  if (anonymous && !request.key.empty() && (request.method == "GET" || request.method == "HEAD"))
    std::erase_if(names, [](const std::string& name) {
      return std::ranges::none_of(kRoutes, [&name](const Route& route) {
        return route.level == kObject && route.selectors == name;
      });
    });
  std::string selectors;
  for (const std::string& name : names) selectors += (selectors.empty() ? "" : "&") + name;
  const auto level = !request.key.empty() ? kObject : request.bucket.empty() ? kService : kBucket;
  const bool copies = request.method == "PUT" && !request.header("x-amz-copy-source").empty();
  const auto variant = request.fromForm ? kForm : copies ? kCopy : kPlain;
  if (request.method == "PUT" && selectors.empty() && request.has("versionId") &&
      request.parameter("versionId") != kNullVersion)
    return refuse(kInvalidArgument, "a version cannot be overwritten; leave versionId out");
  for (const Route& route : kRoutes)
    if (route.method == request.method && route.level == level && route.selectors == selectors &&
        route.variant == variant)
      return &route;
  return refuse(kNotImplemented, request.method + " " + request.path +
                                     (selectors.empty() ? "" : "?" + selectors) +
                                     " is not supported; see cairn-s3(7)");
}

}  // namespace cairn::s3
