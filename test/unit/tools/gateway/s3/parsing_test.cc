// The pure parts of the S3 service. test/system/test_s3.py runs real clients against the rest.
#include <doctest/doctest.h>

#include "tools/gateway/s3/credentials.h"
#include "tools/gateway/s3/digest.h"
#include "tools/gateway/s3/record.h"
#include "tools/gateway/s3/text.h"
#include "tools/gateway/s3/xml_body.h"

using namespace cairn;

TEST_CASE("s3: each CRC has its published check value, however the bytes are cut") {
  using enum s3::Digest::Kind;
  const std::string text = "123456789";
  const Bytes bytes(reinterpret_cast<const uint8_t*>(text.data()), text.size());
  for (const auto& [kind, value] :
       {std::pair{kCrc32, "cbf43926"}, {kCrc32c, "e3069283"}, {kCrc64Nvme, "ae8b14860a799888"}}) {
    s3::Digest digest(kind);
    for (size_t cut = 0; cut <= bytes.size(); ++cut) {
      digest.add(bytes.first(cut));
      digest.add(bytes.subspan(cut));
      CHECK(toHex(digest.finish()) == value);
      digest.add(bytes.first(cut));
      CHECK(digest.addByCrc(s3::Digest::of(kind, text.substr(cut)), text.size() - cut));
      CHECK(toHex(digest.finish()) == value);
    }
  }
}

TEST_CASE("s3: ranges of an object of 10 bytes") {
  const auto of = [](const char* header) -> std::string {
    const auto range = s3::parseRange(header, 10);
    if (!range) return "refused";
    return *range ? std::to_string((*range)->offset) + "+" + std::to_string((*range)->length) : "";
  };
  CHECK(of("bytes=0-0") == "0+1");
  CHECK(of("bytes=4-18446744073709551615") == "4+6");
  CHECK(of("bytes=-99") == "0+10");
  CHECK(of("bytes=-0") == "refused");
  CHECK(of("bytes=10-") == "refused");
  for (const char* ignored : {"", "bytes=-", "bytes=5-4", "bytes=0-1,4-5", "lines=1-2"})
    CHECK(of(ignored) == "");
}

TEST_CASE("s3: the file of keys may have any line ending, and no unknown setting") {
  const std::string secret = "aws_secret_access_key = 0123456789abcdef";
  for (const std::string end : {"\n", "\r\n", "\r"}) {
    const auto accounts =
        s3::parseAccounts("\xef\xbb\xbf# keys" + end + "[backup]" + end + "AWS_ACCESS_KEY_ID=K" +
                          end + secret + end + "buckets = a, b" + end + "read_only = True");
    REQUIRE(accounts);
    const s3::Account& account = accounts->keys.at("K");
    CHECK((account.readOnly && account.mayUse("b") && !account.mayUse("c")));
    CHECK(account.secret == "0123456789abcdef");
  }
  const std::string valid = "[a]\naws_access_key_id = K\n" + secret + "\n";
  for (const std::string& last :
       {secret, valid, std::string("readonly = true"), std::string("read_only = yes"),
        std::string("buckets ="), std::string("[b]")}) {
    const auto accounts = s3::parseAccounts(valid + last);
    REQUIRE_FALSE(accounts);
    CHECK(accounts.error().message.starts_with("line 4: "));
    CHECK_FALSE(accounts.error().message.contains("0123"));
  }
}

TEST_CASE("s3: a record of version 1 stays readable") {
  const std::string text = "1\nstamp: 3 17\netag: ab-2\nupload: 0f\nkey: a/%0A\nx-amz-meta-e: \n";
  const auto record = s3::Record::decode(text);
  REQUIRE(record);
  CHECK(record->key == "a/\n");
  CHECK(record->headers.size() == 1);
  CHECK(record->encode() == text);
  CHECK_FALSE(s3::Record::decode("2\n"));
}

TEST_CASE("s3: a deletion names exactly the key that was sent") {
  const auto keyOf = [](const std::string& xml) {
    const auto asked =
        s3::parseDeletions("<Delete><Object><Key>" + xml + "</Key></Object></Delete>");
    return asked ? asked->entries.at(0).key : "refused";
  };
  CHECK(keyOf(" ") == " ");
  CHECK(keyOf("a&amp;&#xD;<![CDATA[<b>]]><!-- -->c ") == "a&\r<b>c ");
  CHECK(keyOf("a&#0;b") == "refused");
  CHECK(keyOf("a&#x00;b") == "refused");
}
