// Helpers for the JSON documents that decide about access. Pure; any thread.
#pragma once

#include <nlohmann/json.hpp>
#include <string_view>

#include "common/base/result.h"

namespace cairn::s3 {

using Json = nlohmann::json;

// Refuses an object that has a name twice, because dropping one of the values could drop a
// restriction. Also refuses deep nesting. Errors: kInvalid.
Result<Json> parseJsonObject(std::string_view text);

// Returns null if `object` is not an object, or has no such member.
const Json& memberOf(const Json& object, std::string_view name);
// Returns an empty text if the member is not a string.
std::string stringIn(const Json& object, const std::string& name);
// Converts a string, a number, a boolean, or an array of those. Anything else gives an empty list.
std::vector<std::string> textsOf(const Json& value);

}  // namespace cairn::s3
