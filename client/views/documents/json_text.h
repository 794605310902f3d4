// JSON values as text. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "client/views/documents/json.h"

namespace cairn::client::views::documents {

// True if `text` has only JSON's white space.
bool isBlank(std::string_view text);

// The beginning of `text` in quotes, for a message.
std::string quotedExcerpt(std::string_view text);

// Returns the value as text without white space. Keys keep their order, and numbers keep their
// digits.
std::string serialize(Json::Value value);

// Returns identical text for values that are equal according to JSON Schema.
std::string canonical(Json::Value value);

// Returns `text` without the white space between its tokens, and with a newline appended.
// Requires: `text` is valid JSON.
std::string asOneLine(std::string_view text);

// `target` with `patch` applied (RFC 7396), serialized. New keys follow the old ones.
std::string mergePatch(std::optional<Json::Value> target, Json::Value patch);

}  // namespace cairn::client::views::documents
