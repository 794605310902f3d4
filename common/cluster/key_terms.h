// When and from where a client key may be used (cairn-keys(7)). Pure functions; any thread.
//
// An *expired* key is a revoked key that still has its time of expiry. So every server refuses it
// without reading a clock, and a new time of expiry makes it valid again. A revocation by an
// administrator removes the terms, and is final.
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
// `address` is HOST:PORT. Anything but a numeric host lies in no network.
bool allowsAddress(const KeyTerms& terms, std::string_view address);
// Parses addresses only if the terms have changed since the last success with this `memo`.
// Errors: kAccess.
Result<void> checkKeyAddress(const ClientKey& key, const RpcPeer& peer, ScreenMemo& memo);

// Like "10.0.0.0/24,fd00::/8", or "any".
std::string networksText(const KeyTerms& terms);
// Like "2026-01-31T23:59:59Z", or "never".
std::string expiryText(const KeyTerms& terms);
// Like "name=laptop expires=never from=any". The audit trail hashes it, so it must not change.
std::string keyTermsText(const std::string& name, const KeyTerms& terms);

}  // namespace cairn
