#include "tools/nbd/nvme/tls_keys.h"

#include <openssl/crypto.h>

#include <algorithm>
#include <optional>
#include <ranges>

#include "common/base/text.h"

namespace cairn::nbd::nvme {

namespace {

constexpr size_t kMaxNqnBytes = 223;

struct PskIdentity {
  uint8_t hash;
  std::string hostNqn, subsystemNqn, digest;
};

std::optional<PskIdentity> parseIdentity(std::string_view text) {
  const auto words = text | std::views::split(' ') | std::ranges::to<std::vector<std::string>>();
  if (words.size() != 4 || (words[0] != "NVMe1R01" && words[0] != "NVMe1R02") ||
      words[1].size() > kMaxNqnBytes || words[2].size() > kMaxNqnBytes)
    return std::nullopt;
  return PskIdentity{static_cast<uint8_t>(words[0].back() - '0'), words[1], words[2], words[3]};
}

// How the label of a derivation is encoded. Up to 1.15, libnvme deviated from RFC 8446.
enum class Labels : uint8_t { kStandard, kOldLibnvme };

// HKDF-Extract without a salt, then HKDF-Expand-Label (RFC 8446, 7.1) to the size of the hash.
std::string deriveKey(const Secret& from, Labels labels, const std::string& label,
                      const std::string& context) {
  const auto counted = [](const std::string& s) { return static_cast<char>(s.size()) + s; };
  const std::string size(1, static_cast<char>(from.key.size()));
  const std::string info = labels == Labels::kStandard
                               ? '\0' + size + counted("tls13 " + label) + counted(context)
                               : size + '\0' + "tls13 " + label + context;
  const std::string zeros(from.key.size(), '\0');
  return hmacOf(from.hash, hmacOf(from.hash, zeros, from.key), info + '\1');
}

// Returns nullopt unless the identity's digest was made of this key, with these labels.
std::optional<std::string> keyFor(const PskIdentity& id, const Secret& configured, Labels labels) {
  const Secret retained{id.hash, deriveKey(configured, labels, "HostNQN", id.hostNqn)};
  const std::string digest = toBase64(
      hmacOf(id.hash, retained.key, id.hostNqn + " " + id.subsystemNqn + " NVMe-over-Fabrics"));
  if (digest.size() != id.digest.size() ||
      CRYPTO_memcmp(digest.data(), id.digest.data(), digest.size()) != 0)
    return std::nullopt;
  return deriveKey(retained, labels, "nvme-tls-psk", "0" + std::to_string(id.hash) + " " + digest);
}

}  // namespace

Result<std::vector<TlsKey>> parseTlsKeys(std::string_view text) {
  const auto lines = parseKeyLines(kTlsKeys, text);
  TRY(lines);
  std::vector<TlsKey> keys;
  for (const KeyLine& line : *lines) {
    // Without a hash, both kinds of labels would give the same identity, but different keys.
    if (line.first.hash > 2 || line.first.key.size() != hashBytes(line.first.hash))
      return line.invalid("has a key with an unusable hash; make one with nvme gen-tls-key -m 1");
    if (line.rest.size() > 1 || (!line.rest.empty() && !line.rest[0].starts_with("nqn.")))
      return line.invalid("may have only a host's NQN after its key; give each key its own line");
    std::string host = line.rest.empty() ? "" : line.rest[0];
    // An NQN that was copied from a web page can hide a blank, and would then match no host.
    if (host.size() > kMaxNqnBytes || std::ranges::any_of(host, [](uint8_t c) { return c > '~'; }))
      return line.invalid("has an NQN that is too long or not ASCII; copy /etc/nvme/hostnqn again");
    keys.push_back({line.first, std::move(host)});
  }
  return keys;
}

Result<std::string> findTlsKey(const std::vector<TlsKey>& keys, std::string_view identity) {
  const auto id = parseIdentity(identity);
  if (!id)
    return fail(Errc::kPermission,
                "the key's identity does not begin with NVMe1R01 or NVMe1R02; use nvme connect "
                "--tls-key, or insert the key with --identity=1");
  for (const TlsKey& key : keys) {
    // The peer has proved nothing yet, so it must not cost an HMAC for each other host.
    if (key.secret.hash != id->hash || (!key.hostNqn.empty() && key.hostNqn != id->hostNqn))
      continue;
    for (const Labels labels : {Labels::kStandard, Labels::kOldLibnvme})
      if (auto found = keyFor(*id, key.secret, labels)) return std::move(*found);
  }
  return fail(Errc::kPermission,
              "the host's key is not in the file of keys, or is reserved there for another NQN");
}

bool identityNames(std::string_view identity, std::string_view hostNqn,
                   std::string_view subsystemNqn) {
  const auto id = parseIdentity(identity);
  return id && id->hostNqn == hostNqn && id->subsystemNqn == subsystemNqn;
}

}  // namespace cairn::nbd::nvme
