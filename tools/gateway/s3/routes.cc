#include "tools/gateway/s3/routes.h"

#include <algorithm>
#include <set>

namespace cairn::s3 {

namespace {

using enum Route::Level;

constexpr Route kRoutes[] = {
    {"GET", kService, "", listBuckets, "list_buckets"},
    {"PUT", kBucket, "", createBucket, "create_bucket"},
    {"HEAD", kBucket, "", headBucket, "head_bucket"},
    {"DELETE", kBucket, "", deleteBucket, "delete_bucket"},
    {"GET", kBucket, "", listObjects, "list"},
    {"GET", kBucket, "versions", listObjects, "list"},
    {"GET", kBucket, "uploads", listUploads, "list_uploads"},
    {"POST", kBucket, "delete", deleteObjects, "delete_many"},
    {"GET", kObject, "", getObject, "get"},
    {"GET", kObject, "partNumber", getObject, "get"},
    {"HEAD", kObject, "", getObject, "head"},
    {"HEAD", kObject, "partNumber", getObject, "head"},
    {"PUT", kObject, "", putObject, "put"},
    {"PUT", kObject, "", copyObject, "copy", true},
    {"DELETE", kObject, "", deleteObject, "delete"},
    {"POST", kObject, "uploads", createUpload, "create_upload"},
    {"PUT", kObject, "partNumber&uploadId", putPart, "put_part"},
    {"PUT", kObject, "partNumber&uploadId", copyPart, "copy_part", true},
    {"POST", kObject, "uploadId", completeUpload, "complete_upload"},
    {"DELETE", kObject, "uploadId", abortUpload, "abort_upload"},
    {"GET", kObject, "uploadId", listParts, "list_parts"},
    {"GET", kBucket, "versioning", getVersioning, "setting"},
    {"PUT", kBucket, "versioning", putVersioning, "change_setting"},
    {"GET", kBucket, "object-lock", getLockConfiguration, "setting"},
    {"PUT", kBucket, "object-lock", putLockConfiguration, "change_setting"},
    {"GET", kBucket, "lifecycle", getLifecycle, "setting"},
    {"PUT", kBucket, "lifecycle", putLifecycle, "change_setting"},
    {"DELETE", kBucket, "lifecycle", deleteLifecycle, "change_setting"},
    {"GET", kBucket, "tagging", getBucketTags, "setting"},
    {"PUT", kBucket, "tagging", putBucketTags, "change_setting"},
    {"DELETE", kBucket, "tagging", deleteBucketTags, "change_setting"},
    {"GET", kObject, "tagging", getObjectTags, "setting"},
    {"PUT", kObject, "tagging", putObjectTags, "change_setting"},
    {"DELETE", kObject, "tagging", deleteObjectTags, "change_setting"},
    {"GET", kObject, "retention", getRetention, "setting"},
    {"PUT", kObject, "retention", putRetention, "change_setting"},
    {"GET", kObject, "legal-hold", getLegalHold, "setting"},
    {"PUT", kObject, "legal-hold", putLegalHold, "change_setting"},
    {"GET", kBucket, "acl", getSetting, "setting"},
    {"GET", kBucket, "cors", getSetting, "setting"},
    {"GET", kBucket, "encryption", getSetting, "setting"},
    {"GET", kBucket, "location", getSetting, "setting"},
    {"GET", kBucket, "policy", getSetting, "setting"},
    {"GET", kObject, "acl", getSetting, "setting"},
};

// These parameters do not select an operation.
// clang-format off
constexpr std::string_view kArguments[] = {
    "continuation-token", "delimiter", "encoding-type", "fetch-owner", "key-marker", "list-type",
    "marker", "max-buckets", "max-keys", "max-parts", "max-uploads", "part-number-marker", "prefix",
    "start-after", "upload-id-marker", "version-id-marker", "versionId", "x-id"};
// A header whose name has one of these prefixes is refused.
constexpr std::string_view kUnsupportedHeaders[] = {
    "x-amz-checksum-md5", "x-amz-checksum-sha512", "x-amz-checksum-xxhash",
    "x-amz-copy-source-server-side-encryption", "x-amz-grant-", "x-amz-if-match-",
    "x-amz-server-side-encryption", "x-amz-website-redirect-location",
    "x-amz-write-offset-bytes"};
// clang-format on

bool supported(const HttpField& header) {
  const auto& [name, value] = header;
  if (value.empty()) return name != "x-amz-copy-source";
  if (name == "x-amz-acl") return value == "private" || value.starts_with("bucket-owner-");
  if (name == "x-amz-storage-class") return value == "STANDARD";
  if (name.starts_with("x-amz-object-lock-"))
    return name == kModeHeader || name == kUntilHeader || name == kHoldHeader;
  return std::ranges::none_of(kUnsupportedHeaders, [&](auto no) { return name.starts_with(no); });
}

}  // namespace

Outcome<const Route*> routeOf(const Request& request) {
  for (const HttpField& header : request.headers)
    if (!supported(header))
      return refuse(kNotImplemented, "the header " + header.name +
                                         " asks for a feature that Cairn lacks; see cairn-s3(7)");
  if (request.has("versionId")) TRY(checkVersionId(request.parameter("versionId")));
  std::set<std::string> names;
  for (const auto& [name, value] : request.query)
    if (std::ranges::count(kArguments, name) == 0 && !name.starts_with("response-"))
      names.insert(name);
  std::string selectors;
  for (const std::string& name : names) selectors += (selectors.empty() ? "" : "&") + name;
  const auto level = !request.key.empty() ? kObject : request.bucket.empty() ? kService : kBucket;
  const bool copies = request.method == "PUT" && !request.header("x-amz-copy-source").empty();
  if (request.method == "PUT" && selectors.empty() && request.has("versionId") &&
      request.parameter("versionId") != kNullVersion)
    return refuse(kInvalidArgument, "a version cannot be overwritten; leave versionId out");
  for (const Route& route : kRoutes)
    if (route.method == request.method && route.level == level && route.selectors == selectors &&
        route.copies == copies)
      return &route;
  return refuse(kNotImplemented, request.method + " " + request.path +
                                     (selectors.empty() ? "" : "?" + selectors) +
                                     " is not supported; see cairn-s3(7)");
}

}  // namespace cairn::s3
