// JSON values as text. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "client/views/documents/json.h"

namespace cairn::client::views::documents {

// True if `text` has only JSON's white space.
bool isBlank(std::string_view text);

// Returns the beginning of `text` in quotes, for use in an error message.
std::string quotedExcerpt(std::string_view text);

// Returns the value as text without white space. Keys keep their order, and numbers keep their
// digits.
std::string serialize(Json::Value value);

// Returns a text for comparing values. Two values that JSON Schema regards as equal, such as 1 and
// 1.0, give the same text.
std::string canonical(Json::Value value);

// Returns `text` without the white space between its tokens, and with a newline appended.
// Requires: `text` is valid JSON.
std::string asOneLine(std::string_view text);

// Applies the merge patch `patch` to `target` (RFC 7396), and returns the result as text. In each
// object, added keys come after the existing keys.
std::string mergePatch(std::optional<Json::Value> target, Json::Value patch);

}  // namespace cairn::client::views::documents
