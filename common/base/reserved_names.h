// The directories in which Cairn's programs keep their own files inside the filesystem. The MDS
// knows them too, for example to exempt them from expiry. The names must not change, because
// existing clusters already have directories with these names.
#pragma once

namespace cairn {

// The state directory inside a view. This name is also the prefix of the view's temporary files.
inline constexpr const char* kViewStateName = ".cairn";
// In an S3 bucket.
inline constexpr const char* kBucketWorkName = ".cairn-s3";
// The S3 gateway's event queues, in the directory that holds the buckets.
inline constexpr const char* kEventQueues = ".cairn-events";
// In the root of the filesystem or of a realm.
inline constexpr const char* kVolumesName = ".volumes";

}  // namespace cairn
