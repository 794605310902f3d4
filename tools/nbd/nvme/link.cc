#include "tools/nbd/nvme/link.h"

#include <algorithm>
#include <array>
#include <utility>

#include "common/crc/crc32c.h"

namespace cairn::nbd::nvme {

namespace {

enum PduType : uint8_t {
  kInitialize = 0,
  kInitialized = 1,
  kTerminate = 2,
  kCommandPdu = 4,
  kResponsePdu = 5,
  kHostData = 6,
  kControllerData = 7,
  kReadyToTransfer = 9,
};
enum PduFlag : uint8_t { kHeaderDigest = 1, kDataDigest = 2, kLastData = 4 };

constexpr size_t kDigestBytes = 4;
constexpr uint64_t kLinkRoomBytes = 16 * kMiB;
constexpr uint16_t kDoNotRetry = 0x4000;

// The fields of the first PDU in each direction.
struct Greeting {
  uint16_t version = 0;
  uint8_t alignment = 0;  // in units of 4 bytes, minus 1
  uint8_t digests = 0;
  uint32_t limit = 0;  // from the controller: the most data in one PDU
  uint8_t reserved[112] = {};
};

// The fields of the PDUs that ask for data, or carry it.
struct Piece {
  uint16_t command = 0, tag = 0;
  uint32_t offset = 0, length = 0, reserved = 0;
};

struct Response {
  uint64_t result = 0;
  uint16_t head = 0, queue = 0, command = 0, status = 0;
};
static_assert(sizeof(Greeting) == 120 && sizeof(Piece) == 16 && sizeof(Response) == 16);

std::unexpected<Error> violation(std::string what) {
  return fail(Errc::kBadMessage, std::move(what));
}

}  // namespace

// The start of every PDU.
struct Link::Header {
  uint8_t type = 0, flags = 0, headerBytes = 0, dataOffset = 0;
  uint32_t totalBytes = 0;

  [[nodiscard]] size_t end() const {
    return headerBytes + ((flags & kHeaderDigest) != 0 ? kDigestBytes : 0);
  }
  // Requires: the PDU has data. A PDU that is too short gives a huge number.
  [[nodiscard]] size_t dataBytes() const {
    return size_t{totalBytes} - dataOffset - ((flags & kDataDigest) != 0 ? kDigestBytes : 0);
  }
};

struct Link::Transfer {
  Transfer(Reactor& reactor, uint16_t id, Buffer into)
      : command(id), data(std::move(into)), over(reactor) {}
  const uint16_t command;
  Buffer data;
  size_t received = 0;
  bool damaged = false;
  Event over;
};

Link::Link(Env& env, Stream& stream)
    : env_(env),
      stream_(stream),
      in_(stream, env.buffers),
      out_(env.reactor, stream, kLinkRoomBytes),
      closed_(env.reactor) {}

void Link::setQueue(uint16_t id, uint16_t entries) {
  queue_ = id;
  entries_ = entries;
}

void Link::close() {
  closed_.set();
  stream_.shutdown();
  for (const auto& [tag, transfer] : transfers_) transfer->over.set();
}

Task<Result<void>> Link::greet() {
  std::array<uint8_t, sizeof(Header) + sizeof(Greeting)> raw;
  CO_TRY(co_await in_.fill(std::span(raw).first(sizeof(Header))));
  const auto header = load<Header>(raw);
  if (header.type != kInitialize || header.headerBytes != raw.size() ||
      header.totalBytes != raw.size())
    co_return violation("the client does not speak NVMe/TCP, or it uses TLS without nbd.tls_psk");
  CO_TRY(co_await in_.fill(std::span(raw).subspan(sizeof(Header))));
  const auto asked = load<Greeting>(raw, sizeof(Header));
  if (asked.version != 0 || asked.alignment > 31)
    co_return violation("the client asks for an unknown version or alignment of NVMe/TCP");
  const Greeting granted{.digests = static_cast<uint8_t>(asked.digests & 3),
                         .limit = kMaxTransferBytes};
  Outbox::Message message;
  message.head = pdu({.type = kInitialized}, bytesOf(granted), 0);
  headerDigests_ = (granted.digests & kHeaderDigest) != 0;
  dataDigests_ = (granted.digests & kDataDigest) != 0;
  alignmentBytes_ = 4 * (asked.alignment + 1U);
  co_await send(std::move(message));
  co_return {};
}

Task<Result<Capsule>> Link::next() {
  while (true) {
    std::array<uint8_t, sizeof(Header) + sizeof(Command) + kDigestBytes> raw;
    CO_TRY(co_await in_.fill(std::span(raw).first(sizeof(Header))));
    const auto header = load<Header>(raw);
    if (header.type == kTerminate) co_return violation("the host has reported a protocol error");
    const bool isCommand = header.type == kCommandPdu;
    const size_t fieldBytes = isCommand ? sizeof(Command) : sizeof(Piece);
    if ((!isCommand && header.type != kHostData) ||
        header.headerBytes != sizeof(Header) + fieldBytes ||
        ((header.flags & kHeaderDigest) != 0) != headerDigests_)
      co_return violation("a PDU has an invalid header");
    CO_TRY(co_await in_.fill(std::span(raw).first(header.end()).subspan(sizeof(Header))));
    if (headerDigests_ &&
        load<uint32_t>(raw, header.headerBytes) != crc32c(Bytes(raw).first(header.headerBytes)))
      co_return violation("a PDU's header does not match its digest");
    const Bytes fields = Bytes(raw).subspan(sizeof(Header), fieldBytes);
    if (!isCommand) {
      CO_TRY(co_await receivePiece(header, fields));
      continue;
    }
    Capsule capsule;
    capsule.command = load<Command>(fields);
    if (header.totalBytes != header.end()) {
      if (header.dataBytes() > kMaxInCapsuleBytes)
        co_return violation("a command comes with too much data");
      capsule.data = env_.buffers.get(header.dataBytes());
      const auto intact = co_await receiveData(header, capsule.data.bytes());
      CO_TRY(intact);
      capsule.damaged = !*intact;
    }
    // The reader may have had the command in its buffer.
    if (closed()) co_return fail(Errc::kCanceled, "the connection was closed at this end");
    ++commands_;
    co_return capsule;
  }
}

// Reads the rest of a PDU. Returns false if the data does not match its digest.
Task<Result<bool>> Link::receiveData(const Header& header, MutBytes into) {
  if (header.dataOffset < header.end() || header.dataBytes() != into.size() ||
      ((header.flags & kDataDigest) != 0) != dataDigests_)
    co_return violation("a PDU's lengths or flags do not fit its data");
  std::array<uint8_t, UINT8_MAX> small;
  if (header.dataOffset > header.end())
    CO_TRY(co_await in_.fill(std::span(small).first(header.dataOffset - header.end())));
  CO_TRY(co_await in_.fill(into));
  if (!dataDigests_) co_return true;
  CO_TRY(co_await in_.fill(std::span(small).first(kDigestBytes)));
  co_return load<uint32_t>(small) == crc32c(into);
}

Task<Result<void>> Link::receivePiece(const Header& header, Bytes fields) {
  const auto piece = load<Piece>(fields);
  const auto found = transfers_.find(piece.tag);
  // Keeps the buffer alive if close() ends fetch() during the read.
  const std::shared_ptr<Transfer> transfer = found == transfers_.end() ? nullptr : found->second;
  if (!transfer || piece.command != transfer->command || piece.offset != transfer->received ||
      piece.length == 0 || piece.length > transfer->data.size() - transfer->received)
    co_return violation("the host has sent data that was not asked for");
  const auto intact =
      co_await receiveData(header, transfer->data.bytes().subspan(piece.offset, piece.length));
  CO_TRY(intact);
  transfer->damaged |= !*intact;
  transfer->received += piece.length;
  if (transfer->received == transfer->data.size()) transfer->over.set();
  co_return {};
}

Task<void> Link::fetch(Capsule& capsule, TaskScope& scope) {
  if (closed()) co_return;
  const Command& command = capsule.command;
  const auto transfer =
      std::make_shared<Transfer>(env_.reactor, command.id, env_.buffers.get(command.dataBytes));
  while (transfers_.contains(nextTag_)) ++nextTag_;
  const uint16_t tag = nextTag_++;
  transfers_.emplace(tag, transfer);
  Outbox::Message request;
  request.head =
      pdu({.type = kReadyToTransfer}, bytesOf(Piece{command.id, tag, 0, command.dataBytes}), 0);
  // Not awaited: a send goes on for as long as other commands have replies.
  scope.spawn(send(std::move(request)));
  co_await transfer->over.wait();
  transfers_.erase(tag);
  capsule.data = transfer->data;
  capsule.damaged = transfer->damaged;
}

Task<uint64_t> Link::charge(const Command& command) {
  const uint64_t bytes = std::clamp<uint64_t>(command.dataBytes, 4 * kKiB, kMaxTransferBytes);
  co_await out_.room().acquire(bytes);
  co_return bytes;
}

// The bytes of a PDU up to its data.
std::string Link::pdu(Header header, const std::string& fields, size_t dataBytes) const {
  header.headerBytes = static_cast<uint8_t>(sizeof header + fields.size());
  if (headerDigests_) header.flags |= kHeaderDigest;
  header.totalBytes = static_cast<uint32_t>(header.end());
  if (dataBytes != 0) {
    if (dataDigests_) header.flags |= kDataDigest;
    header.dataOffset = static_cast<uint8_t>((header.end() + alignmentBytes_ - 1) /
                                             alignmentBytes_ * alignmentBytes_);
    header.totalBytes =
        static_cast<uint32_t>(header.dataOffset + dataBytes + (dataDigests_ ? kDigestBytes : 0));
  }
  std::string out = bytesOf(header) + fields;
  if (headerDigests_) out += bytesOf(crc32c(asBytes(out)));
  if (dataBytes != 0) out.resize(header.dataOffset);
  return out;
}

Task<void> Link::reply(uint16_t commandId, Answer answer, uint64_t charge) {
  Outbox::Message message{.charge = charge, .data = std::move(answer.data)};
  if (!message.data.empty()) {
    uint32_t length = 0, digest = 0;
    for (const Buffer& part : message.data) {
      length += static_cast<uint32_t>(part.size());
      if (dataDigests_) digest = crc32cExtend(digest, part.bytes());
    }
    message.head = pdu({.type = kControllerData, .flags = kLastData},
                       bytesOf(Piece{.command = commandId, .length = length}), length);
    if (dataDigests_) message.tail = bytesOf(digest);
  }
  auto status = std::to_underlying(answer.status);
  if (answer.status != Status::kOk && answer.status != Status::kDamagedInTransit)
    status |= kDoNotRetry;
  const Response response{answer.result, static_cast<uint16_t>(commands_ % entries_), queue_,
                          commandId, static_cast<uint16_t>(status << 1)};
  (message.data.empty() ? message.head : message.tail) +=
      pdu({.type = kResponsePdu}, bytesOf(response), 0);
  return send(std::move(message));
}

Task<void> Link::send(Outbox::Message message) {
  const bool intact = co_await out_.send(std::move(message));
  if (!intact) close();
}

}  // namespace cairn::nbd::nvme
