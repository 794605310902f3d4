#include "osd/bucket/s3_settings.h"

#include <doctest/doctest.h>

using namespace cairn;
using namespace cairn::osd;

TEST_CASE("bucket: the region comes from the host name") {
  const auto region = [](const char* url) { return parseBucketUrl(url).value().region; };
  CHECK(region("https://s3.eu-central-1.example.com/b/") == "eu-central-1");
  CHECK(region("https://b.s3.dualstack.us-west-2.example.com") == "us-west-2");
  CHECK(region("https://s3.my-site.example/b") == "us-east-1");
  CHECK(region("http://[::1]:9000/b/s3.a-b.c.d") == "us-east-1");
}

TEST_CASE("bucket: a URL that cannot be signed reliably is refused") {
  for (const char* url : {"", "s3://b", "https://", "https:///b", "https://h/a b", "https://h/b?x",
                          "https://h/a//b", "https://h/a/..", "https://id:hidden@h/b"}) {
    CAPTURE(url);
    const auto parsed = parseBucketUrl(url);
    REQUIRE(!parsed);
    CHECK(!parsed.error().message.contains("hidden"));
  }
}

TEST_CASE("bucket: credentials are read as editors and tools save them") {
  for (const char* text : {"aws_access_key_id=id\naws_secret_access_key=a+b=",
                           "\xef\xbb\xbf[mine]\r\n# note\r\nAWS_ACCESS_KEY_ID = "
                           "id\r\naws_secret_access_key = \"a+b=\"\r\n",
                           "[default]\naws_access_key_id=id\naws_secret_access_key=a+b=\n[x]\naws_"
                           "access_key_id=x\n"}) {
    const auto parsed = parseS3Credentials(text, "f");
    REQUIRE(parsed);
    CHECK(parsed->keyId == "id");
    CHECK(parsed->secret == "a+b=");
  }
  const auto why = [](std::string_view text) {
    return parseS3Credentials(text, "f").error().message;
  };
  CHECK(why("").contains("aws_access_key_id"));
  CHECK(why("\nhidden") == "f:2: expected NAME = VALUE, as in ~/.aws/credentials");
  CHECK(why("[a]\nregion=1\n[b]\nregion=2").contains("[default]"));
  CHECK(why({"a\0b\0", 4}).contains("UTF-16"));
}
