// Joins the parts of a multipart upload into one file. One reactor thread.
#pragma once

#include "tools/gateway/s3/call.h"
#include "tools/gateway/s3/part_table.h"
#include "tools/gateway/s3/upload.h"
#include "tools/gateway/s3/xml_body.h"

namespace cairn::s3 {

struct Assembled {
  File file;
  std::optional<uint64_t> plainSize = {};  // as in Record
  std::optional<HttpField> checksum = {};
  PartTable parts = {};
};

struct AskedChecksum {
  std::optional<HttpField> given;
  // True if the checksum must cover the object's bytes. If false, it may also be composite
  // (checksum.h).
  bool ofBytes;
};

// Returns a draft with the bytes of the chosen parts. Later writes to the upload do not change it.
// A composite checksum is verified only if all parts have a checksum of its kind.
// Errors: kInvalidPart, kBadDigest.
// Requires: if `checksum` covers the object's bytes and the upload has a customer key, `call` has
// that key.
Task<Outcome<Assembled>> assemble(Call& call, Upload upload, std::vector<ChosenPart> chosen,
                                  AskedChecksum checksum);

}  // namespace cairn::s3
