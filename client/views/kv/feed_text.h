// Formats values for the JSON lines of a feed: a file that lists changes or rejected writes
// (feed.h). Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::client::views::kv {

// Returns `bytes` as a JSON string. Each byte that is not valid UTF-8 is replaced by U+FFFD.
std::string jsonString(std::string_view bytes);

// Returns the time as a JSON string in the format of RFC 3339, in UTC and with milliseconds.
std::string jsonTime(uint64_t unixMs);

}  // namespace cairn::client::views::kv
