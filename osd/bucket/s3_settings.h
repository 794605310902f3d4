// Checks the URL of a bucket, and parses its credentials (cairn-cloud(7)). Any thread.
#pragma once

#include <string>

#include "common/base/result.h"

namespace cairn::osd {

struct BucketUrl {
  std::string text;    // without a final slash
  std::string region;  // taken from a host name such as s3.REGION.example.com; otherwise us-east-1
};
// Errors: kInvalid.
Result<BucketUrl> parseBucketUrl(std::string url);

struct S3Credentials {
  std::string keyId, secret;
  std::string token, region, caFile;  // optional
};
// Parses the format of ~/.aws/credentials. If there are several profiles, uses [default].
// Errors: kInvalid. The message names the file by `path`, and never contains a secret.
Result<S3Credentials> parseS3Credentials(std::string_view text, const std::string& path);

}  // namespace cairn::osd
