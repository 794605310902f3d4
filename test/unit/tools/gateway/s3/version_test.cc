#include "tools/gateway/s3/version.h"

#include <dirent.h>
#include <doctest/doctest.h>

using namespace cairn;

TEST_CASE("s3: a history is ordered by time, and skips foreign names") {
  const std::string id(32, 'a');
  const auto [versions, leftovers] = s3::arrange({}, {{"9.null", DT_REG, InodeId{1}},
                                                      {"10." + id + ".marker", DT_REG, InodeId{2}},
                                                      {"11.null.bak", DT_REG, InodeId{3}},
                                                      {"12", DT_REG, InodeId{4}}});
  REQUIRE(versions.size() == 2);
  CHECK((versions[0].id == id && versions[0].marker && versions[1].id == "null"));
  CHECK(leftovers.empty());
}

TEST_CASE("s3: an entry is a leftover only if it is the current file itself") {
  const auto [versions, leftovers] =
      s3::arrange(s3::Version{.id = "null", .ino = InodeId{2}},
                  {{"1.null", DT_REG, InodeId{1}}, {"2.null", DT_REG, InodeId{2}}});
  CHECK(leftovers == std::vector<std::string>{"2.null"});
  REQUIRE(versions.size() == 2);
  CHECK(
      (versions[0].id == "null" && versions[1].id != "null" && s3::checkVersionId(versions[1].id)));
}

TEST_CASE("s3: stored versioning stays readable, and an unknown value does not mean off") {
  for (const char* text : {"", "enabled", "suspended", "locked", "locked COMPLIANCE 30 0"})
    CHECK(s3::Versioning::decode(text).value().encode() == text);
  CHECK_FALSE(s3::Versioning::decode("mirrored"));
}
