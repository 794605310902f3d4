#include "tools/nbd/credentials.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "common/base/text.h"
#include "common/crypto/secret_file.h"

namespace cairn::nbd {

namespace {

constexpr size_t kMinKeyBytes = 16, kNewKeyBytes = 32;

// Clients get a copy of the file. So this refuses what they would misread, such as a CR.
Result<void> addKey(tls::SharedKeys& keys, std::string_view line) {
  if (line.starts_with("\xEF\xBB\xBF"))
    return fail(Errc::kInvalid, "begins with a byte order mark; save the file as plain ASCII");
  if (line.ends_with('\r'))
    return fail(Errc::kInvalid, "ends with CR LF; save the file with Unix line ends");
  const size_t colon = line.find(':');
  if (colon == line.npos || colon == 0)
    return fail(Errc::kInvalid, "is not USER:KEY; write a user, a colon and a hexadecimal key");
  const std::string user(line.substr(0, colon));
  if (user.size() > tls::kMaxUserBytes || user[0] == '#' ||
      !std::ranges::all_of(user, [](char c) { return c > ' ' && c <= '~'; }))
    return fail(Errc::kInvalid,
                "has an invalid user; use up to 128 ASCII characters, without blanks and without "
                "# at the start (the file has no comments)");
  const auto key = fromHex(line.substr(colon + 1));
  if (!key || key->size() < kMinKeyBytes || key->size() > tls::kMaxKeyBytes)
    return fail(Errc::kInvalid,
                "has an invalid key; write an even number of 32 to 512 hexadecimal digits, and "
                "nothing after them");
  if (!keys.emplace(user, *key).second)
    return fail(Errc::kInvalid, "repeats the user " + user + "; keep one line for each user");
  return {};
}

}  // namespace

Result<tls::SharedKeys> parseKeys(std::string_view text) {
  tls::SharedKeys keys;
  for (size_t number = 1; !text.empty(); ++number) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    if (line.find_first_not_of(" \t") == line.npos) continue;
    if (auto added = addKey(keys, line); !added)
      return fail(Errc::kInvalid, "line " + std::to_string(number) + " " + added.error().message);
  }
  return keys;
}

Result<tls::SharedKeys> readKeys(const std::string& file) {
  if (struct stat st{}; ::stat(file.c_str(), &st) == 0 && !S_ISREG(st.st_mode))
    return fail(Errc::kInvalid,
                quotedName(file) + ": not a regular file; name a file of keys, such as keys.psk");
  auto text = readSecretFile(file);
  if (!text && text.error().code == Errc::kNotFound)
    return fail(Errc::kInvalid, quotedName(file) +
                                    ": there is no such file of keys; restore it, or create one "
                                    "with psktool(1) or cairn volume export --tls-psk");
  TRY(text);
  auto keys = parseKeys(*text);
  if (!keys) return fail(Errc::kInvalid, quotedName(file) + ": " + keys.error().message);
  if (keys->empty())
    return fail(Errc::kInvalid, quotedName(file) + ": has no key; add a line USER:KEY");
  return keys;
}

Result<bool> ensureKeys(const std::string& file) {
  if (::access(file.c_str(), F_OK) == 0) return false;
  TRY(ensureSecretFile(file, "--tls-psk",
                       std::string(kDefaultUser) + ":" + randomHex(2 * kNewKeyBytes) + "\n"));
  return ::access(file.c_str(), F_OK) == 0;
}

Result<std::optional<tls::Acceptor>> loadCredentials(const std::string& keyFile,
                                                     const std::string& certificateDirectory) {
  const std::string& in = certificateDirectory;
  if (keyFile.empty() && in.empty()) return std::nullopt;
  if (!keyFile.empty() && !in.empty())
    return fail(Errc::kInvalid, "nbd.tls_psk and nbd.tls_certificates are both set; choose one");
  auto acceptor = in.empty()
                      ? tls::Acceptor::withSharedKeys(keyFile, readKeys)
                      : tls::Acceptor::withCertificate({.certificates = in + "/server-cert.pem",
                                                        .privateKey = in + "/server-key.pem",
                                                        .clientAuthorities = in + "/ca-cert.pem",
                                                        .revoked = in + "/ca-crl.pem"});
  TRY(acceptor);
  return std::move(*acceptor);
}

}  // namespace cairn::nbd
