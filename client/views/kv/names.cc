#include "client/views/kv/names.h"

#include <algorithm>
#include <charconv>

namespace cairn::client::views::kv {

namespace {

constexpr std::pair<std::string_view, char> kEscapes[] = {
    {"%2F", '/'}, {"%00", '\0'}, {"%2E", '.'}, {"%25", '%'}};

std::optional<char> escapeAt(std::string_view text) {
  if (text.front() == '%')
    for (const auto& [code, byte] : kEscapes)
      if (text.starts_with(code)) return byte;
  return std::nullopt;
}

}  // namespace

std::string fileNameOf(std::string_view key) {
  std::string name;
  for (; !key.empty(); key.remove_prefix(1)) {
    const char c = key.front();
    if (c == '/' || c == '\0' || (c == '.' && name.empty()) || escapeAt(key))
      name += std::ranges::find(kEscapes, c, [](const auto& e) { return e.second; })->first;
    else
      name += c;
  }
  return name;
}

std::optional<std::string> keyOf(std::string_view fileName) {
  std::string key;
  for (std::string_view rest = fileName; !rest.empty();) {
    const auto escaped = escapeAt(rest);
    key += escaped.value_or(rest.front());
    rest.remove_prefix(escaped ? 3 : 1);
  }
  if (key.empty() || fileNameOf(key) != fileName) return std::nullopt;
  return key;
}

std::optional<uint64_t> parseUnsigned(std::string_view text) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  if (error != std::errc{} || end != text.end()) return std::nullopt;
  return number;
}

std::optional<uint64_t> parseTtlMs(std::string_view text) {
  constexpr std::pair<std::string_view, uint64_t> kUnits[] = {
      {"ms", 1}, {"", 1000}, {"s", 1000}, {"min", 60'000}, {"h", 3'600'000}, {"d", 86'400'000}};
  const size_t digits = std::min(text.find_first_not_of("0123456789"), text.size());
  const uint64_t count = parseUnsigned(text.substr(0, digits)).value_or(0);
  for (const auto& [unit, ms] : kUnits)
    if (text.substr(digits) == unit && count != 0 && count <= kMaxTtlMs / ms) return count * ms;
  return std::nullopt;
}

std::string_view takeName(std::string_view& path) {
  const std::string_view name = path.substr(0, path.find('/'));
  path.remove_prefix(std::min(name.size() + 1, path.size()));
  return name;
}

// If a.json~ exists, vim tries a.jsoz~. Emacs can number its backups: a.json.~1~.
bool isBackupName(std::string_view name, std::string_view original) {
  return name.ends_with('~') && !original.ends_with('~') &&
         name.starts_with(original.substr(0, original.size() - 1));
}

}  // namespace cairn::client::views::kv
