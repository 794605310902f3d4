// Prints file names, which can contain any bytes (common/base/text.h).
#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include <string_view>

namespace cairn::tools {

// Returns the name unchanged if it is printable and standard output is not a terminal. Otherwise
// quotes it as ls(1) does.
std::string shownName(const std::string& name);

// For a message that may contain names: quotes each word with unprintable bytes as ls(1) would.
std::string quotedWords(std::string_view text);

// Sets j[key] to the valid UTF-8 text that is closest to `name`. If that text differs from `name`,
// j[key + "_base64"] gets the exact bytes.
void setName(nlohmann::json& j, const std::string& key, const std::string& name);
// The name that setName() stored; empty if there is none.
std::string nameIn(const nlohmann::json& j, const std::string& key);

// Prints with indentation and a final newline. Invalid UTF-8 is replaced by the closest valid text.
void printJson(const nlohmann::json& j);

}  // namespace cairn::tools
