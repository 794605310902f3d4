#include "tools/gateway/share/path.h"

#include "common/base/text.h"
#include "tools/gateway/http_content.h"

namespace cairn::share {

namespace {
std::string normalHost(std::string_view host) {
  if (host.contains('@')) host.remove_prefix(host.rfind('@') + 1);
  if (host.ends_with(":80") || host.ends_with(":443")) host = host.substr(0, host.rfind(':'));
  return gateway::lowerCase(host);
}
}  // namespace

Outcome<std::string> parsePath(std::string_view url, std::string_view host) {
  if (url.contains('#')) return refuse(400, "the URL has a '#'; write it as %23");
  url = url.substr(0, url.find('?'));
  if (url.starts_with("http://") || url.starts_with("https://")) {
    url.remove_prefix(url.find('/') + 2);
    const std::string_view named = url.substr(0, url.find('/'));
    if (normalHost(named) != normalHost(host))
      return refuse(502,
                    quotedName(named) + " is another server; a proxy must pass the Host header on");
    url.remove_prefix(named.size());
  } else if (!url.starts_with('/')) {
    return refuse(400, "the URL " + quotedName(url) + " must begin with /, http:// or https://");
  }
  std::string path;
  for (const std::string& piece : gateway::split(url, '/')) {
    const auto name = percentDecoded(piece);
    if (!name) return refuse(400, "the URL has a '%' without two hexadecimal digits");
    if (name == "." || name == ".." || name->contains('/') || name->contains('\0'))
      return refuse(400, "a name cannot be . or .., or contain a slash or a zero byte");
    if (!name->empty()) path += '/' + *name;
    if (name->size() > kMaxNameBytes || path.size() > kLongestPath)
      return refuse(414, "a name has at most 255 bytes, and a path 4096");
  }
  return path;
}

std::string urlOf(std::string_view path, bool directory) {
  return percentEncoded(path, "/") + (directory ? "/" : "");
}

std::string shown(std::string_view path) {
  return path.empty() ? "/" : quotedName(path);
}

std::string parentOf(std::string_view path) {
  return std::string(path.substr(0, path.rfind('/')));
}

std::string nameOf(std::string_view path) {
  return std::string(path.substr(path.rfind('/') + 1));
}

bool within(std::string_view path, std::string_view top) {
  return path.starts_with(top) && (path.size() == top.size() || path[top.size()] == '/');
}

}  // namespace cairn::share
