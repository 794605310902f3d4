// The server's end of one HTTP/1.1 connection. Bodies are streamed in both directions, so they may
// have any size. A call fails if it waits a minute for the peer.
//
// One reactor thread, and one call at a time; only drain() and stop() may be called during another
// call. The stream, the lobby and the observer must outlive the connection.
#pragma once

#include <memory>
#include <optional>
#include <span>

#include "common/net/lobby.h"
#include "common/net/network.h"
#include "common/reactor/reactor.h"
#include "tools/gateway/http_input.h"
#include "tools/gateway/request_record.h"

namespace cairn::gateway {

const char* phraseOf(int status);  // "Not Found" for 404

// Slows down the bodies of one request and of its reply.
class BodyPacer {
 public:
  enum Direction : uint8_t { kReceive, kSend };
  virtual ~BodyPacer() = default;
  // The most bytes for the next call of pass(). 0: there is no limit now.
  virtual size_t stepBytes(Direction direction) = 0;
  // Waits until `bytes` may pass, or the connection is stopped or evicted.
  virtual Task<void> pass(Direction direction, size_t bytes) = 0;
};

class HttpConnection;

struct HttpObserver {
  std::string idHeader = {};  // if set, each reply has this header, with the id of its request
  // If set, it is called after each request, also after one whose head is invalid.
  std::function<void(const HttpConnection&)> ended = {};
};

class HttpConnection final : Timer {
 public:
  HttpConnection(Reactor& reactor, Stream& stream, Lobby& lobby, const HttpObserver& observer);

  // Allows one Authorization header of up to `bytes` that does not count towards kMaxHeadBytes.
  void allowLongAuthorization(size_t bytes) { mostAuthorizationBytes_ = bytes; }
  // Waits for the next request. Returns false if the connection must be closed instead, for
  // example because the previous reply is incomplete.
  Task<bool> nextRequest();
  // Call when the sender of the current request is authenticated. Until that request has ended, the
  // server does not close the connection to make room for another.
  void authenticated() { guest_.leave(); }
  // Makes the next reply the last one. If no request begins soon, the connection ends without one.
  void drain();
  [[nodiscard]] bool draining() const { return draining_; }
  // Makes the connection end soon. Further reads fail, and each send waits only 2 s for the peer.
  // A handler that sends a long body must test stopped().
  void stop();
  [[nodiscard]] bool stopped() const { return stopped_; }
  // True if the server has closed this connection to make room for a new one. The new connection
  // waits until this connection's handler returns.
  [[nodiscard]] bool evicted() const { return evicted_; }
  // True if the client has closed the connection, or only its sending side. Such a client may have
  // sent a newer change on another connection, which the current request must not undo.
  [[nodiscard]] bool clientGone() const { return stream_.peerGone(); }
  // Call this before closing the stream. Closing it with unread bytes would reset the connection,
  // and the peer would lose the last reply.
  Task<void> discardInput();

  [[nodiscard]] const std::string& peerHost() const { return peerHost_; }  // a numeric address
  [[nodiscard]] const HttpHead& head() const { return head_; }
  // Describes the current request. The handler adds the facts that only it knows.
  RequestRecord& record() { return record_; }
  [[nodiscard]] const RequestRecord& record() const { return record_; }
  [[nodiscard]] std::optional<uint64_t> contentLength() const;
  [[nodiscard]] bool chunked() const { return !head_.field("transfer-encoding").empty(); }
  // Makes read() fail with kTooBig as soon as the request announces more than `bytes`. Also ends
  // the connection if the body takes longer than `time`.
  void limitBody(uint64_t bytes, Duration time);
  // Until the current request ends, each call waits for the peer this long, instead of a minute.
  void allowPauses(Duration time) { patience_ = time; }
  void liftTimeLimit() { readDeadline_.reset(); }
  // The connection destroys the pacer when the current request ends.
  void pace(std::unique_ptr<BodyPacer> pacer) { pacer_ = std::move(pacer); }
  // Reads at least one byte of the request's body, or returns 0 at its end. Requires: `into` is not
  // empty. Errors: kInvalid for bad syntax, kUnavailable if the peer is gone.
  Task<Result<size_t>> read(MutBytes into);

  // Sets further headers for the reply to the current request.
  void setExtraFields(HttpFields fields) { extraFields_ = std::move(fields); }
  void addExtraField(HttpField field) { extraFields_.push_back(std::move(field)); }
  // Sends a whole reply. A reply to a HEAD request states the length of `body`, but omits `body`
  // itself.
  Task<void> reply(int status, HttpFields fields, std::string body = {});
  // Starts a reply, whose body follows in calls of send(). The first send() also sends the status
  // line and headers, so call send() even for an empty body. If `length` is not given, end the body
  // with endReply().
  void beginReply(int status, HttpFields fields, std::optional<uint64_t> length);
  Task<Result<void>> send(std::vector<iovec> parts);
  Task<void> endReply();
  [[nodiscard]] bool replying() const { return replying_; }

 private:
  void fire() override { stream_.shutdown(); }
  Task<Result<size_t>> receive(MutBytes into);
  Task<Result<void>> transmit(std::span<const iovec> parts);
  Task<Result<void>> transmit(std::string text);
  // `bodyBytes` of the bytes in `parts` belong to the reply's body.
  Task<Result<void>> transmitReply(std::span<iovec> parts, size_t bodyBytes);
  void beginRequest();
  void endRequest();
  [[nodiscard]] TimePoint lastCall() const;
  Task<bool> awaitRequest();
  Task<Result<HttpHead>> readHead();
  Task<Result<void>> beginChunk();
  std::string replyHead(int status, const HttpFields& fields, std::optional<uint64_t> length);

  Reactor& reactor_;
  Stream& stream_;
  const HttpObserver& observer_;
  const std::string peerHost_;
  Lobby::Guest guest_;
  HttpInput in_;
  size_t mostAuthorizationBytes_ = 0;
  bool draining_ = false, stopped_ = false, receiving_ = false;
  bool idle_ = false;                      // waiting for the first byte of a request
  std::optional<TimePoint> readDeadline_;  // if set, replaces `patience_` for reads
  Duration patience_{};
  bool evicted_ = false;
  bool reusable_ = true;  // another request may follow

  HttpHead head_;
  RequestRecord record_;
  std::unique_ptr<BodyPacer> pacer_;
  uint64_t allowed_ = 0;  // body bytes that limitBody() still allows
  uint64_t unread_ = 0;   // bytes left in the request's body, or in its current chunk
  bool bodyBegun_ = false, bodyEnded_ = true;
  bool replying_ = false, replied_ = true;
  HttpFields extraFields_;
  std::string unsentHead_;
  std::optional<uint64_t> unsent_;  // bytes left in the reply's body; nullopt if it is chunked
};

}  // namespace cairn::gateway
