#include "common/crypto/disk_keys.h"

#include <doctest/doctest.h>

#include "common/crypto/key_command.h"
#include "common/crypto/key_file.h"

using namespace cairn;

namespace {

Result<DiskKeys> keysOf(const std::string& text) {
  return DiskKeys::parse(text, "keys", [] { return 7; });
}

std::string digitsOf(std::string_view bytes) {
  return keyDigits({reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size()});
}

}  // namespace

// The expected values were computed with Python's package cryptography.
TEST_CASE("disk keys: the worked example of FORMAT.md") {
  const Secret secret{2};
  const DiskKeys keys = keysOf(DiskKeys::lineOf({1})).value();
  CHECK(keys.currentId() == "5dbd2eb1570cbd22");
  CHECK(digitsOf(keys.wrap(secret).encode()) ==
        "894b6579490001436169726e437279707476310a5dbd2eb1570cbd220700000000000000"
        "420762cc3fdd3e9a8cf994e5f4770d190ba41e01cc0231d712bf5c7437e32662f3a8906de595fc34eaeb6a01");

  std::string text = "cairn";
  StreamCipher(secret).apply(4093, text, text.data());
  CHECK(digitsOf(text) == "5ab5176e94");

  const std::vector<uint8_t> zeros(3 * kBlockSize);
  std::vector<uint8_t> blocks = zeros;  // the third is never written
  BlockCipher cipher(secret, "block");
  cipher.encrypt(256, Bytes(zeros).first(2 * kBlockSize), blocks.data());
  CHECK(keyDigits(Bytes(blocks).subspan(2 * kBlockSize - 8, 8)) == "2c64fce9a6a5027f");
  cipher.decrypt(256, blocks);
  CHECK(blocks == zeros);
}

TEST_CASE("disk keys: a header with a flipped bit is damaged, not absent") {
  const DiskKeys keys = keysOf(DiskKeys::lineOf({1})).value();
  KeyHeader header = keys.wrap({2});
  CHECK(KeyHeader::decode(header.encode()) == header);
  for (size_t at = 0; at < KeyHeader::kBytes; ++at) {
    std::string bytes = header.encode();
    bytes[at] ^= 4;
    CHECK(KeyHeader::decode(bytes).error().code == Errc::kCorrupt);
  }
  CHECK(KeyHeader::decode(std::string(kBlockSize, '\0')).error().code == Errc::kNotFound);
  CHECK(DiskKeys::unwrap(&keys, header, "f") == Secret{2});
  header.secret[9] ^= 1;
  CHECK(DiskKeys::unwrap(&keys, header, "f").error().code == Errc::kCorrupt);
}

TEST_CASE("disk keys: a file from any editor is read, and each mistyped character is noticed") {
  const std::string line = DiskKeys::lineOf({1});
  const auto edited = keysOf("\xef\xbb\xbf# note\r\n\r\n  " + line + " \r" + DiskKeys::lineOf({3}));
  CHECK(edited.value().currentId() == keysOf(line)->currentId());
  for (size_t at = 0; at < line.size(); ++at) {
    std::string mistyped = line;
    mistyped[at] = line[at] == '5' ? '6' : '5';
    CHECK_FALSE(keysOf(mistyped).has_value());
    CHECK_FALSE(keysOf(line.substr(0, at)).has_value());
  }
}

TEST_CASE("disk keys: only the output of a command that succeeds in time counts") {
  CHECK(runKeyCommand("echo a; echo b", 60s) == "a\nb\n");
  CHECK(runKeyCommand("echo a; exit 3", 60s).error().message.contains("exited with 3"));
  CHECK(runKeyCommand("echo a; sleep 600", 50ms).error().message.contains("did not end"));
  CHECK(runKeyCommand("seq 2000", 60s).error().code == Errc::kInvalid);
}
