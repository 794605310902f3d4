// The limits in the file of access keys.
#include <doctest/doctest.h>

#include "tools/gateway/s3/credentials.h"

namespace cairn::s3 {
namespace {

std::string keySection(const std::string& name, const std::string& id) {
  return "[" + name + "]\naws_access_key_id = " + id +
         "\naws_secret_access_key = 0123456789abcdef\n";
}

TEST_CASE("a section replaces only those default limits that it names") {
  const auto accounts =
      parseAccounts(keySection("plain", "1") + keySection("free", "2") +
                    "read_limit = 0\nrequest_limit = 0\n"
                    "[limits default]\nread_limit = 1MiB\nrequest_limit = 9\n"
                    "[limits anonymous]\nrequest_limit = 2\nconcurrency_limit = 0\n");
  REQUIRE(accounts);
  const LimitTable& table = accounts->limits;
  CHECK(table.of("plain")->rates == client::RateLimits{kMiB, 0, 9});
  CHECK(table.of("plain")->concurrency == 128);
  CHECK(table.of("free")->rates == client::RateLimits{});
  CHECK(table.of("free")->concurrency == 0);
  CHECK(table.of("")->rates == client::RateLimits{kMiB, 0, 2});
  CHECK(table.of("")->concurrency == 0);
  CHECK(!table.of("removed"));
}

TEST_CASE("limits that would not apply as written are refused") {
  for (const char* text :
       {"read_limit = 50", "write_limit = fast", "request_limit = -1",
        "concurrency_limit =", "[limits]\nrequest_limit = 1", "[limits default]\n[limits default]",
        "[limits anonymous]\nread_only = true"})
    CHECK_MESSAGE(!parseAccounts(keySection("a", "1") + text), std::string(text));
  CHECK(!parseAccounts(keySection("a", "1") + keySection("a", "2") + "request_limit = 1"));
  CHECK(parseAccounts(keySection("limits default", "1")));
}

}  // namespace
}  // namespace cairn::s3
