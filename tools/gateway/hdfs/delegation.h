// A *delegation token* carries a name and a *proof* in a form that Hadoop's client can send. The
// proof takes the place of the password in a Login. After a sign-in with Kerberos, the proof is a
// pass (pass.h). README.md has the format. One reactor thread.
#pragma once

#include "tools/gateway/share/users.h"

namespace cairn::hdfs {

// An LDAP user can have a proof only if this is true. The gateway stores no password for such a
// user, so the cluster's key is the only secret from which the proof can be derived.
bool hasClusterKey(const Env& env);
// The proof for a new token of the user. The token ends at `endNs`, or never if that is 0.
std::string makeProof(Env& env, const share::User& user, WallNs endNs);
bool hasExpired(const share::Login& login, WallNs now);
// True if the proof in `login` was made for `account`, even if it has expired.
// `account` may be null.
bool proves(Env& env, const share::Login& login, const share::Account* account);

// What Hadoop's programs read in a token. The gateway itself relies only on the proof.
struct TokenLabel {
  std::string renewer = {};  // YARN does not renew a token without one
  std::string proxy = {};
  uint64_t issuedMs = 0, endMs = 0;
};

// Hadoop's client uses the token only for the address `service`, and only with one URL scheme:
// swebhdfs if `tls` is true, otherwise webhdfs.
// Requires: each string has less than 64 KiB.
std::string makeToken(const share::Login& login, std::string_view service, bool tls,
                      const TokenLabel& label = {});
// nullopt if the token cannot match any account.
std::optional<share::Login> parseToken(std::string text);

}  // namespace cairn::hdfs
