#include "common/cluster/key_terms.h"

#include <netinet/in.h>

#include <algorithm>

#include "common/logging/log.h"
#include "common/net/subnet.h"

namespace cairn {
namespace {

Result<void> checkKeyNetwork(const std::string& network) {
  if (network.size() >= INET6_ADDRSTRLEN + std::string_view("/128").size())
    return fail(Errc::kInvalid, "a network is too long; write it like 10.1.0.0/24 or fd00:1::/64");
  TRY(Subnet::parse(network));
  // Servers see an IPv4 client with its plain address, so a mapped network would never match.
  SocketAddress base;
  if (literalAddress({network.substr(0, network.find('/')), 0}, base) &&
      base.family() == AF_INET6 && !base.endpoint().host.contains(':'))
    return fail(Errc::kInvalid, network + " is an IPv4-mapped network; write it like 10.1.0.0/24");
  return {};
}

}  // namespace

void revokeForGood(ClientKey& key, WallNs now) {
  if (!key.revoked()) key.revokedNs = std::max<WallNs>(now, 1);
  key.terms = {};
}

const ClientKey* validOrExpiredKey(const ClientKeys& keys, std::string_view name) {
  if (const ClientKey* valid = keys.validNamed(name)) return valid;
  for (const auto& [id, key] : keys.all)
    if (key.name == name && isExpired(key)) return &key;
  return nullptr;
}

Result<void> checkKeyTerms(const KeyTerms& terms) {
  if (terms.networks.size() > kMaxKeyNetworks)
    return fail(Errc::kInvalid, "at most " + std::to_string(kMaxKeyNetworks) +
                                    " networks can be listed; use larger networks");
  for (const std::string& network : terms.networks) TRY(checkKeyNetwork(network));
  return {};
}

bool allowsAddress(const KeyTerms& terms, std::string_view address) {
  if (terms.networks.empty()) return true;
  const auto endpoint = parseEndpoint(address);
  SocketAddress from;
  if (!endpoint || !literalAddress(*endpoint, from)) return false;
  return std::ranges::any_of(terms.networks, [&](const std::string& network) {
    const auto subnet = Subnet::parse(network);
    return subnet && subnet->contains(from);
  });
}

Result<void> checkKeyAddress(const ClientKey& key, const RpcPeer& peer, ScreenMemo& memo) {
  if (key.terms.networks.empty() || memo == key.terms.changedNs) return {};
  const std::string address = peer.address();
  if (allowsAddress(key.terms, address)) {
    memo = key.terms.changedNs;
    return {};
  }
  const auto endpoint = parseEndpoint(address);
  return fail(Errc::kAccess, "the key " + key.name + " may not be used from " +
                                 (endpoint ? endpoint->host : address) +
                                 "; ask an administrator to allow that address (cairn key set " +
                                 key.name + " --from NETWORK,...)");
}

std::string networksText(const KeyTerms& terms) {
  std::string text;
  for (const std::string& network : terms.networks) text += (text.empty() ? "" : ",") + network;
  return text.empty() ? "any" : text;
}

std::string expiryText(const KeyTerms& terms) {
  if (terms.expiresNs == 0) return "never";
  const std::string exact = formatUtc(terms.expiresNs);
  return exact.substr(0, exact.find('.')) + "Z";
}

std::string keyTermsText(const std::string& name, const KeyTerms& terms) {
  return "name=" + name + " expires=" + expiryText(terms) + " from=" + networksText(terms);
}

}  // namespace cairn
