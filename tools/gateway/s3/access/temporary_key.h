// A *temporary key* is an access key that a user gets by signing in to a role. The gateways store
// nothing about the key: each gateway can compute the secret from the key's session token
// (README.md).
// Any thread.
#pragma once

#include "tools/gateway/s3/credentials.h"
#include "tools/gateway/s3/fault.h"

namespace cairn::s3 {

struct TemporaryKey {
  std::string id, secret, sessionToken;
};

// `expires` is in seconds since 1970.
TemporaryKey issueKey(const Role& role, const std::string& user, int64_t expires);

// Finds the account of a permanent or a temporary key. The caller must still verify the request's
// signature with the account's secret. Errors: kInvalidAccessKey, kInvalidToken, kExpiredToken.
Outcome<Account> findAccount(const Accounts& accounts, const std::string& keyId,
                             std::string_view sessionToken, WallNs now);

}  // namespace cairn::s3
