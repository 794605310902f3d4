// Joins the parts of a multipart upload into one file. One reactor thread.
#pragma once

#include "tools/gateway/s3/call.h"
#include "tools/gateway/s3/upload.h"
#include "tools/gateway/s3/xml_body.h"

namespace cairn::s3 {

struct Assembled {
  File file;
  std::optional<uint64_t> plainSize = {};  // as in Record
  std::optional<HttpField> checksum = {};
};

struct AskedChecksum {
  std::optional<HttpField> given;
  bool ofBytes;  // false if it may be composite (checksum.h)
};

// Returns a draft with the bytes of the chosen parts. Later writes to the upload do not change it.
// A composite checksum is verified only if all parts have a checksum of its kind.
// Errors: kInvalidPart, kBadDigest.
// Requires: with a checksum of the bytes, the call has the upload's customer key, if there is one.
Task<Outcome<Assembled>> assemble(Call& call, Upload upload, std::vector<ChosenPart> chosen,
                                  AskedChecksum checksum);

}  // namespace cairn::s3
