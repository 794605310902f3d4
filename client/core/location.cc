#include "client/core/location.h"

namespace cairn::client {

Result<std::optional<Location>> parseLocation(std::string_view text, std::string ownHost) {
  if (text == "off") return std::nullopt;
  if (text == "auto") return Location{.host = std::move(ownHost)};
  const std::string name(text.substr(text.find(':') + 1));
  if (text.starts_with("host:") && !name.empty()) return Location{.host = name};
  if (text.starts_with("rack:") && !name.empty()) return Location{.rack = name};
  return fail(Errc::kInvalid,
              "read_near=" + std::string(text) + ": give off, auto, host:NAME or rack:NAME");
}

}  // namespace cairn::client
