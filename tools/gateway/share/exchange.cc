#include "tools/gateway/share/exchange.h"

#include <algorithm>

namespace cairn::share {

Outcome<void> Exchange::goOn() const {
  if (http.stopped()) return refuse(503, "the gateway is stopping; repeat the request");
  return {};
}

Task<Outcome<uint64_t>> Exchange::receive(File file, size_t bufferBytes, client::Writing how) {
  const size_t pieceBytes =
      std::clamp<uint64_t>(http.contentLength().value_or(bufferBytes), 4 * kKiB, bufferBytes);
  uint64_t offset = 0;
  for (bool ended = false; !ended;) {
    const Buffer piece = env.buffers.get(pieceBytes);
    size_t filled = 0;
    while (filled < pieceBytes && !ended) {
      auto got = co_await http.read(piece.bytes().subspan(filled));
      CO_TRY(goOn());
      if (!got) co_return refuse(400, got.error().message);
      filled += *got;
      ended = *got == 0;
    }
    if (filled != 0)
      CO_TRY(co_await tree.fs.write(file->handle, offset, piece.slice(0, filled), how));
    offset += filled;
  }
  co_return offset;
}

Task<Outcome<void>> Exchange::sendPart(Reply& reply, size_t largeBytes) {
  if (reply.body.size() >= largeBytes) {
    if (!http.replying()) http.beginReply(reply.status, reply.fields, std::nullopt);
    if (!co_await http.send({{reply.body.data(), reply.body.size()}}))
      co_return refuse(400, "the client has left");
    reply.body.clear();
  }
  co_return goOn();
}

Task<Outcome<Reply>> Exchange::sendRange(Reply head, File file, gateway::ByteRange range,
                                         bool exact) {
  const uint64_t length = range.length;
  if (http.head().method == "HEAD") range.length = 0;
  // The first piece is read before the reply begins, so that its failure gets a status.
  do {
    Result<std::vector<Buffer>> pieces;
    if (range.length != 0 && exact)
      pieces = co_await gateway::readPiece(tree.fs, file, file->attr, range);
    else if (range.length != 0)
      pieces = co_await gateway::readPiece(tree.fs, file, range);
    CO_TRY(pieces);
    if (!http.replying()) http.beginReply(head.status, head.fields, length);
    std::vector<iovec> data;
    for (const Buffer& piece : *pieces) data.push_back(piece.iov());
    if (!co_await http.send(std::move(data))) break;  // a client may leave at any time
  } while (range.length != 0 && goOn());
  co_return Reply{};
}

void setCommonFields(Env& env, gateway::HttpConnection& http) {
  // Without the sandbox, one user's page could send requests with the password of its reader.
  http.setExtraFields({{"Date", gateway::httpDate(env.reactor.wallNow())},
                       {"Server", "Cairn"},
                       {"Cache-Control", "private, no-cache"},
                       {"Content-Security-Policy", "sandbox allow-downloads"},
                       {"X-Content-Type-Options", "nosniff"}});
}

Task<void> finishReply(gateway::HttpConnection& http, Reply reply) {
  if (!http.replying()) {
    co_await http.reply(reply.status, std::move(reply.fields), std::move(reply.body));
  } else if (!reply.body.empty()) {
    if (co_await http.send({{reply.body.data(), reply.body.size()}})) co_await http.endReply();
  }
}

}  // namespace cairn::share
