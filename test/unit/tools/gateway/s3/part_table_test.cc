#include "tools/gateway/s3/part_table.h"

#include <doctest/doctest.h>

#include "common/base/units.h"
#include "tools/gateway/s3/xml_body.h"

using namespace cairn;

TEST_CASE("s3: a part table counts only if it is whole and describes its object") {
  s3::PartTable table;
  for (const uint64_t size : {5U, 5U, 2U}) table.add(size, std::nullopt);
  const std::string stored = table.encode("e");
  CHECK(stored == "\1\1e\3\2\5\1\2");
  CHECK(s3::PartTable::decode(stored, "e", 12).count() == 3);
  CHECK(s3::PartTable::decode(stored, "f", 12).count() == 0);
  CHECK(s3::PartTable::decode(stored, "e", 11).count() == 0);
  CHECK(s3::PartTable::decode(stored, "e", 13).count() == 0);
  CHECK(s3::PartTable::decode(stored + "x", "e", 12).count() == 0);
  for (size_t cut = 0; cut < stored.size(); ++cut)
    CHECK(s3::PartTable::decode(stored.substr(0, cut), "e", 12).count() == 0);
}

TEST_CASE("s3: the sizes of 10000 parts fit into an attribute") {
  for (const bool equal : {true, false}) {
    s3::PartTable table;
    uint64_t total = 0;
    for (uint64_t n = 1; n <= s3::kMaxParts; ++n) {
      table.add(5 * kGiB - (equal ? 0 : n), s3::HttpField{"x-amz-checksum-crc32", "AAAAAA=="});
      total += table.range(n).length;
    }
    const std::string etag(38, 'e'), stored = table.encode(etag);
    CHECK(stored.size() <= (equal ? 64 : kMaxXattrBytes));
    const auto again = s3::PartTable::decode(stored, etag, total);
    REQUIRE(again.count() == s3::kMaxParts);
    CHECK(again.range(9999).offset == table.range(9999).offset);
    CHECK(!again.checksum(1));
  }
}

TEST_CASE("s3: parts with several kinds of checksums keep none") {
  s3::PartTable table;
  for (const char* name : {"x-amz-checksum-crc32", "x-amz-checksum-crc32c", "x-amz-checksum-crc32"})
    table.add(1, s3::HttpField{name, "AAAAAA=="});
  const auto again = s3::PartTable::decode(table.encode("e"), "e", 3);
  REQUIRE(again.count() == 3);
  CHECK(!again.checksum(3));
}
