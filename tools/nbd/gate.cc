#include "tools/nbd/gate.h"

#include "common/net/stream_socket.h"
#include "tools/nbd/deadline.h"
#include "tools/nbd/handshake.h"

namespace cairn::nbd {

namespace {

// Does not read ahead: whatever follows NBD_OPT_STARTTLS must pass through TLS.
Task<Result<void>> readExactly(Stream& stream, MutBytes into) {
  while (!into.empty()) {
    const iovec part{into.data(), into.size()};
    auto got = co_await stream.read({&part, 1});
    CO_TRY(got);
    if (*got == 0) co_return fail(Errc::kUnavailable, "the client has left without starting TLS");
    into = into.subspan(*got);
  }
  co_return Result<void>{};
}

}  // namespace

// Returns the client's flag NO_ZEROES.
Task<Result<bool>> Gate::awaitStartTls(Stream& stream) {
  Handshake handshake = Handshake::beforeTls();
  for (std::string answer = Handshake::greeting();;) {
    const iovec part{answer.data(), answer.size()};
    if (!answer.empty()) CO_TRY(co_await stream.write({&part, 1}));
    if (handshake.state() == Handshake::State::kStartingTls) co_return handshake.noZeroes();
    if (handshake.state() != Handshake::State::kNegotiating)
      co_return fail(Errc::kPermission, "the client has not asked for TLS");
    std::vector<uint8_t> bytes(handshake.wants());
    CO_TRY(co_await readExactly(stream, bytes));
    answer = handshake.take(bytes);
  }
}

Task<std::optional<Secured>> Gate::admit(std::unique_ptr<Stream> stream) {
  if (closed_) co_return std::nullopt;
  Secured secured;
  secured.socket = socketOf(*stream);
  Stream& plain = *stream;
  const Deadline deadline(env_.reactor, plain);
  Lobby::Guest guest(lobby_, plain.peer(), [&plain] { plain.shutdown(); });
  guest.enter(env_.reactor.now());
  if (lobby_.size() > kMaxStrangers) lobby_.evictOne(env_.reactor.now());

  const auto noZeroes = co_await awaitStartTls(plain);
  // Invalid files admit no client: the previous ones may have a key that was to be withdrawn.
  Result<void> proved = noZeroes ? acceptor_.refresh() : fail(noZeroes.error());
  if (proved) {
    secured.noZeroes = *noZeroes;
    secured.stream = acceptor_.accept(env_.reactor, std::move(stream));
    proved = co_await secured.stream->handshake();
  }
  if (closed_) co_return std::nullopt;
  if (proved) co_return std::move(secured);
  std::string reason = proved.error().message;
  if (proved.error().code == Errc::kCanceled)
    reason = deadline.passed() ? "the client has not started TLS in time"
                               : "too many connections wait to start TLS";
  refusals_.add(plain.peer(), secured.stream ? secured.stream->client() : "", reason);
  co_return std::nullopt;
}

void Gate::close() {
  closed_ = true;
  while (lobby_.evictOne(env_.reactor.now())) {
  }
}

}  // namespace cairn::nbd
