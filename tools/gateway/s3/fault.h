// The errors of the S3 protocol. Clients act on the code, so each code has the name that Amazon S3
// gives it.
#pragma once

#include <expected>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/result.h"

namespace cairn::s3 {

struct Code {
  std::string_view name;
  int status;  // of HTTP
  bool operator==(const Code&) const = default;
};

inline constexpr Code kAccessDenied{"AccessDenied", 403};
inline constexpr Code kBadAuthorization{"AuthorizationHeaderMalformed", 400};
inline constexpr Code kBadDigest{"BadDigest", 400};
inline constexpr Code kBadSha256{"XAmzContentSHA256Mismatch", 400};
inline constexpr Code kBadSignature{"SignatureDoesNotMatch", 403};
inline constexpr Code kBucketExists{"BucketAlreadyOwnedByYou", 409};
inline constexpr Code kBucketNotEmpty{"BucketNotEmpty", 409};
inline constexpr Code kCorsForbidden{"AccessForbidden", 403};
inline constexpr Code kEntityTooLarge{"EntityTooLarge", 400};
inline constexpr Code kEntityTooSmall{"EntityTooSmall", 400};
inline constexpr Code kExpiredToken{"ExpiredToken", 400};
inline constexpr Code kIncompleteBody{"IncompleteBody", 400};
inline constexpr Code kInternalError{"InternalError", 500};
inline constexpr Code kInvalidAccessKey{"InvalidAccessKeyId", 403};
inline constexpr Code kInvalidAlgorithm{"InvalidEncryptionAlgorithmError", 400};
inline constexpr Code kInvalidArgument{"InvalidArgument", 400};
inline constexpr Code kInvalidBucketName{"InvalidBucketName", 400};
inline constexpr Code kInvalidBucketState{"InvalidBucketState", 409};
inline constexpr Code kInvalidDigest{"InvalidDigest", 400};
inline constexpr Code kInvalidPart{"InvalidPart", 400};
inline constexpr Code kInvalidPartNumber{"InvalidPartNumber", 416};
inline constexpr Code kInvalidPartOrder{"InvalidPartOrder", 400};
inline constexpr Code kInvalidRange{"InvalidRange", 416};
inline constexpr Code kInvalidRedirect{"InvalidRedirectLocation", 400};
inline constexpr Code kInvalidRequest{"InvalidRequest", 400};
inline constexpr Code kInvalidRetention{"InvalidRetentionPeriod", 400};
inline constexpr Code kInvalidStorageClass{"InvalidStorageClass", 400};
inline constexpr Code kInvalidTag{"InvalidTag", 400};
inline constexpr Code kInvalidToken{"InvalidToken", 400};
inline constexpr Code kInvalidUploadPolicy{"InvalidPolicyDocument", 400};
inline constexpr Code kKeyTooLong{"KeyTooLongError", 400};
inline constexpr Code kMalformedForm{"MalformedPOSTRequest", 400};
inline constexpr Code kMalformedPolicy{"MalformedPolicy", 400};
inline constexpr Code kMalformedXml{"MalformedXML", 400};
inline constexpr Code kMetadataTooLarge{"MetadataTooLarge", 400};
inline constexpr Code kMethodNotAllowed{"MethodNotAllowed", 405};
inline constexpr Code kMissingLength{"MissingContentLength", 411};
inline constexpr Code kNoCors{"NoSuchCORSConfiguration", 404};
inline constexpr Code kNoEncryption{"ServerSideEncryptionConfigurationNotFoundError", 404};
inline constexpr Code kNoLifecycle{"NoSuchLifecycleConfiguration", 404};
inline constexpr Code kNoLockConfiguration{"ObjectLockConfigurationNotFoundError", 404};
inline constexpr Code kNoPolicy{"NoSuchBucketPolicy", 404};
inline constexpr Code kNoPublicBlock{"NoSuchPublicAccessBlockConfiguration", 404};
inline constexpr Code kNoRetention{"NoSuchObjectLockConfiguration", 404};
inline constexpr Code kNoSuchBucket{"NoSuchBucket", 404};
inline constexpr Code kNoSuchKey{"NoSuchKey", 404};
inline constexpr Code kNoSuchTagSet{"NoSuchTagSet", 404};
inline constexpr Code kNoSuchUpload{"NoSuchUpload", 404};
inline constexpr Code kNoSuchVersion{"NoSuchVersion", 404};
inline constexpr Code kNoWebsite{"NoSuchWebsiteConfiguration", 404};
inline constexpr Code kNotImplemented{"NotImplemented", 501};
inline constexpr Code kPreconditionFailed{"PreconditionFailed", 412};
inline constexpr Code kSlowDown{"SlowDown", 503};
inline constexpr Code kTimeSkewed{"RequestTimeTooSkewed", 403};
inline constexpr Code kUnavailable{"ServiceUnavailable", 503};  // clients repeat the request
// The errors of a sign-in.
inline constexpr Code kExpiredIdentity{"ExpiredTokenException", 400};
inline constexpr Code kInvalidAction{"InvalidAction", 400};
inline constexpr Code kInvalidIdentity{"InvalidIdentityToken", 400};
inline constexpr Code kProviderUnreachable{"IDPCommunicationError", 400};
inline constexpr Code kValidationError{"ValidationError", 400};
// Amazon S3 has no codes for these.
inline constexpr Code kNoSpace{"InsufficientStorage", 507};
inline constexpr Code kPathConflict{"PathConflict", 409};
inline constexpr Code kQuotaExceeded{"QuotaExceeded", 403};
// Never sent to a client; see Conditions::unversioned.
inline constexpr Code kVersioningBegan{"VersioningBegan", 503};

struct Fault {
  Fault(Code c, std::string m) : code(c), message(std::move(m)) {}
  // Implicit, so that TRY passes on an error of the filesystem.
  Fault(const Error& error);
  Code code;
  std::string message;
  // For kInvalidRange. Some clients use this field to recognise an empty object.
  std::optional<uint64_t> objectSize;
  std::string marker;  // if the request found a delete marker: the marker's version id
  // For a change with kPreconditionFailed: the name of the header that failed, as a literal.
  const char* condition = nullptr;
};

inline bool noRoom(const Fault& fault) {
  return fault.code == kQuotaExceeded || fault.code == kNoSpace;
}

template <class T = void>
using Outcome = std::expected<T, Fault>;

std::unexpected<Fault> refuse(Code code, std::string message);

}  // namespace cairn::s3

namespace cairn {
std::unexpected<s3::Fault> fail(s3::Fault fault);  // for TRY
}
