// Resolves the two parts of a "$ref" in a JSON Schema: the URI and the JSON pointer. Pure; no URI
// is ever fetched.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "client/views/documents/json.h"

namespace cairn::client::views::documents {

// Resolves `reference` against the URI `base` (RFC 3986, section 5.2). An empty fragment (a final
// '#') is dropped.
std::string resolveUri(std::string_view base, std::string_view reference);

// Returns the value that `fragment` points to, starting at `from`. `fragment` is a JSON pointer in
// URI form (RFC 6901, section 6), such as "/a~1b/0".
std::optional<Json::Value> followPointer(Json::Value from, std::string_view fragment);

}  // namespace cairn::client::views::documents
