// The extended attributes that hold a bucket's settings and protect its objects (README.md), for
// the tools that copy them.
#pragma once

#include <string_view>

namespace cairn::tools {

inline constexpr std::string_view kS3Prefix = "trusted.cairn.s3.";
inline constexpr std::string_view kBucketSettings[] = {
    "cors", "lifecycle", "lifecycle-minimum", "notification", "policy", "tags", "website"};
// Further settings, which a copy never removes.
inline constexpr std::string_view kBucketProtections[] = {"encryption", "object-lock",
                                                          "public-block", "versioning"};

inline constexpr const char* kHoldXattr = "trusted.cairn.s3.hold";
inline constexpr std::string_view kRetainXattr = "trusted.cairn.s3.retain.";  // MODE.UNTIL follows

}  // namespace cairn::tools
