// The server's end of a TLS connection inside another Stream. OpenSSL reads from and writes to
// memory; this class moves those bytes to and from the peer. The rules of Stream (network.h) apply:
// one read and one write may be in flight at the same time.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/net/network.h"
#include "common/reactor/sync.h"

struct bio_st;
struct ssl_ctx_st;
struct ssl_st;

namespace cairn::tls {

// Takes the reason of OpenSSL's last failure from the thread's queue of errors.
std::string opensslReason();

class ServerStream final : public Stream {
 public:
  ServerStream(Reactor& reactor, std::shared_ptr<ssl_ctx_st> context,
               std::unique_ptr<Stream> below);

  // Without this call, the first read does the handshake. Errors: kUnavailable, with the reason.
  Task<Result<void>> handshake();
  // Tells the peer that no more data follows (close_notify). Requires: no write is in flight.
  Task<void> sayGoodbye();
  // The user of the pre-shared key, or the subject of the client's certificate; else empty.
  [[nodiscard]] std::string client() const;
  // Why TLS itself has failed, for example over a damaged record; else empty.
  [[nodiscard]] const std::string& failure() const { return failure_; }
  // The acceptor calls this during the handshake, with the user that the client names. If it
  // has no key for the user, it may give the reason.
  void setUser(std::string user, std::string refusal = {}) {
    user_ = std::move(user);
    refusal_ = std::move(refusal);
    ++usersNamed_;
  }
  [[nodiscard]] size_t usersNamed() const { return usersNamed_; }

  Task<Result<size_t>> read(std::span<const iovec> parts) override;
  Task<Result<void>> write(std::span<const iovec> parts) override;
  void shutdown() override { below_->shutdown(); }
  [[nodiscard]] bool peerGone() const override { return below_->peerGone(); }
  [[nodiscard]] std::string peer() const override { return below_->peer(); }
  [[nodiscard]] std::string local() const override { return below_->local(); }

 private:
  bio_st* makeBio();
  Task<Result<bool>> advance(int error);
  Task<Result<void>> flush();
  std::string failureReason() const;

  const std::shared_ptr<ssl_ctx_st> context_;
  const std::unique_ptr<Stream> below_;
  const std::unique_ptr<ssl_st, void (*)(ssl_st*)> ssl_;
  std::string user_, refusal_;
  size_t usersNamed_ = 0;
  std::string failure_;  // why OpenSSL has failed; once this is set, OpenSSL must not be called

  std::vector<uint8_t> in_;
  Bytes received_;  // the part of `in_` that OpenSSL has not taken yet

  std::vector<uint8_t> unsent_;  // OpenSSL appends to it, also during a read
  AsyncMutex sender_;            // protects the next two fields
  std::vector<uint8_t> sending_;
  Result<void> sent_;
};

}  // namespace cairn::tls
