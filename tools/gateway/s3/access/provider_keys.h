// Fetches and caches the public keys of OpenID Connect providers. The addresses come only from the
// gateway's configuration and from the provider, never from a token. One reactor thread.
#pragma once

#include "common/reactor/sync.h"
#include "tools/gateway/s3/access/identity_token.h"

namespace cairn::s3 {

class ProviderKeys {
 public:
  // `env` must outlive this object.
  explicit ProviderKeys(Env& env) : env_(env) {}

  // Checks that `provider` has issued and signed the token. Both must outlive the call.
  // Errors: kInvalidIdentity; kProviderUnreachable, whose reason goes to the log.
  Task<Outcome<void>> verify(const Provider& provider, const IdentityToken& token);

 private:
  struct Cached {
    explicit Cached(Reactor& reactor) : mutex(reactor) {}
    Json keys;
    TimePoint fetchedAt{}, nextTry{};
    bool fetching = false, lastTryFailed = false;
    AsyncMutex mutex;  // held during a fetch
  };
  Task<void> refresh(const Provider& provider, Cached& cached);

  Env& env_;
  std::map<Provider, Cached> cached_;
};

}  // namespace cairn::s3
