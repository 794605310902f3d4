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
    // Empty for a delete marker, and for a version that was removed during the listing.
    std::optional<Object> object = {};
  };
  std::vector<Row> rows;
  // The version-id-marker for the next page. Empty on the last page.
  std::string nextMarker;
};

// Lists at most `most` rows. If `marker` is set, the page begins with the remaining versions of the
// key `query.after`.
// The bucket must outlive the call.
//
// `marker` is S3's version-id-marker, not a delete marker. It is a version id, or "LAST.NEXT". LAST
// is the id of the last listed version. NEXT is the id of the same key's next version, or is empty.
// NEXT lets the listing continue even if the client has deleted the versions of the previous page.
Task<Outcome<VersionPage>> listVersions(Bucket& bucket, Versioning versioning, Listing::Query query,
                                        std::string marker, size_t most);

}  // namespace cairn::s3
