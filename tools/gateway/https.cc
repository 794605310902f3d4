#include "tools/gateway/https.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstring>

#include "common/base/assert.h"

namespace cairn::gateway {

namespace {

std::string opensslReason() {
  const unsigned long error = ERR_get_error();
  ERR_clear_error();
  if (ERR_SYSTEM_ERROR(error)) return std::strerror(ERR_GET_REASON(error));
  const char* reason = ERR_reason_error_string(error);
  return reason ? reason : "unknown error";
}

std::string fileStamp(const std::string& path) {
  struct stat st{};
  if (::stat(path.c_str(), &st) != 0) return "absent";
  return std::to_string(st.st_ino) + ' ' + std::to_string(st.st_size) + ' ' +
         std::to_string(st.st_ctim.tv_sec) + ' ' + std::to_string(st.st_ctim.tv_nsec);
}

// OpenSSL reads from and writes to memory. This class moves those bytes to and from the peer.
class HttpsStream final : public Stream {
 public:
  HttpsStream(SSL_CTX* context, std::unique_ptr<Stream> below)
      : below_(std::move(below)), ssl_(SSL_new(context), SSL_free) {
    CAIRN_ASSERT(ssl_ && in_ && out_, "memory for a TLS connection");
    SSL_set_bio(ssl_.get(), in_, out_);
    SSL_set_accept_state(ssl_.get());
  }

  Task<Result<size_t>> read(std::span<const iovec> parts) override {
    while (true) {
      size_t got = 0;
      ERR_clear_error();
      const int ok = SSL_read_ex(ssl_.get(), parts[0].iov_base, parts[0].iov_len, &got);
      const int error = SSL_get_error(ssl_.get(), ok);
      if (ok == 1 || error == SSL_ERROR_ZERO_RETURN) co_return got;
      const std::string reason = error == SSL_ERROR_WANT_READ ? "" : opensslReason();
      CO_TRY(co_await flush());  // a step of the handshake, or an alert
      if (!reason.empty()) co_return fail(Errc::kUnavailable, "TLS: " + reason);
      const iovec part{received_.data(), received_.size()};
      auto received = co_await below_->read({&part, 1});
      if (!received || *received == 0) co_return received;
      BIO_write(in_, received_.data(), static_cast<int>(*received));
    }
  }

  Task<Result<void>> write(std::span<const iovec> parts) override {
    constexpr size_t kStep = 256 * kKiB;  // bounds the memory of `out_`
    for (const iovec& part : parts) {
      for (size_t at = 0, taken = 0; at < part.iov_len; at += taken) {
        ERR_clear_error();
        if (SSL_write_ex(ssl_.get(), static_cast<const char*>(part.iov_base) + at,
                         std::min(kStep, part.iov_len - at), &taken) != 1)
          co_return fail(Errc::kUnavailable, "TLS: " + opensslReason());
        if (BIO_ctrl_pending(out_) >= kStep) CO_TRY(co_await flush());
      }
    }
    co_return co_await flush();
  }

  void shutdown() override { below_->shutdown(); }
  [[nodiscard]] std::string peer() const override { return below_->peer(); }
  [[nodiscard]] std::string local() const override { return below_->local(); }

 private:
  Task<Result<void>> flush() {
    char* data = nullptr;
    const auto size = static_cast<size_t>(BIO_get_mem_data(out_, &data));
    if (size == 0) co_return Result<void>{};
    const iovec part{data, size};
    auto sent = co_await below_->write({&part, 1});
    (void)BIO_reset(out_);
    co_return sent;
  }

  const std::unique_ptr<Stream> below_;
  const std::unique_ptr<SSL, void (*)(SSL*)> ssl_;
  BIO *const in_ = BIO_new(BIO_s_mem()), *const out_ = BIO_new(BIO_s_mem());  // `ssl_` owns both
  std::vector<uint8_t> received_ = std::vector<uint8_t>(64 * kKiB);
};

}  // namespace

Result<Https> Https::load(const std::string& certificates, const std::string& privateKey) {
  Https https;
  https.certificates_ = certificates;
  https.privateKey_ = privateKey;
  TRY(https.refresh());
  return https;
}

Result<void> Https::refresh() {
  const std::string stamps = fileStamp(certificates_) + '\n' + fileStamp(privateKey_);
  if (stamps_ == stamps) return {};
  ERR_clear_error();
  std::shared_ptr<SSL_CTX> fresh(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
  SSL_CTX* context = fresh.get();
  CAIRN_ASSERT(context != nullptr, "memory for a TLS context");
  SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION);
  // Without this callback, OpenSSL would ask the terminal for the passphrase of a key.
  SSL_CTX_set_default_passwd_cb(context, [](char*, int, int, void*) { return 0; });
  if (SSL_CTX_use_certificate_chain_file(context, certificates_.c_str()) != 1)
    return fail(Errc::kInvalid, certificates_ + ": " + opensslReason() +
                                    "; give a PEM file with the certificate and its issuers");
  if (SSL_CTX_use_PrivateKey_file(context, privateKey_.c_str(), SSL_FILETYPE_PEM) != 1 ||
      SSL_CTX_check_private_key(context) != 1)
    return fail(Errc::kInvalid,
                privateKey_ + ": " + opensslReason() +
                    "; give a PEM file with the certificate's private key, without a passphrase");
  stamps_ = stamps;
  context_ = std::move(fresh);  // OpenSSL keeps the old context for the open connections
  return {};
}

std::unique_ptr<Stream> Https::accept(std::unique_ptr<Stream> below) const {
  return std::make_unique<HttpsStream>(context_.get(), std::move(below));
}

}  // namespace cairn::gateway
