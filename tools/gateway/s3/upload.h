// Finds the multipart uploads of a bucket. One reactor thread.
#pragma once

#include <string>
#include <vector>

#include "tools/gateway/s3/store.h"

namespace cairn::s3 {

struct Upload {
  std::string id;
  InodeId work;  // the bucket's kWorkDirectory
  Attr directory;
  Record record;
  [[nodiscard]] WallNs startedNs() const;
};

// The id begins with the time, so that the uploads of a key sort by their start.
std::string newUploadId(WallNs now);
Task<Outcome<std::optional<Upload>>> findUpload(Store& store, InodeId work, std::string id);
// In the order of keys, then of ids.
Task<Outcome<std::vector<Upload>>> allUploads(Store& store, InodeId bucket);

}  // namespace cairn::s3
