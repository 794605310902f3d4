// The *part table* of an object lists the parts of the multipart upload that made it. README.md has
// the format. Pure; any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/gateway/s3/request.h"

namespace cairn::s3 {

inline constexpr const char* kPartTableXattr = "trusted.cairn.s3.parts";

// Parts are numbered from 1 to count(), even if their upload skipped numbers.
class PartTable {
 public:
  // Appends a part. The table has checksums only if all parts have one of the same kind.
  void add(uint64_t sizeBytes, const std::optional<HttpField>& checksum);
  [[nodiscard]] uint64_t count() const { return ends_.size(); }
  // These two require that the part exists.
  [[nodiscard]] ByteRange range(uint64_t number) const;
  [[nodiscard]] std::optional<HttpField> checksum(uint64_t number) const;

  // Omits the checksums of a long table. Returns an empty text if even the sizes do not fit into an
  // extended attribute; that needs thousands of unequal parts of at least 32 GiB each.
  [[nodiscard]] std::string encode(std::string_view etag) const;
  // Returns a table without parts if `stored` is malformed, or belongs to another ETag or size.
  static PartTable decode(std::string_view stored, std::string_view etag, uint64_t sizeBytes);

 private:
  std::vector<uint64_t> ends_;  // the offset after each part
  std::string checksumName_;    // such as x-amz-checksum-crc32; empty without checksums
  std::string checksums_;       // one for each part, as bytes
};

}  // namespace cairn::s3
