#include "tools/gateway/sftp/host_keys.h"

#include <libssh/server.h>

#include "common/base/assert.h"
#include "common/crypto/secret_file.h"

namespace cairn::sftp {

Result<HostKeys> loadHostKeys(const std::string& path) {
  // Later key exchanges run on the reactor, so the large Diffie-Hellman groups are left out.
  constexpr const char* kExchanges =
      "curve25519-sha256,curve25519-sha256@libssh.org,ecdh-sha2-nistp256,ecdh-sha2-nistp384,"
      "ecdh-sha2-nistp521,diffie-hellman-group14-sha256";
  constexpr const char* kBegin = "-----BEGIN";
  const auto unusable = [&](const char* reason) {
    return fail(Errc::kInvalid, "gateway.sftp_host_key: " + path + reason +
                                    "; copy the key of another gateway, or make one with: "
                                    "ssh-keygen -t ed25519 -N '' -f FILE");
  };
  const auto text = readSecretFile(path);
  if (!text && text.error().code == Errc::kNotFound) return unusable(" does not exist");
  TRY(text);
  if (!text->contains(kBegin)) return unusable(" has no private key");
  const HostKeys keys(::ssh_bind_new(), ::ssh_bind_free);
  CAIRN_ASSERT(keys != nullptr, "libssh has memory");
  for (size_t at = text->find(kBegin), next = 0; at != text->npos; at = next) {
    next = text->find(kBegin, at + 1);
    ssh_key key = nullptr;
    if (::ssh_pki_import_privkey_base64(text->substr(at, next - at).c_str(), "", nullptr, nullptr,
                                        &key) != SSH_OK ||
        ::ssh_bind_options_set(keys.get(), SSH_BIND_OPTIONS_IMPORT_KEY, key) != SSH_OK) {
      ::ssh_key_free(key);
      return unusable(" has a key with a passphrase, or a damaged key");
    }
  }
  // Otherwise libssh would read its system-wide settings at the first connection.
  if (::ssh_bind_options_set(keys.get(), SSH_BIND_OPTIONS_KEY_EXCHANGE, kExchanges) != SSH_OK ||
      ::ssh_bind_options_parse_config(keys.get(), nullptr) != SSH_OK)
    return fail(Errc::kInvalid,
                std::string("libssh refuses its settings: ") + ::ssh_get_error(keys.get()));
  return keys;
}

}  // namespace cairn::sftp
