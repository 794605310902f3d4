#include "tools/cairn/webhook.h"

#include "common/base/text.h"
#include "common/crypto/secret_file.h"
#include "tools/gateway/download.h"

namespace cairn::tools {

Result<std::string> readSecretLine(const std::string& path, const std::string& what) {
  auto line = readSecretFile(path);
  TRY(line);
  line->erase(line->find_last_not_of("\r\n") + 1);
  if (line->empty() || printable(*line) != *line)
    return fail(Errc::kInvalid, quotedName(path) + " must hold " + what + " as its only line");
  return line;
}

Result<std::function<Result<void>(const std::string&)>> openWebhook(const std::string& url,
                                                                    const std::string& tokenFile,
                                                                    const std::string& caFile) {
  if (!gateway::isHttpUrl(url))
    return fail(Errc::kInvalid, "--webhook: write a URL like https://HOST/PATH");
  if (tokenFile.empty()) return gateway::jsonPoster(url, caFile, "");
  if (!gateway::isSafeUrl(url))
    return fail(Errc::kInvalid, "--webhook: the token would travel unencrypted; use https");
  const auto token = readSecretLine(tokenFile, "the token");
  TRY(token);
  return gateway::jsonPoster(url, caFile, *token);
}

}  // namespace cairn::tools
