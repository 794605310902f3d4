// Formats values for the JSON lines of a feed: a file that lists changes or rejected writes
// (feed.h). Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::client::views::kv {

// `bytes` as a JSON string. U+FFFD stands for each byte that is not UTF-8.
std::string jsonString(std::string_view bytes);

// RFC 3339, in UTC with milliseconds, as a JSON string.
std::string jsonTime(uint64_t unixMs);

}  // namespace cairn::client::views::kv
