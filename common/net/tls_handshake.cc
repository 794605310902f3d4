#include "common/net/tls_handshake.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <cstring>
#include <string_view>

#include "common/base/assert.h"

namespace cairn {

namespace {

// Nothing looks for a BIO by its type, and of new indices there are only 127 in a process.
constexpr int kBioType = BIO_TYPE_SOURCE_SINK | BIO_TYPE_START;
constexpr uint8_t kAes128Gcm[] = {0x13, 0x01};  // TLS_AES_128_GCM_SHA256

SSL_SESSION* sessionOf(SSL* ssl, const TlsSecret& secret) {
  SSL_SESSION* session = SSL_SESSION_new();
  const SSL_CIPHER* cipher = SSL_CIPHER_find(ssl, kAes128Gcm);
  if (session != nullptr && cipher != nullptr &&
      SSL_SESSION_set1_master_key(session, secret.key.data(), secret.key.size()) == 1 &&
      SSL_SESSION_set_cipher(session, cipher) == 1 &&
      SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION) == 1)
    return session;
  SSL_SESSION_free(session);
  return nullptr;
}

}  // namespace

struct TlsHandshake::Session {
  std::vector<TlsSecret> secrets;
  TlsSecretFinder find;
  std::optional<TlsSecret> chosen;  // by a server
  SSL_CTX* context = nullptr;
  SSL* ssl = nullptr;
  BIO_METHOD* method = nullptr;
  Bytes* in = nullptr;  // the arguments of advance()
  std::vector<uint8_t>* out = nullptr;
  std::optional<TlsRecords::Secret> ofClient, ofServer;

  ~Session() {
    SSL_free(ssl);  // and the BIO
    SSL_CTX_free(context);
    BIO_meth_free(method);
    for (auto* secret : {&ofClient, &ofServer})
      if (*secret) OPENSSL_cleanse((*secret)->data(), (*secret)->size());
  }

  static int useSecret(SSL* ssl, const EVP_MD*, const unsigned char** name, size_t* nameBytes,
                       SSL_SESSION** session) {
    auto* self = static_cast<Session*>(SSL_get_app_data(ssl));
    const TlsSecret& secret = self->secrets.front();
    *name = secret.name.data();
    *nameBytes = secret.name.size();
    *session = sessionOf(ssl, secret);
    return *session != nullptr ? 1 : 0;
  }
  static int findSecret(SSL* ssl, const unsigned char* name, size_t nameBytes,
                        SSL_SESSION** session) {
    auto* self = static_cast<Session*>(SSL_get_app_data(ssl));
    *session = nullptr;  // with success: the handshake fails, for there is no certificate either
    TlsSecret::Name wanted;
    if (nameBytes != wanted.size()) return 1;
    std::memcpy(wanted.data(), name, nameBytes);
    // A client may offer several names, and others after a HelloRetryRequest. Only the first known
    // one counts, so that the server knows which secret was proved.
    if (!self->chosen) {
      const auto listed = std::ranges::find(self->secrets, wanted, &TlsSecret::name);
      if (listed != self->secrets.end())
        self->chosen = *listed;
      else if (self->find)
        self->chosen = self->find(wanted);
    }
    if (self->chosen && self->chosen->name == wanted) *session = sessionOf(ssl, *self->chosen);
    return 1;
  }

  // OpenSSL hands out traffic secrets only as lines of a key log: "LABEL CLIENT-RANDOM SECRET".
  static void takeSecret(const SSL* ssl, const char* text) {
    auto* self = static_cast<Session*>(SSL_get_app_data(ssl));
    const std::string_view line = text;
    const bool client = line.starts_with("CLIENT_TRAFFIC_SECRET_0 ");
    if (!client && !line.starts_with("SERVER_TRAFFIC_SECRET_0 ")) return;
    auto& secret = client ? self->ofClient : self->ofServer;
    size_t n = 0;
    if (OPENSSL_hexstr2buf_ex(secret.emplace().data(), sizeof *secret, &n,
                              text + line.rfind(' ') + 1, '\0') != 1 ||
        n != sizeof *secret)
      secret.reset();
  }

  static int readBio(BIO* bio, char* into, int size) {
    auto* self = static_cast<Session*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    const size_t n = std::min(self->in->size(), static_cast<size_t>(std::max(size, 0)));
    if (n == 0) {
      BIO_set_retry_read(bio);
      return -1;
    }
    std::memcpy(into, self->in->data(), n);
    *self->in = self->in->subspan(n);
    return static_cast<int>(n);
  }
  static int writeBio(BIO* bio, const char* bytes, int size) {
    auto* self = static_cast<Session*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    const auto* first = reinterpret_cast<const uint8_t*>(bytes);
    self->out->insert(self->out->end(), first, first + size);
    return size;
  }
  static long control(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }
  static int createBio(BIO* bio) {
    BIO_set_init(bio, 1);
    return 1;
  }

  // Everything that OpenSSL refuses to make is memory that is not there.
  void open(TlsRole role) {
    method = BIO_meth_new(kBioType, "cairn stream");
    context = SSL_CTX_new(role == TlsRole::kClient ? TLS_client_method() : TLS_server_method());
    CAIRN_ASSERT(method != nullptr && context != nullptr, "OpenSSL has memory");
    BIO_meth_set_read(method, &readBio);
    BIO_meth_set_write(method, &writeBio);
    BIO_meth_set_ctrl(method, &control);
    BIO_meth_set_create(method, &createBio);
    SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
    SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256");
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_psk_use_session_callback(context, &useSecret);
    SSL_CTX_set_psk_find_session_callback(context, &findSecret);
    SSL_CTX_set_keylog_callback(context, &takeSecret);
    // A server may pass over the secret and show a certificate, which OpenSSL accepts by default.
    // This context trusts no authority, so verifying refuses every certificate.
    if (role == TlsRole::kClient) SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
    ssl = SSL_new(context);
    BIO* bio = BIO_new(method);
    CAIRN_ASSERT(ssl != nullptr && bio != nullptr, "OpenSSL has memory");
    BIO_set_data(bio, this);
    SSL_set_bio(ssl, bio, bio);
    SSL_set_app_data(ssl, this);
    if (role == TlsRole::kClient)
      SSL_set_connect_state(ssl);
    else
      SSL_set_accept_state(ssl);
  }
};

TlsHandshake::TlsHandshake(TlsRole role, std::vector<TlsSecret> secrets, TlsSecretFinder find)
    : session_(std::make_unique<Session>()) {
  CAIRN_ASSERT(!secrets.empty(), "there is a secret to prove");
  session_->secrets = std::move(secrets);
  session_->find = std::move(find);
  session_->open(role);
}

TlsHandshake::~TlsHandshake() = default;

// OpenSSL does not read ahead, so it takes no byte after the last record of the handshake.
TlsHandshake::State TlsHandshake::advance(Bytes& received, std::vector<uint8_t>& toSend) {
  Session& s = *session_;
  s.in = &received;
  s.out = &toSend;
  ERR_clear_error();  // the queue is the thread's: another connection may have left something
  const int done = SSL_do_handshake(s.ssl);
  if (done == 1) return s.ofClient && s.ofServer ? State::kDone : State::kFailed;
  return SSL_get_error(s.ssl, done) == SSL_ERROR_WANT_READ ? State::kNeedsMore : State::kFailed;
}

const TlsRecords::Secret& TlsHandshake::secretOf(TlsRole sender) const {
  return (sender == TlsRole::kClient ? session_->ofClient : session_->ofServer).value();
}

}  // namespace cairn
