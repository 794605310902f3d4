// The directories in which Cairn's programs keep their own files inside the filesystem. The MDS
// knows them too, for example to exempt them from expiry. Existing clusters have stored the names.
#pragma once

namespace cairn {

// In a view. The names of a view's temporary files begin with it.
inline constexpr const char* kViewStateName = ".cairn";
// In an S3 bucket.
inline constexpr const char* kBucketWorkName = ".cairn-s3";
// In the root of the filesystem or of a realm.
inline constexpr const char* kVolumesName = ".volumes";

}  // namespace cairn
