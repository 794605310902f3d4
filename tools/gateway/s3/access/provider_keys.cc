#include "tools/gateway/s3/access/provider_keys.h"

#include "common/logging/log.h"
#include "tools/gateway/download.h"
#include "tools/gateway/s3/text.h"

namespace cairn::s3 {

namespace {

constexpr Duration kKeysFresh = 5min;  // then they are fetched again, to notice a withdrawn key
constexpr Duration kKeysUsable = 1h;   // while the provider does not answer
constexpr Duration kFetchPause = 2s;   // so that forged tokens cannot flood the provider

Result<Json> fetchObject(const std::string& url, const Provider& provider) {
  auto text = gateway::download(url, provider.caFile);
  auto object = text ? parseJsonObject(*text) : fail(text.error());
  if (!object) object.error().message.insert(0, url + ": ");
  return object;
}

// Follows OpenID Connect Discovery 1.0, section 4.
Result<std::string> findKeys(const Provider& provider) {
  if (provider.keysAt.starts_with('/')) return "file://" + percentEncoded(provider.keysAt, "/");
  if (!provider.keysAt.empty()) return provider.keysAt;
  const std::string& issuer = provider.issuer;
  auto found = fetchObject(
      issuer + (issuer.ends_with('/') ? "" : "/") + ".well-known/openid-configuration", provider);
  TRY(found);
  if (stringIn(*found, "issuer") != issuer)
    return fail(Errc::kInvalid, "the provider calls itself \"" + stringIn(*found, "issuer") +
                                    "\"; correct the role's issuer");
  std::string url = stringIn(*found, "jwks_uri");
  // A provider on another machine must not direct the gateway to a plain local port.
  if (!gateway::isSafeUrl(url) || (issuer.starts_with("https:") && !url.starts_with("https:")))
    return fail(Errc::kInvalid, "the provider's jwks_uri is no https URL; set the role's jwks");
  return url;
}

// Blocks.
Result<Json> fetchKeys(const Provider& provider) {
  auto url = findKeys(provider);
  TRY(url);
  auto set = fetchObject(*url, provider);
  TRY(set);
  if (!memberOf(*set, "keys").is_array())
    return fail(Errc::kInvalid, *url + ": expected a key set: {\"keys\": [...]}");
  return memberOf(*set, "keys");
}

}  // namespace

Task<void> ProviderKeys::refresh(const Provider& provider, Cached& cached) {
  const auto lock = co_await cached.mutex.lock();
  if (env_.reactor.now() < cached.nextTry) co_return;
  Result<Json> keys;
  cached.fetching = true;
  co_await offloaded(env_.reactor, [&] { keys = fetchKeys(provider); }, Blocks::kElsewhere);
  cached.fetching = false;
  cached.nextTry = env_.reactor.now() + kFetchPause;
  cached.lastTryFailed = !keys;
  if (keys) {
    cached.keys = std::move(*keys);
    cached.fetchedAt = env_.reactor.now();
  } else {
    env_.log.error("cannot get the keys of an identity provider",
                   {{"issuer", provider.issuer}, {"reason", keys.error().message}});
  }
}

Task<Outcome<void>> ProviderKeys::verify(const Provider& provider, const IdentityToken& token) {
  if (token.issuer() != provider.issuer)
    co_return refuse(kInvalidIdentity,
                     "this role does not trust the token's issuer, \"" + token.issuer() + '"');
  Cached& cached = cached_.try_emplace(provider, env_.reactor).first->second;
  const auto verifiedWithin = [&](Duration age) {
    return env_.reactor.now() - cached.fetchedAt < age && token.signedByOneOf(cached.keys);
  };
  // Of the tokens with a known key, only one at a time waits for a slow provider.
  if (verifiedWithin(cached.fetching ? kKeysUsable : kKeysFresh)) co_return Outcome<void>{};
  co_await refresh(provider, cached);
  if (verifiedWithin(kKeysUsable)) co_return Outcome<void>{};
  if (cached.lastTryFailed)
    co_return refuse(kProviderUnreachable,
                     "cannot get the provider's keys; the gateway's log has the reason");
  co_return refuse(kInvalidIdentity, "the token is not signed with a key of its issuer");
}

}  // namespace cairn::s3
