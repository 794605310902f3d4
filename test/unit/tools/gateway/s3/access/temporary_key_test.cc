#include "tools/gateway/s3/access/temporary_key.h"

#include <doctest/doctest.h>

#include "tools/gateway/s3/text.h"

using namespace cairn;

namespace {

const std::string kRoleFile =
    "[staff]\nissuer = https://login.example.org\naudience = cairn\nclaim.Groups = a, b\n"
    "role_secret = 0123456789abcdef0123456789abcdef\nbuckets = one\n";

Result<s3::Accounts> changedRole(const char* old, const char* by) {
  return s3::parseAccounts(s3::replaced(kRoleFile, old, by));
}

}  // namespace

TEST_CASE("s3: an incomplete or unsafe role is refused") {
  CHECK(changedRole("claim.", "CLAIM.")->roles.at("staff").claims.contains("Groups"));
  const char* const cases[][3] = {{"https://", "http://", "https"},
                                  {"https://", "http://127.0.0.1@", "https"},
                                  {"buckets", "jwks", "absolute"},
                                  {"audience", "#", "audience"},
                                  {"claim.", "#", "claim.sub"},
                                  {"claim.", "claims.", "unknown"},
                                  {"0123", "", "32 bytes"},
                                  {"buckets", "aws_access_key_id", "mixes"},
                                  {"buckets", "[staff]\nbuckets", "same name"},
                                  {"buckets", "policy_only = true\nbuckets", "both"}};
  for (const auto& [old, by, reason] : cases) {
    const auto accounts = changedRole(old, by);
    REQUIRE_FALSE(accounts);
    CHECK_MESSAGE(accounts.error().message.contains(reason), accounts.error().message);
  }
}

TEST_CASE("s3: a temporary key ends with its time, or with a change of its role's demands") {
  const s3::Accounts accounts = s3::parseAccounts(kRoleFile).value();
  const auto key = s3::issueKey(accounts.roles.at("staff"), "user.1", 100);
  const auto find = [&key](const s3::Accounts& in, int64_t seconds) {
    return s3::findAccount(in, key.id, key.sessionToken, seconds * s3::kSecondNs);
  };
  CHECK(find(accounts, 99).value().secret == key.secret);
  CHECK(find(accounts, 99).value().auditName() == "s3:staff/user.1");
  CHECK_FALSE(find(accounts, 100));
  CHECK(find(changedRole("one", "two").value(), 0).value().mayUse("two"));
  for (const char* word : {"staff", "login", "cairn", "Groups", "a, b", "0123"})
    CHECK_FALSE(find(changedRole(word, "other").value(), 0));
  for (size_t at = 0; at < key.sessionToken.size(); ++at) {
    std::string changed = key.sessionToken;
    changed[at] ^= 1;
    CHECK_FALSE(s3::findAccount(accounts, key.id, changed, 0));
  }
}
