#include "common/net/tls_stream.h"

#include <algorithm>
#include <cstring>

namespace cairn {

namespace {

// How much is received at once, and encrypted before it is sent and other work runs.
// The peer decrypts one piece while the next is encrypted, and a piece stays in the CPU's cache.
constexpr size_t kPieceBytes = 128 * kKiB;
// The message KeyUpdate (RFC 8446, 4.6.3). Its last byte says whether the peer must update too.
constexpr uint8_t kKeyUpdate[] = {24, 0, 0, 1, 0}, kKeyUpdateForBoth[] = {24, 0, 0, 1, 1};
constexpr uint8_t kCloseNotify = 0;  // the second byte of an alert

}  // namespace

TlsStream::TlsStream(std::unique_ptr<Stream> below, Role role, std::vector<TlsSecret> secrets,
                     Bytes received, uint64_t bytesPerKey)
    : below_(std::move(below)),
      role_(role),
      secrets_(std::move(secrets)),
      in_(received.begin(), received.end()),
      received_(in_),
      bytesPerKey_(bytesPerKey) {}

std::unexpected<Error> TlsStream::broken(std::string_view why) const {
  return fail(Errc::kUnavailable,
              "the connection to " + below_->peer() + " broke: " + std::string(why));
}

// False at the end of the stream. Requires: less than a record is left, and nothing decrypted.
Task<Result<bool>> TlsStream::receive() {
  const size_t kept = received_.size();
  if (kept != 0) std::memmove(in_.data(), received_.data(), kept);
  in_.resize(kPieceBytes);
  received_ = {in_.data(), kept};
  const iovec room{in_.data() + kept, in_.size() - kept};
  auto n = co_await below_->read({&room, 1});
  CO_TRY(n);
  received_ = {in_.data(), kept + *n};
  co_return *n != 0;
}

Task<Result<void>> TlsStream::send() {
  if (unsent_ == 0) co_return Result<void>{};
  const iovec part{out_.data(), std::exchange(unsent_, 0)};
  co_return co_await below_->write({&part, 1});
}

Task<Result<void>> TlsStream::handshake(TlsSecretFinder find) {
  TlsHandshake handshake(role_, std::move(secrets_), std::move(find));
  while (true) {
    Bytes rest = received_;
    out_.clear();
    const auto state = handshake.advance(rest, out_);
    received_ = received_.last(rest.size());
    unsent_ = out_.size();
    auto sent = co_await send();
    if (state == TlsHandshake::State::kFailed)
      co_return fail(Errc::kPermission,
                     "the peer " + below_->peer() + " does not have the same cluster key");
    CO_TRY(sent);
    if (state == TlsHandshake::State::kDone) break;
    auto more = co_await receive();
    CO_TRY(more);
    if (!*more) co_return fail(Errc::kUnavailable, below_->peer() + " has ended the TLS handshake");
  }
  sealer_.emplace(handshake.secretOf(role_));
  opener_.emplace(handshake.secretOf(role_ == Role::kClient ? Role::kServer : Role::kClient));
  co_return Result<void>{};
}

// ---- Reading ----

Task<Result<size_t>> TlsStream::read(std::span<const iovec> parts) {
  while (!failure_) {
    size_t got = 0;
    for (const iovec& part : parts) {
      auto n = decrypt({static_cast<uint8_t*>(part.iov_base), part.iov_len});
      if (!n) {
        failure_ = n.error();
        co_return fail(*failure_);
      }
      got += *n;
      if (*n < part.iov_len) break;
    }
    if (got != 0 || ended_) co_return got;
    auto more = co_await receive();
    CO_TRY(more);
    if (!*more) co_return size_t{0};
  }
  co_return fail(*failure_);
}

// Fills `into` from the whole records that have arrived, and returns the number of bytes.
Result<size_t> TlsStream::decrypt(MutBytes into) {
  constexpr size_t kHeader = TlsRecords::kHeaderBytes;
  constexpr std::string_view kChanged = "bytes were changed in transit";
  MutBytes room = into;
  while (!room.empty() && !ended_) {
    if (!decrypted_.empty()) {
      const size_t n = std::min(room.size(), decrypted_.size());
      std::memcpy(room.data(), decrypted_.data(), n);
      decrypted_ = decrypted_.subspan(n);
      room = room.subspan(n);
      continue;
    }
    if (received_.size() < kHeader) break;
    const auto size = TlsRecords::sizeOf(received_.first<kHeader>());
    if (!size) return broken(kChanged);
    if (received_.size() < *size) break;
    const MutBytes record = received_.first(*size);
    received_ = received_.subspan(*size);
    const bool fits = room.size() >= *size - kHeader - TlsRecords::kTagBytes;
    uint8_t* to = fits ? room.data() : record.data() + kHeader;
    const auto opened = opener_->open(record, to);
    if (!opened) return broken(kChanged);
    if (opened->type != TlsContent::kData)
      TRY(obey(opened->type, {to, opened->bytes}));
    else if (fits)
      room = room.subspan(opened->bytes);
    else
      decrypted_ = {to, opened->bytes};
  }
  return into.size() - room.size();
}

// Cairn's servers send no session tickets, so these are all the messages after a handshake.
Result<void> TlsStream::obey(TlsContent type, Bytes content) {
  if (type == TlsContent::kAlert && content.size() == 2) {
    if (content[1] != kCloseNotify) return broken("TLS alert " + std::to_string(content[1]));
    ended_ = true;
    return {};
  }
  const bool both = std::ranges::equal(content, kKeyUpdateForBoth);
  if (type != TlsContent::kHandshake || !(both || std::ranges::equal(content, kKeyUpdate)))
    return broken("an unexpected TLS message");
  opener_->nextKey();
  if (both) sentWithKey_ = bytesPerKey_;  // the next write changes the key
  return {};
}

// ---- Writing ----

void TlsStream::encrypt(TlsContent type, std::span<const Bytes> content) {
  size_t end = unsent_ + TlsRecords::kOverhead;
  for (Bytes part : content) end += part.size();
  if (out_.size() < end) out_.resize(end);
  const size_t size = sealer_->seal(type, content, out_.data() + unsent_);
  unsent_ += size;
  sentWithKey_ += size;
}

void TlsStream::changeKey() {
  const Bytes message = kKeyUpdate;
  encrypt(TlsContent::kHandshake, {&message, 1});
  sealer_->nextKey();
  sentWithKey_ = 0;
}

Task<Result<void>> TlsStream::write(std::span<const iovec> parts) {
  std::vector<Bytes> content;
  Bytes left;  // of the part that was begun
  while (true) {
    content.clear();
    for (size_t room = TlsRecords::kMaxContent; room != 0 && !(left.empty() && parts.empty());) {
      if (left.empty()) {
        left = {static_cast<const uint8_t*>(parts.front().iov_base), parts.front().iov_len};
        parts = parts.subspan(1);
        continue;
      }
      const size_t n = std::min(room, left.size());
      content.push_back(left.first(n));
      left = left.subspan(n);
      room -= n;
    }
    if (content.empty()) co_return co_await send();
    if (sentWithKey_ >= bytesPerKey_) changeKey();
    encrypt(TlsContent::kData, content);
    if (unsent_ >= kPieceBytes) CO_TRY(co_await send());
  }
}

}  // namespace cairn
