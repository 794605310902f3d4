// Where a client is, in terms of the hosts and racks of the cluster map (near_copies.h).
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/base/result.h"

namespace cairn::client {

// Exactly one of the names is set.
struct Location {
  std::string host = {}, rack = {};
};

// Parses the setting `read_near`: "off" (no location), "auto" (`ownHost`), "host:NAME" or
// "rack:NAME". Errors: kInvalid.
Result<std::optional<Location>> parseLocation(std::string_view text, std::string ownHost);

}  // namespace cairn::client
