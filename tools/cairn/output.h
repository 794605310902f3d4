// Prints file names, which can contain any bytes (common/base/text.h).
#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include <string_view>

namespace cairn::tools {

// If standard output is a terminal, or if the name has unprintable bytes, returns the name quoted
// in the style of ls(1). Otherwise returns it unchanged.
std::string shownName(const std::string& name);

// Use this for a message that may contain file names. Each word that contains unprintable bytes is
// quoted in the style of ls(1).
std::string quotedWords(std::string_view text);

// Sets j[key] to `name`. If `name` is not valid UTF-8, j[key] gets U+FFFD in place of each bad
// byte, and j[key + "_base64"] gets the exact bytes.
void setName(nlohmann::json& j, const std::string& key, const std::string& name);
// The name that setName() stored; empty if there is none.
std::string nameIn(const nlohmann::json& j, const std::string& key);

// Prints with indentation and a final newline. U+FFFD replaces invalid UTF-8.
void printJson(const nlohmann::json& j);

}  // namespace cairn::tools
