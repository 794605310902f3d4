#include "tools/nbd/nvme/key_file.h"

#include <isa-l/crc.h>
#include <openssl/hmac.h>
#include <sys/stat.h>
#include <unistd.h>

#include <sstream>

#include "common/base/assert.h"
#include "common/base/text.h"
#include "common/crypto/secret_file.h"
#include "tools/nbd/nvme/protocol.h"

namespace cairn::nbd::nvme {

namespace {

// A stranger's attempt costs a few HMACs for each line.
constexpr size_t kMaxKeyLines = 256;

// The text of a key has this checksum after the key.
std::string checksumOf(std::string_view key) {
  return bytesOf(uint32_t{crc32_gzip_refl(0, asBytes(key).data(), key.size())});
}

// The text of a new key, up to its Base64.
std::string headOf(const KeyFormat& format) {
  return std::string(format.prefix) + "0" + std::to_string(format.newHash) + ":";
}

const EVP_MD* digestOf(uint8_t hash) {
  return hash == 1 ? EVP_sha256() : hash == 2 ? EVP_sha384() : hash == 3 ? EVP_sha512() : nullptr;
}

// A '#' begins a comment, except inside an NQN.
std::vector<std::string> wordsBeforeComment(const std::string& line) {
  std::vector<std::string> words;
  std::istringstream in(line);
  for (std::string word; in >> word;) {
    const size_t comment = word.starts_with("nqn.") ? word.npos : word.find('#');
    if (comment != 0) words.push_back(word.substr(0, comment));
    if (comment != word.npos) break;
  }
  return words;
}

}  // namespace

size_t hashBytes(uint8_t hash) {
  return digestOf(hash) ? static_cast<size_t>(EVP_MD_get_size(digestOf(hash))) : 0;
}

std::string hmacOf(uint8_t hash, std::string_view key, std::string_view text) {
  std::string out(hashBytes(hash), '\0');
  const bool made =
      ::HMAC(digestOf(hash), key.data(), static_cast<int>(key.size()), asBytes(text).data(),
             text.size(), reinterpret_cast<uint8_t*>(out.data()), nullptr) != nullptr;
  CAIRN_ASSERT(made, "OpenSSL computes an HMAC");
  return out;
}

std::unexpected<Error> KeyLine::invalid(const std::string& fault) const {
  return fail(Errc::kInvalid, "line " + std::to_string(number) + " " + fault);
}

Result<Secret> KeyLine::parse(const KeyFormat& format, std::string_view word) const {
  const size_t at = format.prefix.size() + 1;  // of the hash's second digit
  if (word.size() < at + 3 || !word.starts_with(format.prefix) || word[at - 1] != '0' ||
      word[at] < '0' || word[at] > '3' || word[at + 1] != ':' || !word.ends_with(':'))
    return invalid("is not a " + std::string(format.noun) + " of the form " + headOf(format) +
                   "...: in ASCII; " + std::string(format.maker) + " makes one");
  const std::string raw = fromBase64(word.substr(at + 2, word.size() - at - 3)).value_or("");
  const size_t keyBytes = raw.size() - 4;
  if ((keyBytes != 32 && keyBytes != 48 && keyBytes != 64) ||
      !raw.ends_with(checksumOf(raw.substr(0, keyBytes))))
    return invalid("has a " + std::string(format.noun) +
                   " with a wrong length or checksum; copy it again");
  return Secret{static_cast<uint8_t>(word[at] - '0'), raw.substr(0, keyBytes)};
}

Result<std::vector<KeyLine>> parseKeyLines(const KeyFormat& format, std::string_view text) {
  if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);
  std::vector<KeyLine> all;
  size_t number = 0;
  while (!text.empty()) {
    const std::string whole(text.substr(0, text.find_first_of("\r\n")));
    text.remove_prefix(whole.size());
    if (!text.empty()) text.remove_prefix(text.starts_with("\r\n") ? 2 : 1);
    const std::vector<std::string> words = wordsBeforeComment(whole);
    KeyLine line{++number, {}, {}};
    if (words.empty()) continue;
    auto first = line.parse(format, words[0]);
    TRY(first);
    line.first = std::move(*first);
    line.rest.assign(words.begin() + 1, words.end());
    if (all.size() == kMaxKeyLines)
      return line.invalid("exceeds the limit of 256 lines; remove the unused ones");
    all.push_back(std::move(line));
  }
  if (all.empty())
    return fail(Errc::kInvalid, "has no " + std::string(format.noun) + "; add the output of " +
                                    std::string(format.maker));
  return all;
}

Result<std::string> readKeyFile(const KeyFormat& format, const std::string& file) {
  const auto invalid = [&](const std::string& why) {
    return fail(Errc::kInvalid, quotedName(file) + ": " + why);
  };
  if (struct stat st{}; ::stat(file.c_str(), &st) == 0 && !S_ISREG(st.st_mode))
    return invalid("not a regular file; name a file of " + std::string(format.noun) + "s");
  auto text = readSecretFile(file);
  if (!text && text.error().code == Errc::kNotFound)
    return invalid("there is no such file; restore it, or create one with " +
                   std::string(format.maker));
  return text;
}

Result<bool> ensureKeyFile(const KeyFormat& format, const std::string& file) {
  if (::access(file.c_str(), F_OK) == 0) return false;
  const std::string key = *fromHex(randomHex(64));
  TRY(ensureSecretFile(file, format.option,
                       headOf(format) + toBase64(key + checksumOf(key)) + ":\n"));
  return ::access(file.c_str(), F_OK) == 0;
}

}  // namespace cairn::nbd::nvme
