#include "tools/gateway/http_server.h"

#include <algorithm>
#include <charconv>

#include "common/logging/log.h"
#include "common/metrics/http.h"

namespace cairn::gateway {

namespace {

constexpr uint64_t kMaxConnections = 512;  // Prometheus opens up to 200
constexpr uint64_t kMaxBodiesBytes = 256 * kMiB;
constexpr size_t kMaxIdleBufferBytes = 256 * kKiB;
constexpr Duration kIdleTime = 5min, kRequestTime = 60s, kAcceptRetry = 1s;

std::string_view trimmed(std::string_view text) {
  while (!text.empty() && (text.front() == ' ' || text.front() == '\t')) text.remove_prefix(1);
  while (!text.empty() && (text.back() == ' ' || text.back() == '\t')) text.remove_suffix(1);
  return text;
}

std::string lower(std::string_view text) {
  std::string out(text);
  for (char& c : out)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  return out;
}

const char* phraseOf(int status) {
  switch (status) {
    case 200:
      return "OK";
    case 204:
      return "No Content";
    case 400:
      return "Bad Request";
    case 401:
      return "Unauthorized";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 411:
      return "Length Required";
    case 413:
      return "Content Too Large";
    case 415:
      return "Unsupported Media Type";
    case 431:
      return "Request Header Fields Too Large";
    case 503:
      return "Service Unavailable";
    default:
      return "Internal Server Error";
  }
}

HttpAnswer refusal(int status, std::string why) {
  return {.status = status, .body = std::move(why) + "\n"};
}

}  // namespace

std::string_view HttpHead::field(std::string_view name) const {
  for (const Field& f : fields)
    if (f.name == name) return f.value;
  return {};
}

Result<HttpHead> parseHttpHead(std::string_view text) {
  auto first = parseHttpRequest(text);
  TRY(first);
  HttpHead head;
  head.method = first->method;
  head.path = first->path;
  const std::string_view line = text.substr(0, text.find('\n'));
  const bool old = line.find("HTTP/1.0") != std::string_view::npos;
  text.remove_prefix(std::min(line.size() + 1, text.size()));
  while (!text.empty()) {
    const size_t end = std::min(text.find('\n'), text.size());
    std::string_view one = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    if (one.ends_with('\r')) one.remove_suffix(1);
    if (one.empty()) break;
    const size_t colon = one.find(':');
    if (colon == 0 || colon == std::string_view::npos || one.find_first_of(" \t") < colon)
      return fail(Errc::kInvalid, "a header is not NAME: VALUE");
    head.fields.push_back(
        {lower(one.substr(0, colon)), std::string(trimmed(one.substr(colon + 1)))});
  }
  // Two lengths, or a length and chunks, are read differently by different programs.
  const auto lengths = std::ranges::count(head.fields, "content-length", &HttpHead::Field::name);
  const auto codings = std::ranges::count(head.fields, "transfer-encoding", &HttpHead::Field::name);
  if (lengths + codings > 1) return fail(Errc::kInvalid, "the length of the body is given twice");
  const std::string connection = lower(head.field("connection"));
  head.keepAlive = old ? connection == "keep-alive" : connection != "close";
  return head;
}

// Serves the requests of one peer in sequence. If the peer is too slow, the timer shuts down the
// stream, which ends the coroutine's wait.
class HttpServer::Connection final : Timer {
 public:
  Connection(HttpServer& server, Stream& stream)
      : Timer(server.env_.reactor), server_(server), stream_(stream) {
    at_ = server_.connections_.insert(server_.connections_.end(), this);
  }
  ~Connection() override { server_.connections_.erase(at_); }
  void fire() override { stream_.shutdown(); }
  // Closes the connection, after the reply if a request is being handled.
  void end() {
    if (!answering_) stream_.shutdown();
  }

  Task<void> talk() {
    bool goesOn = true;
    while (goesOn && !server_.stopped_.isSet()) goesOn = co_await request();
    // The peer may still be sending the body of a refused request. Closing with unread bytes would
    // reset the connection, and the peer would lose the reply.
    constexpr size_t kMostDiscarded = 1 * kMiB;
    within(1s);
    for (size_t total = in_.size(); total < kMostDiscarded; total += in_.size()) {
      in_.clear();
      if (!co_await more()) break;
    }
  }

 private:
  void within(Duration time) { arm(server_.env_.reactor.now() + time); }

  // Returns false if the peer has disconnected or was too slow.
  Task<bool> more() {
    constexpr size_t kStep = 64 * kKiB;
    const size_t had = in_.size();
    in_.resize_and_overwrite(had + kStep, [had](char*, size_t) { return had + kStep; });
    const iovec part{in_.data() + had, kStep};
    auto n = co_await stream_.read({&part, 1});
    in_.resize(had + (n ? *n : 0));
    co_return n && *n != 0;
  }

  Task<bool> send(const HttpAnswer& answer, bool keepAlive) {
    std::string out =
        "HTTP/1.1 " + std::to_string(answer.status) + " " + phraseOf(answer.status) + "\r\n";
    if (answer.status != 204)  // 204 has neither header (RFC 9110, section 8.6)
      out += "Content-Type: " + answer.type +
             "\r\nContent-Length: " + std::to_string(answer.body.size()) + "\r\n";
    if (!answer.encoding.empty()) out += "Content-Encoding: " + answer.encoding + "\r\n";
    if (answer.status == 401) out += "WWW-Authenticate: Bearer\r\n";
    if (!keepAlive) out += "Connection: close\r\n";
    out += "\r\n";
    const iovec parts[] = {{out.data(), out.size()},
                           {const_cast<char*>(answer.body.data()), answer.body.size()}};
    auto sent = co_await stream_.write({parts, answer.body.empty() ? 1u : 2u});
    co_return sent&& keepAlive;
  }

  // Reads one line of the chunked coding, without its line ending; nullopt after a disconnect.
  Task<std::optional<std::string>> line() {
    size_t end;
    while ((end = in_.find('\n')) == std::string::npos) {
      if (in_.size() > kMaxHeadBytes || !co_await more()) co_return std::nullopt;
    }
    std::string out = in_.substr(0, end);
    in_.erase(0, end + 1);
    if (out.ends_with('\r')) out.pop_back();
    co_return out;
  }

  // Status 0: `body` is complete. -1: the peer has disconnected.
  Task<HttpAnswer> chunks(std::string& body) {
    while (true) {
      auto size = co_await line();
      if (!size) co_return HttpAnswer{.status = -1};
      size_t length = 0;
      const std::string_view digits = trimmed(std::string_view(*size).substr(0, size->find(';')));
      auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), length, 16);
      if (error != std::errc{} || end != digits.data() + digits.size())
        co_return refusal(400, "a chunk has no length");
      if (length > kMaxBodyBytes - body.size()) co_return refusal(413, "the body is too large");
      if (length == 0) {
        while (auto trailer = co_await line())
          if (trailer->empty()) co_return HttpAnswer{.status = 0};
        co_return HttpAnswer{.status = -1};
      }
      while (in_.size() < length + 2)
        if (!co_await more()) co_return HttpAnswer{.status = -1};
      body.append(in_, 0, length);
      in_.erase(0, length + (in_[length] == '\r' ? 2 : 1));
    }
  }

  Task<HttpAnswer> readBody(const HttpHead& head, std::string& body) {
    const std::string_view given = head.field("content-length");
    const std::string coding = lower(head.field("transfer-encoding"));
    size_t length = 0;
    if (!coding.empty() && coding != "chunked")
      co_return refusal(400, "the transfer encoding is not known");
    if (coding.empty()) {
      if (given.empty()) {
        if (head.method == "POST" || head.method == "PUT")
          co_return refusal(411, "the length of the body is not given");
        co_return HttpAnswer{.status = 0};
      }
      auto [end, error] = std::from_chars(given.data(), given.data() + given.size(), length);
      if (error != std::errc{} || end != given.data() + given.size())
        co_return refusal(400, "the length of the body is not a number");
      if (length > kMaxBodyBytes)
        co_return refusal(413, "the body has more than " + std::to_string(kMaxBodyBytes) +
                                   " bytes: send it in parts");
    }
    if (lower(head.field("expect")) == "100-continue") {
      std::string go = "HTTP/1.1 100 Continue\r\n\r\n";
      const iovec part{go.data(), go.size()};
      if (!co_await stream_.write({&part, 1})) co_return HttpAnswer{.status = -1};
    }
    if (!coding.empty()) co_return co_await chunks(body);
    while (in_.size() < length)
      if (!co_await more()) co_return HttpAnswer{.status = -1};
    body = in_.substr(0, length);
    in_.erase(0, length);
    co_return HttpAnswer{.status = 0};
  }

  // Returns false if the connection must close.
  Task<bool> request() {
    within(kIdleTime);
    size_t end;
    while ((end = in_.find("\r\n\r\n")) == std::string::npos) {
      if (in_.size() > kMaxHeadBytes)
        co_return co_await send(refusal(431, "the head of the request is too large"), false);
      if (!co_await more()) co_return false;
    }
    within(kRequestTime);
    auto head = parseHttpHead(std::string_view(in_).substr(0, end + 4));
    in_.erase(0, end + 4);
    if (!head) co_return co_await send(refusal(400, head.error().message), false);
    // A refusal at this point closes the connection, because the unread body is still arriving.
    if (HttpAnswer no = server_.hooks_.admit(*head); no.status != 0)
      co_return co_await send(no, false);
    size_t reserved = kMaxBodyBytes;
    if (const std::string_view given = head->field("content-length"); !given.empty())
      (void)std::from_chars(given.data(), given.data() + given.size(), reserved);
    reserved = std::min(reserved, kMaxBodyBytes);
    co_await server_.memory_.acquire(reserved);
    std::string body;
    HttpAnswer answer = co_await readBody(*head, body);
    // `memory_` does not count this buffer after the request, and the connection may stay idle.
    if (in_.capacity() > kMaxIdleBufferBytes) in_.shrink_to_fit();
    bool goesOn = answer.status == 0 && head->keepAlive;
    if (answer.status == 0) {
      disarm();  // no timeout while the peer waits for the reply
      answering_ = true;
      answer = co_await server_.hooks_.answer(std::move(*head), std::move(body));
      within(kRequestTime);
    }
    server_.memory_.release(reserved);
    if (answer.status > 0) goesOn = co_await send(answer, goesOn && !server_.stopped_.isSet());
    answering_ = false;
    co_return goesOn&& answer.status > 0;
  }

  HttpServer& server_;
  Stream& stream_;
  std::string in_;  // received, not yet parsed
  bool answering_ = false;
  std::list<Connection*>::iterator at_;
};

HttpServer::HttpServer(const Env& env, Endpoint at, Hooks hooks)
    : env_(env),
      at_(std::move(at)),
      hooks_(std::move(hooks)),
      slots_(env.reactor, kMaxConnections),
      memory_(env.reactor, kMaxBodiesBytes),
      stopped_(env.reactor),
      tasks_(env.reactor) {}

HttpServer::~HttpServer() {
  CAIRN_ASSERT(tasks_.size() == 0, "a server must be closed before it is destroyed");
}

Result<void> HttpServer::start() {
  auto listener = env_.network.listen(at_);
  TRY(listener);
  listener_ = std::move(*listener);
  tasks_.spawn(acceptLoop());
  return {};
}

Task<void> HttpServer::close() {
  stopped_.set();
  if (listener_) listener_->close();
  for (Connection* c : connections_) c->end();
  co_await tasks_.join();
}

Task<void> HttpServer::acceptLoop() {
  while (!stopped_.isSet()) {
    auto stream = co_await listener_->accept();
    if (stream) {
      co_await slots_.acquire();
      tasks_.spawn(serve(std::move(*stream)));
      continue;
    }
    if (stream.error().code == Errc::kCanceled) co_return;
    env_.log.warning("accept failed", {{"reason", stream.error().text()}});
    co_await stopped_.waitFor(kAcceptRetry);
  }
}

Task<void> HttpServer::serve(std::unique_ptr<Stream> stream) {
  if (!stopped_.isSet()) {
    Connection connection(*this, *stream);
    co_await connection.talk();
  }
  stream->shutdown();
  stream.reset();
  slots_.release();
}

}  // namespace cairn::gateway
