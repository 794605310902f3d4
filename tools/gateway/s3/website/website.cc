#include "tools/gateway/s3/website/website.h"

#include "tools/gateway/s3/text.h"

namespace cairn::s3 {

bool isHostAndPort(std::string_view text) {
  const auto parts = split(text, ':');
  if (parts.size() > 2 || parts[0].empty() || parts[0] != percentEncoded(parts[0])) return false;
  return parts.size() == 1 || gateway::wholeNumber(parts[1]).value_or(UINT64_MAX) <= UINT16_MAX;
}

std::string urlEscaped(std::string_view url) {
  return percentEncoded(url, "%:/?#[]@!$&'()*+,;=");
}

std::string Website::Rule::location(const PageUrl& url) const {
  // A replacement may begin a query or a fragment, such as "#!/". The visitor's key may not.
  std::string path = urlEscaped(newKey.value_or(newPrefix.value_or("")));
  if (!newKey) path += percentEncoded(url.key.substr(newPrefix ? prefix.size() : 0), "/");
  // A browser would take the first name in "//a/b" for a host.
  path.replace(0, path.find_first_not_of('/'), 1, '/');
  if (!url.query.empty() && path.find_first_of("?#") == path.npos)
    path += '?' + urlEscaped(url.query);
  // The browser adds the missing parts. Behind a proxy, the gateway does not know them.
  if (protocol.empty()) return host.empty() ? path : "//" + host + path;
  const std::string ownHost = protocol == url.protocol ? url.host : split(url.host, ':')[0];
  return protocol + "://" + (host.empty() ? ownHost : host) + path;
}

const Website::Rule* Website::ruleFor(std::string_view key, int error) const {
  if (redirectAll) return &*redirectAll;
  for (const Rule& rule : rules)
    if (rule.error == error && key.starts_with(rule.prefix)) return &rule;
  return nullptr;
}

}  // namespace cairn::s3
