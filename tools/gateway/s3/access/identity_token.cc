#include "tools/gateway/s3/access/identity_token.h"

#include <jansson.h>
extern "C" {
#include <jose/jws.h>
}

#include "tools/gateway/s3/text.h"

namespace cairn::s3 {

namespace {

constexpr double kClockToleranceSeconds = 60;
constexpr size_t kMaxUserBytes = 255;
// Only algorithms with a private key. A provider publishes its keys, so HS256 would prove nothing.
constexpr std::string_view kTokenAlgorithms[] = {"RS256", "RS384", "RS512", "PS256", "PS384",
                                                 "PS512", "ES256", "ES384", "ES512"};

Result<Json> objectOfPart(std::string part) {
  std::ranges::replace(part, '-', '+');
  std::ranges::replace(part, '_', '/');
  while (part.size() % 4 != 0) part += '=';
  return parseJsonObject(fromBase64(part).value_or(""));
}

bool verifies(const Json& message, const Json& key) {
  const auto converted = [](const Json& value) {
    return std::shared_ptr<json_t>(json_loads(value.dump().c_str(), 0, nullptr), json_decref);
  };
  const auto jws = converted(message), jwk = converted(key);
  const std::shared_ptr<jose_cfg_t> config(jose_cfg(), jose_cfg_decref);
  if (!jws || !jwk || !config) return false;
  // By default, the library prints each refusal to standard error.
  jose_cfg_set_err_func(
      config.get(), [](void*, const char*, int, uint64_t, const char*, va_list) {}, nullptr);
  return jose_jws_ver(config.get(), jws.get(), nullptr, jwk.get(), false);
}

// A dot in `path` may lead into an object, or be part of a name, as in "kubernetes.io.namespace".
const Json& claimAt(const Json& claims, const std::string& path) {
  for (size_t dot = 0; (dot = path.find('.', dot)) != path.npos; ++dot)
    if (const Json& inner = memberOf(claims, path.substr(0, dot)); inner.is_object())
      return claimAt(inner, path.substr(dot + 1));
  return memberOf(claims, path);
}

Outcome<void> checkLifetime(const Json& claims, WallNs now) {
  const Json &end = memberOf(claims, "exp"), &start = memberOf(claims, "nbf");
  if (!end.is_number() || !(start.is_null() || start.is_number()))
    return refuse(kInvalidIdentity, "the token has no time of expiry, or a time that is no number");
  const double seconds = static_cast<double>(now) / kSecondNs;
  const std::string clock = " at the gateway's time, " + xmlDate(now);
  if (seconds - kClockToleranceSeconds >= end.get<double>())
    return refuse(kExpiredIdentity, "the token has expired" + clock + "; get a new one");
  if (start.is_number() && seconds + kClockToleranceSeconds < start.get<double>())
    return refuse(kInvalidIdentity, "the token is not yet valid" + clock + "; set both clocks");
  return {};
}

}  // namespace

Outcome<IdentityToken> IdentityToken::parse(std::string_view text) {
  const auto noToken =
      refuse(kInvalidIdentity,
             "WebIdentityToken is not a signed JSON Web Token; send the provider's ID token");
  // Clients send a file's content, with its line ending and any byte order mark.
  if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
  text = text.substr(0, text.find_last_not_of(" \t\r\n") + 1);
  IdentityToken token;
  token.parts_ = split(text, '.');
  if (token.parts_.size() != 3 || text != percentEncoded(text)) return noToken;
  auto header = objectOfPart(token.parts_[0]), claims = objectOfPart(token.parts_[1]);
  if (!header || !claims || header->contains("crit")) return noToken;
  if (std::ranges::count(kTokenAlgorithms, stringIn(*header, "alg")) == 0)
    return refuse(
        kInvalidIdentity,
        "the token's algorithm is not supported; have the provider sign with RS256 or ES256");
  token.header_ = std::move(*header);
  token.claims_ = std::move(*claims);
  return token;
}

bool IdentityToken::signedByOneOf(const Json& keys) const {
  const Json message{{"protected", parts_[0]}, {"payload", parts_[1]}, {"signature", parts_[2]}};
  const std::string type = stringIn(header_, "alg").starts_with("ES") ? "EC" : "RSA";
  const std::string id = stringIn(header_, "kid");
  return std::any_of(keys.begin(), keys.end(), [&](const Json& key) {
    return stringIn(key, "kty") == type && (id.empty() || stringIn(key, "kid") == id) &&
           verifies(message, key);
  });
}

Outcome<std::string> IdentityToken::userFor(const Role& role, WallNs now) const {
  TRY(checkLifetime(claims_, now));
  if (std::ranges::count(textsOf(memberOf(claims_, "aud")), role.audience) == 0)
    return refuse(
        kInvalidIdentity,
        "the token is for another application; get one with the audience " + role.audience);
  if ((role.userClaim == "email" || role.claims.contains("email")) &&
      std::ranges::count(textsOf(memberOf(claims_, "email_verified")), "false") != 0)
    return refuse(kAccessDenied, "the provider has not verified the user's email address");
  for (const auto& [claim, patterns] : role.claims) {
    const auto values = textsOf(claimAt(claims_, claim));
    if (std::ranges::find_first_of(patterns, values, matchesPattern) == patterns.end())
      return refuse(kAccessDenied,
                    "the token's claim " + claim +
                        (values.empty() ? " is missing" : " has no value that this role accepts"));
  }
  const auto names = textsOf(claimAt(claims_, role.userClaim));
  if (names.size() != 1 || names[0].empty() || names[0].size() > kMaxUserBytes)
    return refuse(kAccessDenied,
                  "the token's claim " + role.userClaim + " must name the user, in 1 to 255 bytes");
  return names[0];
}

}  // namespace cairn::s3
