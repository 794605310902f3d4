#include "common/crypto/disk_keys.h"

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <filesystem>

#include "common/crc/crc32c.h"
#include "common/crypto/key_file.h"
#include "common/reactor/clock.h"

namespace cairn {
namespace {

constexpr std::string_view kDiskKeyMark = "cairndisk1:";

// To LevelDB, bytes 4 to 6 make the header one log record with a wrong checksum. So it reports an
// encrypted log as damaged instead of empty, and it drops a header that a power loss has torn.
constexpr char kKeyMagic[20] = {
    '\x89', 'K', 'e', 'y', KeyHeader::kBytes - 7, 0, 1, 'C', 'a', 'i', 'r', 'n', 'C', 'r', 'y', 'p',
    't',    'v', '1', '\n'};

struct StoredKeyHeader {
  char magic[sizeof kKeyMagic];
  DiskKeyId keyId;
  uint8_t writer[8];
  WrappedSecret secret;
  uint32_t crc;

  [[nodiscard]] uint32_t sum() const {
    return crc32c(Bytes(reinterpret_cast<const uint8_t*>(this), offsetof(StoredKeyHeader, crc)));
  }
};
static_assert(sizeof(StoredKeyHeader) == KeyHeader::kBytes);

DiskKeyId idOfKey(const Secret& key) {
  DiskKeyId id;
  std::memcpy(id.data(), hmac(key, "cairn disk key id").data(), id.size());
  return id;
}

}  // namespace

std::string KeyHeader::encode() const {
  StoredKeyHeader stored{{}, keyId, {}, secret, 0};
  std::memcpy(stored.magic, kKeyMagic, sizeof kKeyMagic);
  std::memcpy(stored.writer, &writer, sizeof writer);
  stored.crc = stored.sum();
  return {reinterpret_cast<const char*>(&stored), sizeof stored};
}

Result<KeyHeader> KeyHeader::decode(std::string_view bytes) {
  StoredKeyHeader stored{};
  const size_t size = bytes.copy(reinterpret_cast<char*>(&stored), sizeof stored);
  // A flipped bit must not make an encrypted file look like a plain one.
  size_t alike = 0;
  for (size_t i = 0; i < sizeof kKeyMagic; ++i) alike += stored.magic[i] == kKeyMagic[i] ? 1 : 0;
  if (alike <= sizeof kKeyMagic / 2) return fail(Errc::kNotFound);
  if (size != sizeof stored || alike != sizeof kKeyMagic || stored.crc != stored.sum())
    return fail(Errc::kCorrupt, "the key header is damaged");
  KeyHeader header{stored.keyId, 0, stored.secret};
  std::memcpy(&header.writer, stored.writer, sizeof header.writer);
  return header;
}

std::string DiskKeys::lineOf(const Secret& key) {
  return std::string(kDiskKeyMark) + keyDigits(idOfKey(key)) + ":" + keyDigits(key);
}

Result<DiskKeys> DiskKeys::parse(std::string_view text, std::string source,
                                 std::function<uint64_t()> random) {
  const auto bad = [&](const std::string& why) {
    return fail(Errc::kInvalid, source + ": " + why);
  };
  const std::string how = "; use a file that was made by: cairn key new --disk FILE";
  if (text.contains('\0')) return bad("is binary data or UTF-16 text; save the key file as UTF-8");
  DiskKeys keys;
  for (std::string_view line : keyLines(text)) {
    if (line.starts_with("cairn1:")) return bad("holds a cluster's key, not a disk key" + how);
    if (!line.starts_with(kDiskKeyMark)) return bad("has a line that is not a disk key" + how);
    const auto key = secretOfDigits(line.substr(line.rfind(':') + 1));
    if (!key || line != lineOf(*key))
      return bad("key number " + std::to_string(keys.keys_.size() + 1) +
                 " is damaged or mistyped; compare the line with your copy of the key");
    keys.keys_.push_back({idOfKey(*key), hmac(*key, "cairn disk key wrap")});
  }
  if (keys.keys_.empty()) return bad("holds no key" + how);
  keys.source_ = std::move(source);
  keys.random_ = std::move(random);
  keys.writer_ = keys.random_();
  return keys;
}

Result<DiskKeys> DiskKeys::read(const std::string& path) {
  auto file = readKeyFile(path);
  if (!file && file.error().code == Errc::kNotFound)
    file.error().message += "; put the disk key there (for new data: cairn key new --disk FILE)";
  TRY(file);
  return parse(file->text, path, &systemRandom64);
}

Secret DiskKeys::newSecret() const {
  return randomSecret(random_);
}

KeyHeader DiskKeys::wrap(const Secret& secret) const {
  return {keys_.front().id, writer_, wrapSecret(keys_.front().wrapping, secret)};
}

Result<Secret> DiskKeys::unwrap(const DiskKeys* keys, const KeyHeader& header,
                                const std::string& path) {
  const auto missing = [&](const std::string& remedy) {
    return fail(Errc::kInvalid, path + ": is encrypted with the disk key " +
                                    keyDigits(header.keyId) + remedy + "; see cairn-encryption(7)");
  };
  if (keys == nullptr)
    return missing(
        "; name its key file: a daemon has the setting disk_key (--set osd.disk_key=FILE), and "
        "cairn has the option --disk-key");
  const auto key = std::ranges::find(keys->keys_, header.keyId, &Key::id);
  if (key == keys->keys_.end())
    return missing(", which is not in " + keys->source_ + "; add the line of that key there");
  if (auto secret = unwrapSecret(key->wrapping, header.secret)) return *secret;
  return fail(Errc::kCorrupt, path + ": the key header was changed");
}

std::string DiskKeys::currentId() const {
  return keyDigits(keys_.front().id);
}

Result<void> checkKeyIsApart(const std::string& keyFile, const std::string& directory) {
  std::error_code ec;
  for (auto above = std::filesystem::canonical(keyFile, ec); above.has_relative_path();
       above = above.parent_path())
    if (std::filesystem::equivalent(above, directory, ec))
      return fail(Errc::kInvalid, keyFile + ": the disk key lies in " + directory +
                                      ", with the data that it protects; move it to another disk");
  return {};
}

}  // namespace cairn
