// One request of a user who has signed in, and the transfer of its bodies. One reactor thread. Each
// argument that is a reference must outlive the call.
#pragma once

#include "tools/gateway/http_connection.h"
#include "tools/gateway/share/tree.h"

namespace cairn::share {

// If the reply was begun with Exchange::sendPart(), `body` is its last part.
struct Reply {
  int status = 200;
  gateway::HttpFields fields = {};
  std::string body = {};
};

struct Exchange {
  Env& env;
  gateway::HttpConnection& http;
  Tree tree;

  // Fails if the gateway is stopping. A long operation calls it between its steps.
  [[nodiscard]] Outcome<void> goOn() const;
  // Writes the request's body to the file, and returns its length. Does not sync the file.
  Task<Outcome<uint64_t>> receive(File file, size_t bufferBytes, client::Writing how = {});
  // Sends and clears `reply.body` if it has at least `largeBytes`, so that a listing needs little
  // memory.
  Task<Outcome<void>> sendPart(Reply& reply, size_t largeBytes = 64 * kKiB);
  // Sends `head` with the range as its body, and returns an empty reply. If `exact` is true and the
  // file has changed since it was opened, the call fails before it sends the last piece.
  Task<Outcome<Reply>> sendRange(Reply head, File file, gateway::ByteRange range, bool exact);
};

// Sets the headers that every reply has.
void setCommonFields(Env& env, gateway::HttpConnection& http);
// Sends the reply, or the rest of it.
Task<void> finishReply(gateway::HttpConnection& http, Reply reply);

}  // namespace cairn::share
