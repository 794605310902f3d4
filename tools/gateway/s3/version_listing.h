// One page of ListObjectVersions for a bucket with versioning. One reactor thread.
#pragma once

#include <string>
#include <vector>

#include "tools/gateway/s3/listing.h"
#include "tools/gateway/s3/version.h"

namespace cairn::s3 {

struct VersionPage {
  struct Row {
    std::string key;
    std::optional<Version> version = {};  // empty if `key` is a common prefix
    bool latest = false;
    // Empty for a marker, and for a version that was removed during the listing.
    std::optional<Object> object = {};
  };
  std::vector<Row> rows;
  // The version-id-marker for the next page. Empty on the last page.
  std::string nextMarker;
};

// Lists at most `most` rows. With a `marker`, the page begins inside the key `query.after`.
// The bucket must outlive the call.
//
// A marker is a version id, or "LAST.NEXT": the id of the last listed version, and that of the
// key's following one, if any. So a client may delete the versions of a page before it continues.
Task<Outcome<VersionPage>> listVersions(Bucket& bucket, Versioning versioning, Listing::Query query,
                                        std::string marker, size_t most);

}  // namespace cairn::s3
