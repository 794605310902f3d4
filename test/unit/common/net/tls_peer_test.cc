// TlsStream against a peer whose records are OpenSSL's own.
#include <doctest/doctest.h>
#include <openssl/ssl.h>

#include <string>

#include "common/net/tls_stream.h"
#include "test/unit/common/reactor/make_reactor.h"

using namespace cairn;

namespace {

constexpr TlsSecret kSharedSecret{.name = {1, 2, 3}, .key = {4, 5, 6}};

// The stream to an OpenSSL client in memory. Its reads end when the client has nothing to send.
class OpenSslPeer final : public Stream {
 public:
  OpenSslPeer() : context_(SSL_CTX_new(TLS_client_method())) {
    SSL_CTX_set_psk_use_session_callback(context_, &offer);
    ssl = SSL_new(context_);
    SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_connect_state(ssl);
  }
  ~OpenSslPeer() override {
    SSL_free(ssl);
    SSL_CTX_free(context_);
  }

  Task<Result<size_t>> read(std::span<const iovec> parts) override {
    if (!greeted_) greeted_ = SSL_do_handshake(ssl) == 1;
    const size_t most = std::min(parts[0].iov_len, pieceBytes);
    const int n =
        std::max(0, BIO_read(SSL_get_wbio(ssl), parts[0].iov_base, static_cast<int>(most)));
    if (flipAt >= sent_ && flipAt - sent_ < static_cast<size_t>(n))
      static_cast<uint8_t*>(parts[0].iov_base)[flipAt - sent_] ^= 1;
    sent_ += static_cast<size_t>(n);
    co_return static_cast<size_t>(n);
  }
  Task<Result<void>> write(std::span<const iovec> parts) override {
    for (const iovec& p : parts)
      BIO_write(SSL_get_rbio(ssl), p.iov_base, static_cast<int>(p.iov_len));
    co_return Result<void>{};
  }
  void shutdown() override {}
  [[nodiscard]] std::string peer() const override { return "peer"; }
  [[nodiscard]] std::string local() const override { return "local"; }

  void say(const std::string& text) {
    REQUIRE(SSL_write(ssl, text.data(), static_cast<int>(text.size())) > 0);
  }
  std::string heard() {
    std::string all;
    char piece[4096];
    for (int n = 0; (n = SSL_read(ssl, piece, sizeof piece)) > 0;)
      all.append(piece, static_cast<size_t>(n));
    return all;
  }
  [[nodiscard]] size_t sent() const { return sent_; }

  SSL* ssl;
  size_t pieceBytes = SIZE_MAX, flipAt = SIZE_MAX;

 private:
  static int offer(SSL* client, const EVP_MD*, const unsigned char** name, size_t* nameBytes,
                   SSL_SESSION** session) {
    constexpr uint8_t kCipher[] = {0x13, 0x01};
    *name = kSharedSecret.name.data();
    *nameBytes = kSharedSecret.name.size();
    *session = SSL_SESSION_new();
    SSL_SESSION_set1_master_key(*session, kSharedSecret.key.data(), kSharedSecret.key.size());
    SSL_SESSION_set_cipher(*session, SSL_CIPHER_find(client, kCipher));
    return SSL_SESSION_set_protocol_version(*session, TLS1_3_VERSION);
  }

  SSL_CTX* context_;
  size_t sent_ = 0;
  bool greeted_ = false;
};

struct TlsWithPeer {
  std::unique_ptr<UringReactor> reactor = makeReactor();
  OpenSslPeer* peer = new OpenSslPeer;
  TlsStream stream{std::unique_ptr<Stream>(peer), TlsRole::kServer, {kSharedSecret}, {}, 50'000};
  std::string got;

  TlsWithPeer() { REQUIRE(reactor->run(stream.handshake())); }
  // Adds to `got` all that the peer has sent.
  Result<void> receive(size_t roomBytes) {
    std::string room(roomBytes, '\0');
    const iovec part{room.data(), room.size()};
    while (true) {
      auto n = reactor->run(stream.read({&part, 1}));
      TRY(n);
      if (*n == 0) return {};
      got.append(room, 0, *n);
    }
  }
  static std::string text(size_t bytes) {
    std::string out(bytes, '\0');  // with zeros, which padding is too
    for (size_t i = 0; i < bytes / 2; ++i) out[i] = static_cast<char>(i % 251);
    return out;
  }
};

}  // namespace

TEST_CASE_FIXTURE(TlsWithPeer, "OpenSSL and TlsStream read each other's records and key updates") {
  for (const size_t bytes : {1u, 16'383u, 16'384u, 16'385u, 300'000u}) {
    for (const size_t room : {7u, 16'384u, 16'385u, 100'000u}) {
      if (room == 7 && bytes > 20'000) continue;
      CAPTURE(bytes);
      CAPTURE(room);
      const bool odd = room % 2 != 0;
      std::string sent = text(bytes);
      peer->pieceBytes = odd ? 1003 : SIZE_MAX;
      SSL_set_block_padding(peer->ssl, odd ? 512 : 0);
      SSL_key_update(peer->ssl, odd ? SSL_KEY_UPDATE_REQUESTED : SSL_KEY_UPDATE_NOT_REQUESTED);
      peer->say(sent);
      REQUIRE(receive(room));
      CHECK((std::exchange(got, {}) == sent));
      const iovec parts[] = {{sent.data(), 1}, {nullptr, 0}, {sent.data() + 1, bytes - 1}};
      REQUIRE(reactor->run(stream.write(parts)));
      CHECK((peer->heard() == sent));
    }
  }
  SSL_shutdown(peer->ssl);
  CHECK(receive(100));
  CHECK(got.empty());
}

TEST_CASE("a changed byte ends a TLS stream, and nothing of its record is delivered") {
  constexpr size_t kBytes = 20;
  for (size_t at = 0; at < kBytes + TlsRecords::kOverhead; ++at) {
    CAPTURE(at);
    TlsWithPeer both;
    both.peer->flipAt = both.peer->sent() + at;
    both.peer->say(std::string(kBytes, 'x'));
    both.peer->say(std::string(1000, 'y'));
    CHECK_FALSE(both.receive(at % 2 == 0 ? 5 : 2000));
    CHECK_FALSE(both.receive(2000));
    CHECK(both.got.empty());
  }
}
