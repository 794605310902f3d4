#include "tools/nbd/connection.h"

#include <algorithm>
#include <utility>

#include "common/logging/log.h"
#include "tools/nbd/deadline.h"
#include "tools/nbd/receipt.h"

namespace cairn::nbd {

namespace {
// The minimum charge per request, which also bounds the number of requests without data.
constexpr uint64_t kLeastCharge = 4 * kKiB;
constexpr uint64_t kRoom = kMaxPayload;

Status statusOf(Errc code) {
  switch (code) {
    case Errc::kNoSpace:
    case Errc::kQuota:
      return Status::kNoSpace;
    case Errc::kInvalid:
    case Errc::kTooBig:
      return Status::kInvalid;
    case Errc::kPermission:
    case Errc::kAccess:
    case Errc::kReadOnly:
      return Status::kPermission;
    case Errc::kNotSupported:
      return Status::kNotSupported;
    default:
      return Status::kIo;
  }
}

std::string structuredHead(Chunk type, uint64_t cookie, size_t length) {
  std::string out;
  append(out, kStructuredReplyMagic);
  append(out, kDone);
  append(out, type);
  append(out, cookie);
  append(out, static_cast<uint32_t>(length));
  return out;
}
}  // namespace

struct Connection::Request {
  uint16_t flags = 0;
  Command command{};
  uint64_t cookie = 0, offset = 0;
  uint32_t length = 0;
  uint64_t charge = 0;
  uint64_t arrivals = 0;  // the server's count when the request was read
  Buffer data;

  [[nodiscard]] bool changes() const {
    return command == Command::kWrite || command == Command::kTrim ||
           command == Command::kWriteZeroes;
  }
  [[nodiscard]] uint64_t end() const { return offset + length; }
};

Connection::Connection(Env& env, Volume& volume, Stream& stream, const Secured* secured,
                       Export what, const uint64_t& arrivals,
                       std::function<Task<void>(const Connection&)> beforeServing)
    : env_(env),
      volume_(volume),
      stream_(stream),
      secured_(secured),
      export_(std::move(what)),
      beforeServing_(std::move(beforeServing)),
      in_(stream, env.buffers),
      out_(env.reactor, stream, kRoom),
      remote_(secured != nullptr && isTcp(secured->socket)),
      arrivals_(arrivals),
      asking_(env.reactor),
      scope_(env.reactor) {
  ops_.fill(&env.metrics.op("unknown"));
  for (const auto& [command, name] : {std::pair{Command::kRead, "read"},
                                      {Command::kWrite, "write"},
                                      {Command::kFlush, "flush"},
                                      {Command::kTrim, "trim"},
                                      {Command::kWriteZeroes, "write_zeroes"},
                                      {Command::kBlockStatus, "block_status"}})
    ops_[std::to_underlying(command)] = &env.metrics.op(name);
}

Connection::~Connection() = default;

void Connection::shutdown() {
  over_ = true;
  stream_.shutdown();
}

void Connection::finish() {
  over_ = true;
  if (begun_ == 0) stream_.shutdown();  // else the last request does it
}

Task<void> Connection::run() {
  auto size = co_await volume_.size();
  export_.size = size.value_or(0);
  Handshake handshake =
      secured_ ? Handshake::insideTls(export_, secured_->noZeroes) : Handshake(export_);
  Result<bool> agreed = false;
  if (size) agreed = co_await negotiate(handshake);
  if (agreed && *agreed) {
    structured_ = handshake.structured();
    allocation_ = handshake.allocation();
    auto reader = co_await volume_.openReader();
    if (reader) {
      reader_ = std::move(*reader);
      auto ended = co_await transmit();
      if (!ended && ended.error().code == Errc::kBadMessage)
        env_.log.warning("a client was disconnected", {{"reason", ended.error().message}});
      co_await scope_.join();
      co_await volume_.closeReader(std::exchange(reader_, nullptr));
    } else if (!volume_.lost()) {
      env_.log.error("a client was disconnected", {{"reason", reader.error().text()}});
    }
  }
  if (secured_ && !over_) {
    const Deadline deadline(env_.reactor, stream_);
    co_await secured_->stream->sayGoodbye();
  }
  shutdown();
}

Task<Result<void>> Connection::sendText(const std::string& text) {
  if (text.empty()) co_return Result<void>{};
  const iovec part{const_cast<char*>(text.data()), text.size()};
  co_return co_await stream_.write({&part, 1});
}

// Returns true if the transmission phase begins.
Task<Result<bool>> Connection::negotiate(Handshake& handshake) {
  std::optional<Deadline> deadline;
  if (secured_)
    deadline.emplace(env_.reactor, stream_);
  else
    CO_TRY(co_await sendText(Handshake::greeting()));
  while (handshake.state() == Handshake::State::kNegotiating) {
    Buffer bytes = env_.buffers.get(handshake.wants());
    CO_TRY(co_await in_.fill(bytes.bytes()));
    const std::string answer = handshake.take(bytes.bytes());
    if (handshake.state() == Handshake::State::kServing) {
      deadline.reset();
      co_await beforeServing_(*this);
      openAt_ = arrivals_;
    }
    if (over_) co_return false;
    CO_TRY(co_await sendText(answer));
  }
  co_return handshake.state() == Handshake::State::kServing;
}

Task<Result<void>> Connection::transmit() {
  while (true) {
    std::array<uint8_t, kRequestBytes> raw;
    CO_TRY(co_await in_.fill(raw));
    Reader in(raw);
    if (in.take<uint32_t>() != kRequestMagic)
      co_return fail(Errc::kBadMessage, "the request has a wrong magic number");
    Request r;
    r.flags = in.take<uint16_t>();
    r.command = static_cast<Command>(in.take<uint16_t>());
    r.cookie = in.take<uint64_t>();
    r.offset = in.take<uint64_t>();
    r.length = in.take<uint32_t>();
    if (r.command == Command::kDisconnect) co_return Result<void>{};
    const bool hasData = r.command == Command::kWrite;
    if (hasData && r.length > kMaxPayload)
      co_return fail(Errc::kBadMessage, "a write of more than 32 MiB");
    const bool moves = hasData || r.command == Command::kRead;
    r.charge = std::clamp<uint64_t>(moves ? r.length : 0, kLeastCharge, kRoom);
    co_await out_.room().acquire(r.charge);
    if (hasData) {
      r.data = env_.buffers.get(r.length);
      CO_TRY(co_await in_.fill(r.data.bytes()));
    }
    if (over_) co_return Result<void>{};
    // Tasks start in spawn order across all connections, so requests take the volume's order() lock
    // in the order in which they were read.
    ++begun_;
    r.arrivals = arrivals_;
    scope_.spawn(handle(std::move(r)));
  }
}

Result<void> Connection::check(const Request& r) const {
  if (r.changes() && export_.readOnly) return fail(Errc::kPermission, "the export is read-only");
  if (r.command == Command::kFlush) return {};
  if (r.length == 0 && r.command == Command::kBlockStatus)
    return fail(Errc::kInvalid, "no bytes were asked for");
  if (r.offset > export_.size || r.length > export_.size - r.offset)
    return fail(r.command == Command::kWrite || r.command == Command::kWriteZeroes ? Errc::kNoSpace
                                                                                   : Errc::kInvalid,
                "beyond the end of the volume");
  if (r.command == Command::kRead && r.length > kMaxPayload)
    return fail(Errc::kInvalid, "a read of more than 32 MiB");
  return {};
}

Task<void> Connection::handle(Request r) {
  co_await answer(std::move(r));
  if (--begun_ == 0 && over_) stream_.shutdown();
}

// True if the client had this connection open after that many arrivals. None of those clients is
// then its successor. See "Order over TCP" in README.md.
Task<bool> Connection::stillOpen(uint64_t arrivals) {
  const auto alone = co_await asking_.lock();
  if (openAt_ >= arrivals) co_return true;
  if (over_) co_return false;
  const uint64_t now = arrivals_;
  scope_.spawn(sendFirstByte());  // runs after awaitReceipt() has started
  const auto receipt = co_await awaitReceipt(env_.reactor, secured_->socket);
  if (receipt) {
    openAt_ = now;
  } else if (!over_) {
    env_.log.warning("the late writes of an older connection were dropped",
                     {{"peer", stream_.peer()}, {"reason", receipt.error().message}});
    shutdown();
  }
  co_return receipt.has_value();
}

// NBD has no ping. But a reply is due, and all replies of this connection begin with the same byte.
// If that byte is out already, the rest of its reply will bring the receipt.
Task<void> Connection::sendFirstByte() {
  if (std::exchange(firstByteSent_, true)) co_return;
  Reply start;
  append(start.head, structured_ ? kStructuredReplyMagic : kSimpleReplyMagic);
  start.head.resize(1);
  co_await send(std::move(start));
}

Task<void> Connection::answer(Request r) {
  Reply reply;
  reply.charge = r.charge;
  std::optional<OpTimer> timer(
      std::in_place, *ops_[std::min<size_t>(std::to_underlying(r.command), ops_.size() - 1)],
      env_.reactor.clock());
  Result<void> done = check(r);
  if (done) {
    RangeLock::Guard order;
    if (r.changes() && r.length != 0)
      order = co_await volume_.order().lock(r.offset, r.end(), true);
    if (remote_ && r.changes() && r.arrivals > openAt_ && !co_await stillOpen(r.arrivals)) {
      out_.room().release(r.charge);
      co_return;
    }
    done = co_await perform(r, reply);
  }
  timer->done(done);
  timer.reset();  // send() may go on to send the replies of other requests
  // After a lost session the outcome is unknown. Send no reply, so that the client resends it.
  if (volume_.lost()) {
    shutdown();
    out_.room().release(r.charge);
    co_return;
  }
  if (!done) {
    reply.data.clear();
    const Status status = statusOf(done.error().code);
    if (status == Status::kIo)
      env_.log.error("a request failed",
                     {{"offset", r.offset}, {"bytes", r.length}, {"reason", done.error().text()}});
    if (structured_) {
      const std::string why = done.error().message.substr(0, 1000);
      reply.head = structuredHead(Chunk::kError, r.cookie, 6 + why.size());
      append(reply.head, status);
      append(reply.head, static_cast<uint16_t>(why.size()));
      reply.head += why;
    } else {
      append(reply.head, kSimpleReplyMagic);
      append(reply.head, status);
      append(reply.head, r.cookie);
    }
  } else if (reply.head.empty() && remote_ && structured_) {  // see sendFirstByte()
    reply.head = structuredHead(Chunk::kNone, r.cookie, 0);
  } else if (reply.head.empty()) {
    append(reply.head, kSimpleReplyMagic);
    append(reply.head, Status::kOk);
    append(reply.head, r.cookie);
  }
  if (std::exchange(firstByteSent_, false)) reply.head.erase(0, 1);
  co_await send(std::move(reply));
}

Task<Result<void>> Connection::perform(Request& r, Reply& reply) {
  switch (r.command) {
    case Command::kRead: {
      if (r.length != 0) {
        auto data = co_await volume_.read(reader_, r.offset, r.length);
        CO_TRY(data);
        reply.data = std::move(*data);
      }
      if (structured_) {
        reply.head = structuredHead(r.length == 0 ? Chunk::kNone : Chunk::kOffsetData, r.cookie,
                                    r.length == 0 ? 0 : 8 + uint64_t{r.length});
        if (r.length != 0) append(reply.head, r.offset);
      }
      co_return Result<void>{};
    }
    case Command::kWrite:
      co_return co_await volume_.write(r.offset, std::move(r.data));
    case Command::kFlush:
      co_return co_await volume_.flush();
    case Command::kTrim:
      co_return co_await volume_.trim(r.offset, r.length);
    case Command::kWriteZeroes:
      if (r.length == 0) co_return Result<void>{};
      if ((r.flags & kFastZero) != 0 && (r.flags & kNoHole) != 0)
        co_return fail(Errc::kNotSupported, "fast zeroing is not supported together with NO_HOLE");
      co_return co_await volume_.zero(r.offset, r.length, (r.flags & kNoHole) != 0);
    case Command::kBlockStatus: {
      if (!allocation_) co_return fail(Errc::kInvalid, "no metadata context was agreed on");
      auto extents =
          co_await volume_.extents(reader_, r.offset, r.length, (r.flags & kReqOne) != 0);
      CO_TRY(extents);
      reply.head = structuredHead(Chunk::kBlockStatus, r.cookie, 4 + 8 * extents->size());
      append(reply.head, kAllocationId);
      for (const Extent& e : *extents) {
        append(reply.head, e.length);
        append(reply.head, e.hole ? kStateHole | kStateZero : uint32_t{0});
      }
      co_return Result<void>{};
    }
    case Command::kDisconnect:
      break;
  }
  co_return fail(Errc::kInvalid, "an unknown command");
}

Task<void> Connection::send(Reply reply) {
  const bool intact = co_await out_.send(std::move(reply));
  if (!intact) shutdown();
}

}  // namespace cairn::nbd
