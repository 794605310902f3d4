// An *identity token* is a JSON Web Token (RFC 7519) from an OpenID Connect provider. It holds
// signed *claims* about a user, such as a name and groups. Pure; any thread.
#pragma once

#include "tools/gateway/s3/access/json_input.h"
#include "tools/gateway/s3/credentials.h"
#include "tools/gateway/s3/fault.h"

namespace cairn::s3 {

class IdentityToken {
 public:
  // Checks the syntax and the name of the algorithm. Errors: kInvalidIdentity.
  static Outcome<IdentityToken> parse(std::string_view text);

  [[nodiscard]] std::string issuer() const { return stringIn(claims_, "iss"); }
  // `keys` is an array of public keys in the form of RFC 7517.
  [[nodiscard]] bool signedByOneOf(const Json& keys) const;
  // Checks the token's times, its audience and the claims that `role` demands. Returns the user's
  // name. Requires: the issuer and the signature have been checked.
  // Errors: kInvalidIdentity, kExpiredIdentity, kAccessDenied.
  [[nodiscard]] Outcome<std::string> userFor(const Role& role, WallNs now) const;

 private:
  std::vector<std::string> parts_;  // header, claims and signature, in base64url
  Json header_, claims_;
};

}  // namespace cairn::s3
