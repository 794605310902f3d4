#include "tools/tls/acceptor.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "common/base/assert.h"

namespace cairn::tls {

namespace {

using SharedContext = std::shared_ptr<SSL_CTX>;
// A stranger's identity goes into the log. A valid one of NVMe has at most 521 bytes.
constexpr size_t kMaxIdentityBytes = 600;
// A stranger could offer thousands of identities, and the search for each blocks the reactor.
constexpr size_t kMaxIdentities = 4;

std::string fileStamp(const std::string& path) {
  struct stat st{};
  if (::stat(path.c_str(), &st) != 0) return "absent";
  return std::to_string(st.st_ino) + ' ' + std::to_string(st.st_size) + ' ' +
         std::to_string(st.st_ctim.tv_sec) + ' ' + std::to_string(st.st_ctim.tv_nsec);
}

SSL_CTX* newContext() {
  ERR_clear_error();
  SSL_CTX* context = SSL_CTX_new(TLS_server_method());
  CAIRN_ASSERT(context != nullptr, "memory for a TLS context");
  SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION);
  return context;
}

// A resumed session would skip the check of the client's credentials.
void forbidResumption(SSL_CTX* context) {
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
  SSL_CTX_set_num_tickets(context, 0);
}

std::unexpected<Error> unusable(const std::string& file, std::string_view wanted) {
  return fail(Errc::kInvalid,
              file + ": " + opensslReason() + "; give a PEM file with " + std::string(wanted));
}

Result<void> verifyClients(SSL_CTX* context, const CertificateFiles& files) {
  forbidResumption(context);
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  X509_STORE* store = SSL_CTX_get_cert_store(context);
  X509_LOOKUP* lookup = X509_STORE_add_lookup(store, X509_LOOKUP_file());
  CAIRN_ASSERT(lookup != nullptr, "memory for a TLS context");
  if (X509_load_cert_file(lookup, files.clientAuthorities.c_str(), X509_FILETYPE_PEM) <= 0)
    return unusable(files.clientAuthorities, "the certificate of the clients' authority");
  if (struct stat st{}; ::lstat(files.revoked.c_str(), &st) != 0 && errno == ENOENT) return {};
  if (X509_load_crl_file(lookup, files.revoked.c_str(), X509_FILETYPE_PEM) <= 0)
    return unusable(files.revoked, "the authority's revocation list, or remove the file");
  X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK);
  return {};
}

Result<SharedContext> certificateContext(const CertificateFiles& files) {
  SharedContext owner(newContext(), SSL_CTX_free);
  SSL_CTX* context = owner.get();
  // Without this callback, OpenSSL would ask the terminal for the passphrase of a key.
  SSL_CTX_set_default_passwd_cb(context, [](char*, int, int, void*) { return 0; });
  if (SSL_CTX_use_certificate_chain_file(context, files.certificates.c_str()) != 1)
    return unusable(files.certificates, "the certificate and its issuers");
  if (SSL_CTX_use_PrivateKey_file(context, files.privateKey.c_str(), SSL_FILETYPE_PEM) != 1 ||
      SSL_CTX_check_private_key(context) != 1)
    return unusable(files.privateKey, "the certificate's private key, without a passphrase");
  if (!files.clientAuthorities.empty()) TRY(verifyClients(context, files));
  return owner;
}

unsigned findKey(SSL* ssl, const char* user, unsigned char* key, unsigned room) {
  const auto& keys = *static_cast<SharedKeys*>(SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl)));
  if (user == nullptr) return 0;
  static_cast<ServerStream*>(SSL_get_app_data(ssl))->setUser(user);
  const auto found = keys.find(std::string_view(user));
  if (found == keys.end() || found->second.size() > room) return 0;
  std::memcpy(key, found->second.data(), found->second.size());
  return static_cast<unsigned>(found->second.size());
}

// The context has no certificate, so a handshake can succeed only with a key.
template <class Keys>
SharedContext keyContext(Keys keys) {
  const auto kept = std::make_shared<Keys>(std::move(keys));
  SharedContext owner(newContext(), [kept](SSL_CTX* context) { SSL_CTX_free(context); });
  forbidResumption(owner.get());
  SSL_CTX_set_app_data(owner.get(), kept.get());
  return owner;
}

SharedContext sharedKeyContext(SharedKeys keys) {
  SharedContext owner = keyContext(std::move(keys));
  SSL_CTX* context = owner.get();
  SSL_CTX_set_psk_server_callback(context, findKey);
  // TLS 1.3 ties a key to one hash, by default SHA-256. For TLS 1.2: only with forward secrecy.
  SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256");
  SSL_CTX_set_cipher_list(context, "ECDHE-PSK-CHACHA20-POLY1305:ECDHE-PSK-AES128-CBC-SHA");
  return owner;
}

// OpenSSL wants a key of TLS 1.3 as a session. It stops at the first identity that it can use.
int findSession(SSL* ssl, const unsigned char* identity, size_t size, SSL_SESSION** session) {
  const auto& find = *static_cast<KeyFinder*>(SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl)));
  auto& stream = *static_cast<ServerStream*>(SSL_get_app_data(ssl));
  *session = nullptr;
  if (stream.usersNamed() >= kMaxIdentities) return 0;
  const std::string name(reinterpret_cast<const char*>(identity), size);
  auto key = find(name);
  // OpenSSL has chosen the cipher already, and would ignore a key for another hash.
  const EVP_MD* hash = SSL_CIPHER_get_handshake_digest(SSL_get_pending_cipher(ssl));
  if (key && std::cmp_not_equal(key->size(), EVP_MD_get_size(hash)))
    key = fail(Errc::kPermission, "the client prefers a cipher that does not fit its key's hash");
  stream.setUser(name.substr(0, kMaxIdentityBytes), key ? "" : key.error().message);
  if (!key) return 1;
  const auto* bytes = reinterpret_cast<const unsigned char*>(key->data());
  *session = SSL_SESSION_new();
  const bool made = *session && SSL_SESSION_set1_master_key(*session, bytes, key->size()) &&
                    SSL_SESSION_set_cipher(*session, SSL_get_pending_cipher(ssl)) &&
                    SSL_SESSION_set_protocol_version(*session, TLS1_3_VERSION);
  CAIRN_ASSERT(made, "memory for a TLS session");
  return 1;
}

SharedContext keyFinderContext(KeyFinder finder) {
  SharedContext owner = keyContext(std::move(finder));
  SSL_CTX* context = owner.get();
  SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
  SSL_CTX_set_psk_find_session_callback(context, findSession);
  SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384");
  return owner;
}

}  // namespace

Result<Acceptor> Acceptor::make(std::vector<std::string> files,
                                std::function<Result<Context>()> load) {
  Acceptor acceptor;
  acceptor.files_ = std::move(files);
  acceptor.load_ = std::move(load);
  TRY(acceptor.refresh());
  return acceptor;
}

Result<Acceptor> Acceptor::withCertificate(CertificateFiles files) {
  return make({files.certificates, files.privateKey, files.clientAuthorities, files.revoked},
              [files] { return certificateContext(files); });
}

Result<Acceptor> Acceptor::withSharedKeys(std::string file,
                                          Result<SharedKeys> (*read)(const std::string&)) {
  return make({file}, [file, read] { return read(file).transform(sharedKeyContext); });
}

Result<Acceptor> Acceptor::withKeyFinder(std::string file,
                                         Result<KeyFinder> (*read)(const std::string&)) {
  return make({file}, [file, read] { return read(file).transform(keyFinderContext); });
}

Result<void> Acceptor::refresh() {
  std::string stamps;
  for (const std::string& file : files_) stamps += fileStamp(file) + '\n';
  if (stamps_ == stamps) return {};
  auto fresh = load_();
  TRY(fresh);
  stamps_ = stamps;
  context_ = std::move(*fresh);
  return {};
}

std::unique_ptr<ServerStream> Acceptor::accept(Reactor& reactor,
                                               std::unique_ptr<Stream> below) const {
  return std::make_unique<ServerStream>(reactor, context_, std::move(below));
}

}  // namespace cairn::tls
