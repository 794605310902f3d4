// HTTP over simulated connections: keep-alive, both forms of bodies, and refused requests.
#include "tools/gateway/http_server.h"

#include <doctest/doctest.h>
#include <malloc.h>

#include "common/sim/sim_world.h"

// Null without a sanitizer. A sanitizer replaces the allocator that mallinfo2() describes.
extern "C" [[gnu::weak]] size_t __sanitizer_get_current_allocated_bytes();

using namespace cairn;
using namespace cairn::gateway;

namespace {

constexpr uint16_t kPort = 7710;

// Reads until the server ends, or until `answers` are there.
Task<std::string> readAnswers(Stream& stream, size_t answers) {
  std::string reply;
  char part[512];
  auto count = [&reply] {
    size_t n = 0;
    for (size_t at = 0; (at = reply.find(" end\n", at)) != std::string::npos; ++at) ++n;
    return n;
  };
  while (count() < answers) {
    const iovec in{part, sizeof part};
    auto n = co_await stream.read({&in, 1});
    if (!n || *n == 0) break;
    reply.append(part, *n);
  }
  stream.shutdown();
  co_return reply;
}

// Writes the pieces one after the other, and reads the answers.
Task<std::string> talk(Env env, std::vector<std::string> pieces, size_t answers) {
  auto stream = co_await env.network.connect({"server", kPort}, 5s);
  if (!stream) co_return "no connection: " + stream.error().text();
  for (std::string& piece : pieces) {
    const iovec out{piece.data(), piece.size()};
    if (!co_await (*stream)->write({&out, 1})) break;
    co_await sleepFor(env.reactor, 1ms);  // simulated: each arrives by itself
  }
  co_return co_await readAnswers(**stream, answers);
}

Task<HttpAnswer> echo(HttpHead head, std::string body) {
  if (head.path == "/quiet") co_return HttpAnswer{.status = 200};
  co_return HttpAnswer{.status = 200, .body = head.path + " " + body + " end\n"};
}

struct Served {
  sim::SimWorld world{42};
  sim::SimNode& server = world.addNode("server");
  sim::SimNode& client = world.addNode("client");
  std::unique_ptr<HttpServer> http;

  Served() {
    http = std::make_unique<HttpServer>(
        server.env(), Endpoint{"0.0.0.0", kPort},
        wholeBodies(server.env().reactor,
                    {.admit =
                         [](const HttpHead& head) {
                           return head.path == "/no" ? HttpAnswer{.status = 401, .body = "who"}
                                                     : HttpAnswer{.status = 0};
                         },
                     .answer = echo}));
    auto started = http->start();
    REQUIRE_MESSAGE(started.has_value(), started.error().text());
  }
  ~Served() {
    CHECK(world.await(server, http->close()));
    http.reset();
    CHECK(world.drain(client));
    CHECK(world.drain(server));
  }
  std::string send(std::vector<std::string> pieces, size_t answers = 1) {
    auto reply = world.await(client, talk(client.env(), std::move(pieces), answers));
    REQUIRE(reply.has_value());
    return *reply;
  }
  std::unique_ptr<Stream> connect() {
    return world.await(client, client.env().network.connect({"server", kPort}, 5s)).value().value();
  }
  void write(Stream& stream, std::string text) {
    const iovec out{text.data(), text.size()};
    if (!text.empty()) REQUIRE(world.await(client, stream.write({&out, 1})).has_value());
  }
  void pass(Duration time) {
    Event never(client.env().reactor);
    REQUIRE(world.await(client, never.waitFor(time)).has_value());
  }
};

Task<void> drainAndClose(Reactor& reactor, HttpServer& http, Duration within, size_t expectedLeft) {
  const TimePoint start = reactor.now();
  const size_t left = co_await http.drain(start + 5s);
  CHECK(left == expectedLeft);
  CHECK(reactor.now() - start < within);
  co_await http.close();
}

bool holds(const std::string& text, std::string_view part) {
  return text.find(part) != text.npos;
}

size_t heapBytes() {
  if (__sanitizer_get_current_allocated_bytes) return __sanitizer_get_current_allocated_bytes();
  const auto heap = ::mallinfo2();
  return heap.uordblks + heap.hblkhd;
}

// Returns the size of the heap while the connection is idle after the request.
Task<size_t> heapAfter(Env env, std::string& request) {
  auto stream = co_await env.network.connect({"server", kPort}, 5s);
  const iovec out{request.data(), request.size()};
  if (!stream || !co_await (*stream)->write({&out, 1})) co_return SIZE_MAX;
  char part[512];
  const iovec in{part, sizeof part};
  for (std::string reply; !holds(reply, "200 OK");) {
    const auto n = co_await (*stream)->read({&in, 1});
    if (!n || *n == 0) co_return SIZE_MAX;
    reply.append(part, *n);
  }
  co_await sleepFor(env.reactor, 1s);
  const size_t bytes = heapBytes();
  (*stream)->shutdown();
  co_return bytes;
}

}  // namespace

TEST_CASE("http: heads") {
  auto head = parseHttpHead("POST /a/b?c HTTP/1.1\r\nHost: x\r\nContent-LENGTH:  7 \r\n\r\n");
  REQUIRE(head);
  CHECK(head->path == "/a/b");
  CHECK(head->field("content-length") == "7");
  CHECK(head->keepAlive);
  CHECK(parseHttpHead("GET /\xc3\xbc%20 HTTP/1.1\r\n\r\n").value().path == "/%C3%BC%20");
  CHECK_FALSE(parseHttpHead("GET / HTTP/1.1\r\nConnection: close\r\n\r\n")->keepAlive);
  CHECK_FALSE(parseHttpHead("GET / HTTP/1.0\r\n\r\n")->keepAlive);
  for (const char* bad :
       {"GET /\r\n\r\n", "GET / HTTP/1.1\r\nno colon\r\n\r\n", "GET / HTTP/1.1\r\nname : x\r\n\r\n",
        "POST / HTTP/1.1\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n",
        "POST / HTTP/1.1\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n"})
    CHECK_FALSE(parseHttpHead(bad));
}

TEST_CASE("http: bodies by length and in chunks, several requests on a connection") {
  Served s;
  const std::string reply =
      s.send({"POST /1 HTTP/1.1\r\nContent-Length: 5\r\n\r\nhe", "llo",
              "POST /2 HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r",
              "\n2;x=y\r\nde\r\n", "0\r\n\r\nGET /3 HTTP/1.1\r\n\r\n"},
             3);
  CHECK(holds(reply, "/1 hello end\n"));
  CHECK(holds(reply, "/2 abcde end\n"));
  CHECK(holds(reply, "/3  end\n"));
}

TEST_CASE("http: an idle connection does not keep the memory of its last body") {
  const std::string body(0x200000, 'x');
  for (const std::string& rest :
       {"Content-Length: 2097152\r\n\r\n" + body,
        "Transfer-Encoding: chunked\r\n\r\n200000\r\n" + body + "\r\n0\r\n\r\n"}) {
    Served s;
    std::string request = "POST /quiet HTTP/1.1\r\n" + rest;
    const size_t before = heapBytes();
    const auto idle = s.world.await(s.client, heapAfter(s.client.env(), request));
    CHECK(idle.value() < before + body.size() / 2);
  }
}

TEST_CASE("http: a peer that asks is told to go on") {
  Served s;
  const std::string reply =
      s.send({"POST /1 HTTP/1.1\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n", "ab"});
  CHECK(reply.starts_with("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK"));
}

TEST_CASE("http: what is refused is told, and the connection ends") {
  Served s;
  CHECK(holds(
      s.send({"POST /no HTTP/1.1\r\nContent-Length: 100000\r\n\r\n", std::string(100000, 'x')}),
      "HTTP/1.1 401 "));
  CHECK(holds(s.send({"POST / HTTP/1.1\r\n\r\n"}), "HTTP/1.1 411 "));
  CHECK(holds(s.send({"POST / HTTP/1.1\r\nContent-Length: 99999999999\r\n\r\n"}), "HTTP/1.1 413 "));
  CHECK(holds(s.send({"POST / HTTP/1.1\r\nContent-Length: 1x\r\n\r\n"}), "HTTP/1.1 400 "));
  CHECK(holds(s.send({"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n"}),
              "HTTP/1.1 400 "));
  CHECK(holds(s.send({"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nfffffff0\r\n"}),
              "HTTP/1.1 413 "));
  CHECK(holds(s.send({"GET / HTTP/1.1\r\n" + std::string(20000, 'x')}), "HTTP/1.1 431 "));
}

TEST_CASE("http: silent connections make room, and a request in progress stays") {
  Served s;
  std::vector<std::unique_ptr<Stream>> streams;
  streams.push_back(s.connect());
  s.write(*streams.front(), "POST /slow HTTP/1.1\r\nContent-Length: 2\r\n\r\na");
  while (streams.size() < 530) streams.push_back(s.connect());
  const TimePoint start = s.client.env().reactor.now();
  CHECK(holds(s.send({"GET /new HTTP/1.1\r\n\r\n"}), "/new  end"));
  CHECK(s.client.env().reactor.now() - start < 2s);
  s.write(*streams.front(), "b");
  std::string reply;
  for (char byte; !holds(reply, "/slow ab end"); reply += byte) {
    const iovec in{&byte, 1};
    REQUIRE(s.world.await(s.client, streams.front()->read({&in, 1}))->value_or(0) == 1);
  }
}

TEST_CASE("http: a drain answers each request that has begun, and closes idle connections") {
  const std::string first = "GET /1 HTTP/1.1\r\n\r\n";
  const std::string upload = "POST /2 HTTP/1.1\r\nContent-Length: 2\r\n\r\na";
  const struct {
    std::string before;
    Duration pause;
    std::string after;
    bool answered;
    Duration drainsWithin;
    size_t left;
  } cases[] = {{upload, 4s, "b", true, 4100ms, 0},
               {"GET /2 HT", 4s, "TP/1.1\r\n\r\n", true, 4100ms, 0},
               {first, 300ms, upload + "b", true, 400ms, 0},
               {"", 1s, upload + "b", true, 1100ms, 0},
               {first, 1s, upload + "b", false, 600ms, 0},
               {"", 3s, upload + "b", false, 2100ms, 0},
               {upload, 6s, "b", false, 5100ms, 1}};
  for (const auto& c : cases) {
    CAPTURE(&c - cases);
    Served s;
    const auto stream = s.connect();
    s.write(*stream, c.before);
    s.pass(10s);
    Reactor& reactor = s.server.env().reactor;
    TaskScope stop(reactor);
    stop.spawn(drainAndClose(reactor, *s.http, c.drainsWithin, c.left));
    s.pass(c.pause);
    s.write(*stream, c.after);
    const std::string reply = s.world.await(s.client, readAnswers(*stream, SIZE_MAX)).value();
    CHECK(holds(reply, "Connection: close\r\n\r\n/2 ") == c.answered);
    CHECK(s.world.await(s.server, stop.join()));
  }
}
