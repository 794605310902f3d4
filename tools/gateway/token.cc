#include "tools/gateway/token.h"

#include "common/crypto/secret_file.h"

namespace cairn::gateway {

Result<std::string> loadToken(const std::string& path, std::string_view setting) {
  constexpr size_t kMinTokenBytes = 16, kMaxTokenBytes = 1023;
  TRY(ensureSecretFile(path, setting, randomHex(64) + "\n"));
  auto content = readSecretFile(path);
  TRY(content);
  std::string token = std::move(*content);
  while (!token.empty() && (token.back() == '\n' || token.back() == '\r')) token.pop_back();
  if (token.size() < kMinTokenBytes || token.size() > kMaxTokenBytes)
    return fail(Errc::kInvalid, path +
                                    ": a token must have from 16 to 1023 bytes; remove the file, "
                                    "and the next start makes a new one");
  return token;
}

bool admits(std::string_view authorization, std::string_view token) {
  constexpr std::string_view kScheme = "Bearer ";
  if (!authorization.starts_with(kScheme)) return false;
  authorization.remove_prefix(kScheme.size());
  unsigned different = authorization.size() == token.size() ? 0 : 1;
  for (size_t i = 0; i < authorization.size(); ++i)
    different |= static_cast<unsigned char>(authorization[i] ^ token[i % token.size()]);
  return different == 0;
}

}  // namespace cairn::gateway
