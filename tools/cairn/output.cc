#include "tools/cairn/output.h"

#include <unistd.h>

#include <algorithm>
#include <iostream>

#include "common/base/text.h"

namespace cairn::tools {

std::string shownName(const std::string& name) {
  return ::isatty(STDOUT_FILENO) == 1 || printable(name) != name ? quotedName(name) : name;
}

std::string quotedWords(std::string_view text) {
  std::string out;
  while (true) {
    const std::string_view word = text.substr(0, std::min(text.find(' '), text.find(": ")));
    out += printable(word) == word ? std::string(word) : quotedName(word);
    if (word.size() == text.size()) return out;
    out += text[word.size()];
    text.remove_prefix(word.size() + 1);
  }
}

void setName(nlohmann::json& j, const std::string& key, const std::string& name) {
  std::string text = closestUtf8(name);
  if (text != name) j[key + "_base64"] = toBase64(name);
  j[key] = std::move(text);
}

std::string nameIn(const nlohmann::json& j, const std::string& key) {
  if (auto bytes = fromBase64(j.value(key + "_base64", "")); bytes && !bytes->empty())
    return *bytes;
  return j.value(key, "");
}

void printJson(const nlohmann::json& j) {
  const std::string text = j.dump(2, ' ', false, nlohmann::json::error_handler_t::replace);
  // JSON allows C1 controls in strings, but terminals act on them.
  const bool controls = std::ranges::adjacent_find(text, [](uint8_t a, uint8_t b) {
                          return a == 0xc2 && b < 0xa0;
                        }) != text.end();
  std::cout << (controls ? j.dump(2, ' ', true, nlohmann::json::error_handler_t::replace) : text)
            << "\n";
}

}  // namespace cairn::tools
