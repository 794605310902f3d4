#include "tools/nbd/nvme/tls_keys.h"

#include <doctest/doctest.h>

#include "common/base/text.h"

using namespace cairn;

namespace {
// From nvme gen-tls-key, with SHA-256 and SHA-384.
const std::string kShortTlsKey =
    "NVMeTLSkey-1:01:BwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwfLJNij:";
const std::string kLongTlsKey =
    "NVMeTLSkey-1:02:BwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHUj8Hcw==:";
const std::string kShortIdentity =
    "NVMe1R01 nqn.host nqn.disk U5k0bQCerElNvDRp0f2Z3GGhLIFcJSoSU43zLVPiclE=";

// The start of the derived key, as nvme tls-key --export shows it, or the reason of a refusal.
std::string tlsKeyFor(const std::string& file, const std::string& identity) {
  const auto keys = nbd::nvme::parseTlsKeys(file);
  if (!keys) return keys.error().message;
  const auto found = nbd::nvme::findTlsKey(*keys, identity);
  return found ? toBase64(found->substr(0, 9)) : found.error().message;
}
}  // namespace

TEST_CASE("keys of TLS are derived as nvme-cli 2.16 and 2.13 do, although those differ") {
  const std::string file = kLongTlsKey + "\n" + kShortTlsKey;
  CHECK(tlsKeyFor(file, kShortIdentity) == "I9IKRDee2ELZ");
  CHECK(tlsKeyFor(file,
                  "NVMe1R02 nqn.host nqn.disk "
                  "BiE9cNmIrkYfJZ0WS+ixtnkmMxLtFHBNq60t2acwdxP3aNziQez6fqEoOrY5n6B+") ==
        "7TxBRqIniD2W");
  CHECK(
      tlsKeyFor(file, "NVMe1R01 nqn.host nqn.disk IxcF4xrbIHEutAKe1fz7OQeJ0h+tZ48PwdG34FmHn9E=") ==
      "BU30izqvDNUo");
  CHECK(tlsKeyFor(file,
                  "NVMe1R02 nqn.host nqn.disk "
                  "JOEeMJZtJqdJ7noKG+mAxEX1qGNd9nfF455/ySanA029lj9elcpcN7jAe8Sh3nVv") ==
        "SIxZejBDC/qV");
}

TEST_CASE("a key of TLS serves only the names that its identity was made for") {
  std::string renamed = kShortIdentity;
  renamed.replace(renamed.find("host"), 4, "evil");
  CHECK(tlsKeyFor(kShortTlsKey, renamed).contains("not in the file"));
  CHECK(tlsKeyFor(kLongTlsKey, kShortIdentity).contains("not in the file"));
  CHECK(tlsKeyFor(kShortTlsKey, "NVMe0R01 nqn.host nqn.disk").contains("--identity=1"));
  CHECK(nbd::nvme::identityNames(kShortIdentity, "nqn.host", "nqn.disk"));
  CHECK(!nbd::nvme::identityNames(kShortIdentity, "nqn.host", "nqn.dis"));
}

TEST_CASE("a key of TLS can be reserved for several hosts, a line for each") {
  const std::string other = kShortTlsKey + " nqn.other\n";
  CHECK(tlsKeyFor(other, kShortIdentity).ends_with("reserved there for another NQN"));
  CHECK(tlsKeyFor(other + kShortTlsKey + "\tnqn.host # db1\r\n", kShortIdentity) ==
        tlsKeyFor(kShortTlsKey, kShortIdentity));
}

TEST_CASE("a comment in a file of keys begins outside an NQN, and ends with any line end") {
  const auto keys =
      nbd::nvme::parseTlsKeys(kShortTlsKey + " nqn.rack#2 # db1\r" + kLongTlsKey + "#a b");
  REQUIRE(keys);
  REQUIRE(keys->size() == 2);
  CHECK(keys->front().hostNqn == "nqn.rack#2");
  CHECK(tlsKeyFor("#\r\n#\r#\nx", "").starts_with("line 4 "));
}

TEST_CASE("a file with an unusable key of TLS is refused with its line") {
  std::string unhashed = kShortTlsKey;
  unhashed[14] = '0';
  CHECK(tlsKeyFor("\n" + unhashed, "").starts_with("line 2 has a key with an unusable hash"));
  CHECK(tlsKeyFor(kShortTlsKey + " " + kLongTlsKey, "").starts_with("line 1 may have only"));
  CHECK(tlsKeyFor(kShortTlsKey + " nqn.host\u00a0", "").starts_with("line 1 has an NQN that"));
  CHECK(tlsKeyFor("qemu:0123", "").starts_with("line 1 is not a key of the form NVMeTLSkey-1:01:"));
}
