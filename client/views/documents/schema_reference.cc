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

// The parts of a URI, each with its delimiters. `rest` is the query and the fragment.
struct Uri {
  std::string scheme, authority, path, rest;
};

Uri split(std::string_view text) {
  const auto take = [&text](size_t count) {
    const std::string part(text.substr(0, count));
    text.remove_prefix(part.size());
    return part;
  };
  Uri uri;
  if (const size_t colon = text.find(':'); colon < text.find_first_of("/?#"))
    uri.scheme = take(colon + 1);
  if (text.starts_with("//")) uri.authority = take(text.find_first_of("/?#", 2));
  uri.path = take(text.find_first_of("?#"));
  uri.rest = text;
  return uri;
}

// Removes the segments "." and "..", the latter with the segment before it. A relative path keeps
// its leading "..": the directory that it is relative to is unknown.
std::string withoutDots(std::string_view path) {
  const bool absolute = path.starts_with('/');
  std::string out(absolute ? "/" : "");
  size_t kept = out.size();  // ".." removes nothing of this prefix
  for (path.remove_prefix(kept); !path.empty();) {
    const std::string_view name = path.substr(0, path.find('/'));
    const std::string_view segment = path.substr(0, name.size() + 1);
    path.remove_prefix(segment.size());
    if (name != "..") {
      if (name != ".") out += segment;
    } else if (out.size() > kept) {
      out.resize(out.rfind('/', out.size() - 2) + 1);
    } else if (!absolute) {
      out += segment;
      kept = out.size();
    }
  }
  return out;
}

}  // namespace

std::string resolveUri(std::string_view base, std::string_view reference) {
  if (reference.ends_with('#')) reference.remove_suffix(1);
  base = base.substr(0, base.find('#'));
  if (reference.empty() || reference.starts_with('#')) return std::string(base).append(reference);
  const Uri from = split(base);
  Uri to = split(reference);
  if (to.scheme.empty()) {
    to.scheme = from.scheme;
    if (to.authority.empty()) {
      to.authority = from.authority;
      if (to.path.empty())
        to.path = from.path;
      else if (!to.path.starts_with('/') && !from.authority.empty() && from.path.empty())
        to.path.insert(0, "/");
      else if (!to.path.starts_with('/'))
        to.path.insert(0, from.path, 0, from.path.rfind('/') + 1);
    }
  }
  return to.scheme + to.authority + withoutDots(to.path) + to.rest;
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
