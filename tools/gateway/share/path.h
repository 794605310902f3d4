// A *path* names a file below the exported directory: "/a/b", or "" for that directory itself. It
// is decoded, and has no empty name, no "." and no "..". Pure; any thread.
#pragma once

#include "tools/gateway/share/fault.h"

namespace cairn::share {

inline constexpr size_t kLongestPath = 4096;

// Decodes "/PATH" or "http[s]://HOST/PATH". Errors: 400; 414; 502 if HOST is not `host`.
Outcome<std::string> parsePath(std::string_view url, std::string_view host);
// The encoded path. It needs no escaping in XML or HTML.
std::string urlOf(std::string_view path, bool directory);
std::string shown(std::string_view path);  // for messages

std::string parentOf(std::string_view path);
std::string nameOf(std::string_view path);
// True if `path` is `top` or lies below it.
bool within(std::string_view path, std::string_view top);
inline bool overlap(std::string_view a, std::string_view b) {
  return within(a, b) || within(b, a);
}

}  // namespace cairn::share
