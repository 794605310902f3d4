#include "tools/cairn/key_options.h"

#include <CLI/CLI.hpp>

#include "common/base/text.h"
#include "common/base/utc.h"
#include "common/cluster/key_terms.h"
#include "common/config/config.h"
#include "common/net/subnet.h"

namespace cairn::tools {
namespace {

Result<WallNs> parseKeyExpiry(const std::string& text, WallNs now) {
  if (text == "never") return 0;
  if (const auto at = parseUtc(text); at && *at > now) return at;
  if (const auto life = parseDuration(text); life && *life > 0s && life->count() < INT64_MAX - now)
    return now + life->count();
  return fail(
      Errc::kInvalid,
      "--expires " + quotedName(text) +
          " is not a time in the future; write it like 30d, 12h, 2040-01-31T23:59:59Z or never");
}

}  // namespace

void KeyTermOptions::addTo(CLI::App& command) {
  command
      .add_option("--expires", expires,
                  "When the key stops working: 30d, 2040-01-31T23:59:59Z or never")
      ->type_name("TIME");
  command.add_option("--from", from, "The networks or addresses from which the key works, or: any")
      ->type_name("NETWORK,...")
      ->delimiter(',')
      ->allow_extra_args(false);
}

Result<KeyTerms> KeyTermOptions::appliedTo(KeyTerms terms, WallNs now) const {
  if (expires) {
    const auto at = parseKeyExpiry(*expires, now);
    TRY(at);
    terms.expiresNs = *at;
  }
  if (from.empty()) return terms;
  terms.networks.clear();
  if (from.size() == 1 && from.front() == "any") return terms;
  for (const std::string& network : from) terms.networks.push_back(asNetwork(network));
  TRY(checkKeyTerms(terms));
  return terms;
}

Task<Result<void>> checkServerKnowsTerms(MdsConnection& mds) {
  auto reply = co_await mds.ask([](schema::MdsRequest::Builder b) { b.initMutate().initKeySet(); });
  if (reply || reply.error().code == Errc::kNotFound) co_return Result<void>{};
  if (reply.error().code == Errc::kNotSupported)
    reply.error().message =
        "the metadata server does not know --expires and --from; upgrade all servers first";
  co_return fail(reply.error());
}

Result<void> checkNoClientCutOff(schema::StatusReply::Reader status, const ClientKey& key,
                                 const KeyTerms& terms) {
  for (auto client : status.getClients()) {
    const std::string address = client.getAddr().cStr();
    if (client.getKey() == key.id.value && allowsAddress(key.terms, address) &&
        !allowsAddress(terms, address))
      return fail(
          Errc::kInvalid,
          quotedName(client.getMount().cStr()) + " on " + printable(client.getHost().cStr()) +
              " uses the key " + key.name + " from " + printable(address) +
              ", and would lose its unsaved data; add its network, unmount it, or give --force");
  }
  return {};
}

std::string describeKeyTerms(const KeyTerms& terms) {
  return (terms.expiresNs == 0 ? "never expires" : "expires at " + expiryText(terms)) +
         (terms.networks.empty() ? ", and works from any address"
                                 : ", and works only from " + networksText(terms));
}

}  // namespace cairn::tools
