// When and from where a client key may be used (cairn-keys(7)). Pure functions; any thread.
//
// When a key expires, it is marked as revoked, but keeps its time of expiry. Such a key is called
// *expired*. Because the key is revoked, every server refuses it without reading a clock. A new
// time of expiry makes the key valid again. In contrast, a revocation by an administrator removes
// the key's terms, and is final.
#pragma once

#include "common/cluster/client_keys.h"
#include "common/wire/rpc.h"

namespace cairn {

inline constexpr size_t kMaxKeyNetworks = 16;

inline bool isExpired(const ClientKey& key) {
  return key.revoked() && key.terms.expiresNs != 0;
}
inline bool isRevokedForGood(const ClientKey& key) {
  return key.revoked() && !isExpired(key);
}
void revokeForGood(ClientKey& key, WallNs now);
// The valid key with this name, or else the expired one. Null if there is neither.
const ClientKey* validOrExpiredKey(const ClientKeys& keys, std::string_view name);

// Errors: kInvalid.
Result<void> checkKeyTerms(const KeyTerms& terms);
// `address` is HOST:PORT. If the terms list networks, HOST must be a numeric address in one of
// these networks. If they list none, every address is allowed.
bool allowsAddress(const KeyTerms& terms, std::string_view address);
// Checks that the key may be used from the peer's address. `memo` records a successful check. Later
// calls with the same `memo` skip the check until the key's terms change.
// Errors: kAccess.
Result<void> checkKeyAddress(const ClientKey& key, const RpcPeer& peer, ScreenMemo& memo);

// Like "10.0.0.0/24,fd00::/8", or "any".
std::string networksText(const KeyTerms& terms);
// Like "2026-01-31T23:59:59Z", or "never".
std::string expiryText(const KeyTerms& terms);
// Like "name=laptop expires=never from=any". This text becomes part of the audit trail's hash
// chain, so its format must not change.
std::string keyTermsText(const std::string& name, const KeyTerms& terms);

}  // namespace cairn
