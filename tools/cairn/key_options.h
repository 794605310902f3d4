// The options --expires and --from of `cairn key create` and `cairn key set`.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/cluster/client_keys.h"
#include "tools/cairn/command.h"

namespace cairn::tools {

struct KeyTermOptions {
  std::optional<std::string> expires;
  std::vector<std::string> from;

  void addTo(CLI::App& command);
  [[nodiscard]] bool given() const { return expires || !from.empty(); }
  // The *terms* of a key say until when and from where the key may be used. Returns `terms`,
  // changed by the options that were given. Errors: kInvalid.
  [[nodiscard]] Result<KeyTerms> appliedTo(KeyTerms terms, WallNs now) const;
};

// Errors: kNotSupported if the server is so old that it would create a key without its terms.
Task<Result<void>> checkServerKnowsTerms(MdsConnection& mds);
// Errors: kInvalid if the new terms would shut out a client that has a session.
Result<void> checkNoClientCutOff(schema::StatusReply::Reader status, const ClientKey& key,
                                 const KeyTerms& terms);
// Like "never expires, and works from any address".
std::string describeKeyTerms(const KeyTerms& terms);

}  // namespace cairn::tools
