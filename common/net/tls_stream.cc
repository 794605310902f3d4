#include "common/net/tls_stream.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <cstring>

#include "common/base/assert.h"
#include "common/base/units.h"

namespace cairn {

namespace {

// How much is received at once, and encrypted before it is sent and other work runs.
// The peer decrypts one piece while the next is encrypted, and a piece stays in the CPU's cache.
constexpr size_t kPieceBytes = 128 * kKiB;
// Smaller parts are joined: each record costs 22 bytes and a microsecond.
constexpr size_t kSmallPart = 4 * kKiB;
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

struct TlsStream::Session {
  std::vector<TlsSecret> secrets;
  SSL_CTX* context = nullptr;
  SSL* ssl = nullptr;
  BIO_METHOD* method = nullptr;
  std::vector<uint8_t> in;  // received and not decrypted: [from, to)
  size_t from = 0, to = 0;
  std::vector<uint8_t> out;  // encrypted and not sent
  // Being sent. A reader may add an alert to `out` meanwhile.
  std::vector<uint8_t> sending;
  uint64_t sentWithKey = 0;

  ~Session() {
    SSL_free(ssl);  // and the BIO
    SSL_CTX_free(context);
    BIO_meth_free(method);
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
    for (const TlsSecret& secret : self->secrets)
      if (nameBytes == secret.name.size() && std::memcmp(name, secret.name.data(), nameBytes) == 0)
        *session = sessionOf(ssl, secret);
    return 1;
  }

  static int readBio(BIO* bio, char* into, int size) {
    auto* self = static_cast<Session*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    const size_t n = std::min(self->to - self->from, static_cast<size_t>(std::max(size, 0)));
    if (n == 0) {
      BIO_set_retry_read(bio);
      return -1;
    }
    std::memcpy(into, self->in.data() + self->from, n);
    self->from += n;
    return static_cast<int>(n);
  }
  static int writeBio(BIO* bio, const char* bytes, int size) {
    auto* self = static_cast<Session*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    const auto* first = reinterpret_cast<const uint8_t*>(bytes);
    self->out.insert(self->out.end(), first, first + size);
    return size;
  }
  static long control(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }
  static int createBio(BIO* bio) {
    BIO_set_init(bio, 1);
    return 1;
  }

  // Everything that OpenSSL refuses to make is memory that is not there.
  void open(Role role) {
    method = BIO_meth_new(kBioType, "cairn stream");
    context = SSL_CTX_new(role == Role::kClient ? TLS_client_method() : TLS_server_method());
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
    // A server may pass over the secret and show a certificate, which OpenSSL accepts by default.
    // This context trusts no authority, so verifying refuses every certificate.
    if (role == Role::kClient) SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
    ssl = SSL_new(context);
    BIO* bio = BIO_new(method);
    CAIRN_ASSERT(ssl != nullptr && bio != nullptr, "OpenSSL has memory");
    BIO_set_data(bio, this);
    SSL_set_bio(ssl, bio, bio);
    SSL_set_app_data(ssl, this);
    if (role == Role::kClient)
      SSL_set_connect_state(ssl);
    else
      SSL_set_accept_state(ssl);
  }
};

TlsStream::TlsStream(std::unique_ptr<Stream> below, Role role, std::vector<TlsSecret> secrets,
                     Bytes received, uint64_t bytesPerKey)
    : below_(std::move(below)), session_(std::make_unique<Session>()), bytesPerKey_(bytesPerKey) {
  CAIRN_ASSERT(!secrets.empty(), "there is a secret to prove");
  session_->secrets = std::move(secrets);
  session_->in.assign(received.begin(), received.end());
  session_->to = received.size();
  session_->open(role);
}

TlsStream::~TlsStream() = default;

// False at the end of the stream.
Task<Result<bool>> TlsStream::receive() {
  Session& s = *session_;
  CAIRN_ASSERT(s.from == s.to, "what has come was taken");
  s.in.resize(kPieceBytes);
  s.from = s.to = 0;
  const iovec part{s.in.data(), s.in.size()};
  auto n = co_await below_->read({&part, 1});
  CO_TRY(n);
  s.to = *n;
  co_return *n != 0;
}

Task<Result<void>> TlsStream::send() {
  Session& s = *session_;
  if (s.out.empty()) co_return Result<void>{};
  s.sending.swap(s.out);
  const iovec part{s.sending.data(), s.sending.size()};
  auto sent = co_await below_->write({&part, 1});
  s.sending.clear();
  co_return sent;
}

Task<Result<void>> TlsStream::handshake() {
  Session& s = *session_;
  while (true) {
    ERR_clear_error();  // the queue is the thread's: another connection may have left something
    const int done = SSL_do_handshake(s.ssl);
    const int why = SSL_get_error(s.ssl, done);
    auto sent = co_await send();  // an alert, too, which tells the peer
    if (done != 1 && why != SSL_ERROR_WANT_READ)
      co_return fail(Errc::kPermission,
                     "the peer " + below_->peer() + " does not have the same cluster key");
    CO_TRY(sent);
    if (done == 1) co_return Result<void>{};
    auto more = co_await receive();
    CO_TRY(more);
    if (!*more) co_return fail(Errc::kUnavailable, below_->peer() + " has ended the TLS handshake");
  }
}

Task<Result<size_t>> TlsStream::read(std::span<const iovec> parts) {
  Session& s = *session_;
  while (true) {
    size_t got = 0;
    for (const iovec& part : parts) {
      size_t filled = 0;
      while (filled < part.iov_len) {
        size_t n = 0;
        ERR_clear_error();
        const int ok = SSL_read_ex(s.ssl, static_cast<uint8_t*>(part.iov_base) + filled,
                                   part.iov_len - filled, &n);
        if (ok == 1) {
          filled += n;
          continue;
        }
        const int why = SSL_get_error(s.ssl, ok);
        if (why == SSL_ERROR_ZERO_RETURN) co_return got + filled;
        if (why != SSL_ERROR_WANT_READ)
          co_return fail(Errc::kUnavailable, "the connection to " + below_->peer() +
                                                 " broke: bytes were changed in transit");
        break;
      }
      got += filled;
      if (filled < part.iov_len) break;
    }
    if (got != 0) co_return got;
    auto more = co_await receive();
    CO_TRY(more);
    if (!*more) co_return size_t{0};
  }
}

Result<void> TlsStream::encrypt(Bytes bytes) {
  Session& s = *session_;
  if (bytes.empty()) return {};
  s.sentWithKey += bytes.size();
  size_t n = 0;
  ERR_clear_error();
  if (s.sentWithKey >= bytesPerKey_) {
    s.sentWithKey = 0;
    SSL_key_update(s.ssl, SSL_KEY_UPDATE_NOT_REQUESTED);
  }
  if (SSL_write_ex(s.ssl, bytes.data(), bytes.size(), &n) == 1 && n == bytes.size()) return {};
  return fail(Errc::kUnavailable, "the connection to " + below_->peer() + " broke");
}

Task<Result<void>> TlsStream::write(std::span<const iovec> parts) {
  std::vector<uint8_t> small;
  for (const iovec& part : parts) {
    Bytes left{static_cast<const uint8_t*>(part.iov_base), part.iov_len};
    if (left.size() < kSmallPart) {
      small.insert(small.end(), left.begin(), left.end());
      continue;
    }
    CO_TRY(encrypt(small));
    small.clear();
    while (!left.empty()) {
      const Bytes piece = left.first(std::min(left.size(), kPieceBytes));
      left = left.subspan(piece.size());
      CO_TRY(encrypt(piece));
      if (session_->out.size() >= kPieceBytes) CO_TRY(co_await send());
    }
  }
  CO_TRY(encrypt(small));
  co_return co_await send();
}

}  // namespace cairn
