#include "tools/nbd/nvme/access.h"

#include <ranges>

#include "common/base/text.h"
#include "common/cluster/key_terms.h"
#include "common/net/subnet.h"
#include "tools/nbd/nvme/tls_keys.h"

namespace cairn::nbd::nvme {

namespace {

template <class T>
Result<T> parseKeyFile(const KeyFormat& format, const std::string& file,
                       Result<T> (*parse)(std::string_view)) {
  const auto text = readKeyFile(format, file);
  TRY(text);
  auto parsed = parse(*text);
  if (!parsed) return fail(Errc::kInvalid, quotedName(file) + ": " + parsed.error().message);
  return parsed;
}

Result<tls::KeyFinder> readTlsKeys(const std::string& file) {
  auto keys = parseKeyFile(kTlsKeys, file, parseTlsKeys);
  TRY(keys);
  return std::bind_front(findTlsKey, std::move(*keys));
}

}  // namespace

Result<std::vector<Credential>> parseSecrets(std::string_view text) {
  const auto lines = parseKeyLines(kChapSecrets, text);
  TRY(lines);
  std::vector<Credential> all;
  for (const KeyLine& line : *lines) {
    all.push_back({line.first, std::nullopt});
    if (line.rest.empty()) continue;
    if (line.rest.size() > 1)
      return line.invalid("has more than two secrets; give each host's secret its own line");
    auto second = line.parse(kChapSecrets, line.rest[0]);
    TRY(second);
    if (second->key == line.first.key)
      return line.invalid("has the same secret twice; make another one for the controller");
    all.back().controller = std::move(*second);
  }
  return all;
}

Result<std::vector<Credential>> readSecrets(const std::string& file) {
  return parseKeyFile(kChapSecrets, file, parseSecrets);
}

Result<Access> Access::make(const std::string& tlsKeysFile, const std::string& secretsFile,
                            std::string_view networks) {
  Access access;
  access.secretsFile = secretsFile;
  for (const auto one : networks | std::views::split(','))
    access.from.networks.push_back(asNetwork(std::string(std::string_view(one))));
  TRY(checkKeyTerms(access.from));
  if (!secretsFile.empty()) TRY(readSecrets(secretsFile));
  if (tlsKeysFile.empty()) return access;
  auto acceptor = tls::Acceptor::withKeyFinder(tlsKeysFile, readTlsKeys);
  TRY(acceptor);
  access.tls = std::move(*acceptor);
  return access;
}

}  // namespace cairn::nbd::nvme
