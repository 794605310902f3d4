// Parses the usual notation of an erasure code: "4+2" means 4 data and 2 parity shards.
#pragma once

#include <cstdint>
#include <string_view>

#include "common/base/result.h"

namespace cairn::tools {

struct ErasureCode {
  uint16_t data = 0, parity = 0;
  bool operator==(const ErasureCode&) const = default;
};

// Errors: kInvalid if the text is not two numbers joined by "+". The range of the numbers is
// checked later, by the metadata server.
Result<ErasureCode> parseErasureCode(std::string_view text);

}  // namespace cairn::tools
