#include "tools/nbd/nvme/access.h"

#include <isa-l/crc.h>
#include <sys/stat.h>
#include <unistd.h>

#include <ranges>
#include <sstream>

#include "common/base/text.h"
#include "common/cluster/key_terms.h"
#include "common/crypto/secret_file.h"
#include "common/net/subnet.h"
#include "tools/nbd/nvme/protocol.h"

namespace cairn::nbd::nvme {

namespace {

constexpr std::string_view kSecretPrefix = "DHHC-1:0";
// A stranger's attempt costs one HMAC for each line.
constexpr size_t kMaxCredentials = 256;

// The text of a secret has this checksum after the key.
std::string checksumOf(std::string_view key) {
  return bytesOf(uint32_t{crc32_gzip_refl(0, asBytes(key).data(), key.size())});
}

Result<Secret> parseSecret(std::string_view text) {
  const size_t at = kSecretPrefix.size();
  if (text.size() < at + 3 || !text.starts_with(kSecretPrefix) || text[at] < '0' ||
      text[at] > '3' || text[at + 1] != ':' || !text.ends_with(':'))
    return fail(
        Errc::kInvalid,
        "is not a secret of the form DHHC-1:00:...: in ASCII; nvme gen-dhchap-key makes one");
  const std::string raw = fromBase64(text.substr(at + 2, text.size() - at - 3)).value_or("");
  const size_t keyBytes = raw.size() - 4;
  if ((keyBytes != 32 && keyBytes != 48 && keyBytes != 64) ||
      !raw.ends_with(checksumOf(raw.substr(0, keyBytes))))
    return fail(Errc::kInvalid, "has a secret with a wrong length or checksum; copy it again");
  return Secret{static_cast<uint8_t>(text[at] - '0'), raw.substr(0, keyBytes)};
}

Result<void> addCredential(std::vector<Credential>& all, std::string_view line) {
  std::istringstream words{std::string(line.substr(0, line.find('#')))};
  std::vector<Secret> secrets;
  for (std::string word; words >> word;) {
    auto secret = parseSecret(word);
    TRY(secret);
    secrets.push_back(std::move(*secret));
  }
  if (secrets.empty()) return {};
  if (secrets.size() > 2)
    return fail(Errc::kInvalid, "has more than two secrets; give each host's secret its own line");
  if (secrets.size() == 2 && secrets[0].key == secrets[1].key)
    return fail(Errc::kInvalid, "has the same secret twice; make another one for the controller");
  if (all.size() == kMaxCredentials)
    return fail(Errc::kInvalid, "exceeds the limit of 256 secrets; remove the unused ones");
  all.push_back({secrets[0], secrets.size() == 2 ? std::optional(secrets[1]) : std::nullopt});
  return {};
}

}  // namespace

Result<std::vector<Credential>> parseSecrets(std::string_view text) {
  if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);
  std::vector<Credential> all;
  for (const auto [index, line] : text | std::views::split('\n') | std::views::enumerate)
    if (auto added = addCredential(all, std::string_view(line)); !added)
      return fail(Errc::kInvalid,
                  "line " + std::to_string(index + 1) + " " + added.error().message);
  return all;
}

Result<std::vector<Credential>> readSecrets(const std::string& file) {
  const auto invalid = [&](const std::string& why) {
    return fail(Errc::kInvalid, quotedName(file) + ": " + why);
  };
  if (struct stat st{}; ::stat(file.c_str(), &st) == 0 && !S_ISREG(st.st_mode))
    return invalid("not a regular file; name a file of secrets");
  auto text = readSecretFile(file);
  if (!text && text.error().code == Errc::kNotFound)
    return invalid("there is no such file; restore it, or create one with nvme gen-dhchap-key");
  TRY(text);
  auto all = parseSecrets(*text);
  if (!all) return invalid(all.error().message);
  if (all->empty()) return invalid("has no secret; add the output of nvme gen-dhchap-key");
  return all;
}

Result<bool> ensureSecrets(const std::string& file) {
  if (::access(file.c_str(), F_OK) == 0) return false;
  const std::string key = *fromHex(randomHex(64));
  TRY(ensureSecretFile(
      file, "--secrets",
      std::string(kSecretPrefix) + "0:" + toBase64(key + checksumOf(key)) + ":\n"));
  return ::access(file.c_str(), F_OK) == 0;
}

Result<Access> Access::make(const std::string& secretsFile, std::string_view networks) {
  Access access;
  access.secretsFile = secretsFile;
  for (const auto one : networks | std::views::split(','))
    access.from.networks.push_back(asNetwork(std::string(std::string_view(one))));
  TRY(checkKeyTerms(access.from));
  if (!secretsFile.empty()) TRY(readSecrets(secretsFile));
  return access;
}

}  // namespace cairn::nbd::nvme
