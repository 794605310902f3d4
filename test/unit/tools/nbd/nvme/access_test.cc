#include "tools/nbd/nvme/access.h"

#include <doctest/doctest.h>

using namespace cairn;

namespace {
// From nvme gen-dhchap-key.
const std::string kPlainSecret = "DHHC-1:00:AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQHMnzFi:";
const std::string kHashedSecret =
    "DHHC-1:02:8pyEOn0cc3OW6qojhmTtdIbC6dmScIvDMbw6KJYHMv3/996iVLayi50MwznU5TWlSXgygg==:";

std::string refusalOfSecrets(const std::string& text) {
  const auto parsed = nbd::nvme::parseSecrets(text);
  return parsed ? "" : parsed.error().message;
}
}  // namespace

TEST_CASE("a file of NVMe secrets may have comments, a byte order mark and CR LF") {
  const auto all = nbd::nvme::parseSecrets("\xEF\xBB\xBF# hosts\r\n\r\n" + kPlainSecret +
                                           " # db1\r\n" + kHashedSecret + "\t" + kPlainSecret);
  REQUIRE(all);
  REQUIRE(all->size() == 2);
  CHECK(all->front().host.key == std::string(32, '\1'));
  CHECK(!all->front().controller);
  CHECK(all->back().host.hash == 2);
  CHECK(all->back().host.key.size() == 48);
  CHECK(all->back().controller->key == all->front().host.key);
}

TEST_CASE("a wrong NVMe secret is refused with its line, and is not shown") {
  std::string mistyped = kPlainSecret;
  mistyped[12] = 'x';
  CHECK(refusalOfSecrets("\n" + mistyped) ==
        "line 2 has a secret with a wrong length or checksum; copy it again");
  CHECK(refusalOfSecrets("DHHC-1:00::").starts_with("line 1 has a secret with a wrong length"));
  CHECK(refusalOfSecrets(kPlainSecret.substr(0, 30)).starts_with("line 1 is not a secret"));
  CHECK(refusalOfSecrets(kPlainSecret + " " + kPlainSecret).contains("twice"));
}
