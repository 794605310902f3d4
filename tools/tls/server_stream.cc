#include "tools/tls/server_stream.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <cstring>

#include "common/base/assert.h"

namespace cairn::tls {

namespace {
constexpr size_t kReceiveBytes = 64 * kKiB;
// How much is encrypted before it is sent. The peer decrypts one piece while the next is encrypted.
constexpr size_t kSendBytes = 128 * kKiB;
}  // namespace

std::string opensslReason() {
  const unsigned long error = ERR_get_error();
  ERR_clear_error();
  if (ERR_SYSTEM_ERROR(error)) return std::strerror(ERR_GET_REASON(error));
  const char* reason = ERR_reason_error_string(error);
  return reason ? reason : "unknown error";
}

ServerStream::ServerStream(Reactor& reactor, std::shared_ptr<SSL_CTX> context,
                           std::unique_ptr<Stream> below)
    : context_(std::move(context)),
      below_(std::move(below)),
      ssl_(SSL_new(context_.get()), SSL_free),
      in_(kReceiveBytes),
      sender_(reactor) {
  BIO* bio = makeBio();
  CAIRN_ASSERT(ssl_ && bio, "memory for a TLS connection");
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl_.get(), bio, bio);
  SSL_set_app_data(ssl_.get(), this);
  SSL_set_accept_state(ssl_.get());
}

// A BIO that reads from `received_` and appends to `unsent_`.
BIO* ServerStream::makeBio() {
  static BIO_METHOD* const method = [] {
    BIO_METHOD* m = BIO_meth_new(BIO_TYPE_SOURCE_SINK | BIO_TYPE_START, "cairn server stream");
    CAIRN_ASSERT(m != nullptr, "memory for a TLS connection");
    BIO_meth_set_read_ex(m, [](BIO* bio, char* into, size_t room, size_t* got) {
      Bytes& received = static_cast<ServerStream*>(BIO_get_data(bio))->received_;
      BIO_clear_retry_flags(bio);
      *got = std::min(room, received.size());
      if (*got == 0) {
        BIO_set_retry_read(bio);
        return 0;
      }
      std::memcpy(into, received.data(), *got);
      received = received.subspan(*got);
      return 1;
    });
    BIO_meth_set_write_ex(m, [](BIO* bio, const char* bytes, size_t size, size_t* taken) {
      auto& unsent = static_cast<ServerStream*>(BIO_get_data(bio))->unsent_;
      const auto* first = reinterpret_cast<const uint8_t*>(bytes);
      unsent.insert(unsent.end(), first, first + size);
      *taken = size;
      return 1;
    });
    BIO_meth_set_ctrl(
        m, [](BIO*, int command, long, void*) -> long { return command == BIO_CTRL_FLUSH; });
    return m;
  }();
  return BIO_new(method);
}

std::string ServerStream::client() const {
  const X509* certificate = SSL_get0_peer_certificate(ssl_.get());
  if (certificate == nullptr) return user_;
  char subject[256] = "";
  X509_NAME_oneline(X509_get_subject_name(certificate), subject, sizeof subject);
  return subject;
}

std::string ServerStream::failureReason() const {
  std::string reason = "TLS: " + opensslReason();
  if (!refusal_.empty()) return "TLS: " + refusal_;
  if (const long verdict = SSL_get_verify_result(ssl_.get()); verdict != X509_V_OK)
    reason += std::string(": ") + X509_verify_cert_error_string(verdict);
  return reason;
}

// Acts on the `error` of a call that gave no data. Returns false at the end of the stream.
Task<Result<bool>> ServerStream::advance(int error) {
  if (error == SSL_ERROR_ZERO_RETURN) co_return false;
  if (error != SSL_ERROR_WANT_READ && failure_.empty()) failure_ = failureReason();
  Result<void> sent;
  if (!unsent_.empty()) sent = co_await flush();  // a step of the handshake, or an alert
  if (!failure_.empty()) co_return fail(Errc::kUnavailable, failure_);
  CO_TRY(sent);
  const iovec room{in_.data(), in_.size()};
  auto got = co_await below_->read({&room, 1});
  CO_TRY(got);
  received_ = {in_.data(), *got};
  co_return *got != 0;
}

Task<Result<void>> ServerStream::handshake() {
  while (true) {
    ERR_clear_error();  // the queue is the thread's: another connection may have left something
    const int done = SSL_do_handshake(ssl_.get());
    if (done == 1) co_return co_await flush();
    auto more = co_await advance(SSL_get_error(ssl_.get(), done));
    CO_TRY(more);
    if (!*more) co_return fail(Errc::kUnavailable, "TLS: the client has ended the handshake");
  }
}

Task<Result<size_t>> ServerStream::read(std::span<const iovec> parts) {
  while (failure_.empty()) {
    size_t got = 0;
    ERR_clear_error();
    const int ok = SSL_read_ex(ssl_.get(), parts[0].iov_base, parts[0].iov_len, &got);
    if (ok == 1) co_return got;
    auto more = co_await advance(SSL_get_error(ssl_.get(), ok));
    CO_TRY(more);
    if (!*more) co_return size_t{0};
  }
  co_return fail(Errc::kUnavailable, failure_);
}

Task<Result<void>> ServerStream::write(std::span<const iovec> parts) {
  for (const iovec& part : parts) {
    for (size_t at = 0, taken = 0; at < part.iov_len; at += taken) {
      ERR_clear_error();
      if (failure_.empty() && SSL_write_ex(ssl_.get(), static_cast<const char*>(part.iov_base) + at,
                                           std::min(kSendBytes, part.iov_len - at), &taken) != 1)
        failure_ = failureReason();
      if (!failure_.empty()) co_return fail(Errc::kUnavailable, failure_);
      if (unsent_.size() >= kSendBytes) CO_TRY(co_await flush());
    }
  }
  co_return co_await flush();
}

Task<void> ServerStream::sayGoodbye() {
  if (!failure_.empty()) co_return;
  SSL_shutdown(ssl_.get());
  (void)co_await flush();
}

Task<Result<void>> ServerStream::flush() {
  const auto alone = co_await sender_.lock();
  sending_.clear();
  sending_.swap(unsent_);
  const iovec part{sending_.data(), sending_.size()};
  if (sent_ && !sending_.empty()) sent_ = co_await below_->write({&part, 1});
  co_return sent_;
}

}  // namespace cairn::tls
