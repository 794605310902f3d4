#include "client/views/documents/schema_reference.h"

#include <algorithm>
#include <charconv>

namespace cairn::client::views::documents {

namespace {

std::string pointerToken(std::string_view encoded) {
  std::string token;
  for (size_t at = 0; at < encoded.size(); ++at) {
    const std::string_view rest = encoded.substr(at);
    uint8_t byte = 0;
    if (rest.starts_with("~0") || rest.starts_with("~1")) {
      token += encoded[++at] == '0' ? '~' : '/';
    } else if (rest.size() >= 3 && rest[0] == '%' &&
               std::from_chars(rest.data() + 1, rest.data() + 3, byte, 16).ptr == rest.data() + 3) {
      token += static_cast<char>(byte);
      at += 2;
    } else {
      token += rest[0];
    }
  }
  return token;
}

std::optional<Json::Value> childAt(Json::Value parent, const std::string& token) {
  if (!parent.is(Json::Type::kArray)) return parent.find(token);
  size_t index = 0;
  for (Json::Value element : parent)
    if (std::to_string(index++) == token) return element;
  return std::nullopt;
}

}  // namespace

std::string resolveUri(std::string_view base, std::string_view reference) {
  if (reference.ends_with('#')) reference.remove_suffix(1);
  base = base.substr(0, base.find('#'));
  auto directoryOf = [](std::string_view uri) { return uri.substr(0, uri.rfind('/') + 1); };
  if (reference.find(':') < reference.find_first_of("/#")) {
    base = {};
  } else if (reference.starts_with('/')) {
    const size_t authority = base.find("//");
    base = base.substr(0, authority == std::string_view::npos ? 0 : base.find('/', authority + 2));
  } else if (!reference.empty() && !reference.starts_with('#')) {
    base = directoryOf(base);
    if (reference.starts_with("./")) reference.remove_prefix(2);
    for (; reference.starts_with("../") && !base.empty(); reference.remove_prefix(3))
      base = directoryOf(base.substr(0, base.size() - 1));
  }
  return std::string(base) + std::string(reference);
}

std::optional<Json::Value> followPointer(Json::Value from, std::string_view fragment) {
  std::optional<Json::Value> value = from;
  while (value && fragment.starts_with('/')) {
    const size_t end = std::min(fragment.find('/', 1), fragment.size());
    value = childAt(*value, pointerToken(fragment.substr(1, end - 1)));
    fragment.remove_prefix(end);
  }
  return fragment.empty() ? value : std::nullopt;
}

}  // namespace cairn::client::views::documents
