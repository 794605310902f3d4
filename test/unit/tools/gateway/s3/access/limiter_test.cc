// The limits of S3 clients, over simulated connections and in simulated time.
#include "tools/gateway/s3/access/limiter.h"

#include <doctest/doctest.h>

#include "common/sim/sim_world.h"
#include "tools/gateway/http_server.h"

namespace cairn::s3 {
namespace {

// A server that returns each request's body. The path names the user of a role.
struct LimitedEcho {
  static constexpr size_t kConnections = 64;
  sim::SimWorld world{7};
  sim::SimNode& node = world.addNode("server");
  Env env = node.env();
  Limits limits;
  TimePoint removedAt = TimePoint::max();  // of the role
  Limiter limiter{env.reactor, [this](const std::string&) {
                    return env.reactor.now() < removedAt ? std::optional(limits) : std::nullopt;
                  }};
  gateway::HttpServer server{
      env, {"0.0.0.0", 80}, [this](gateway::HttpConnection& http) { return serve(http); }};
  size_t served = 0, refused = 0;
  TimePoint lastArrival;

  LimitedEcho() { REQUIRE(server.start(kConnections)); }
  ~LimitedEcho() {
    CHECK(world.await(node, server.close()));
    CHECK(world.drain(node));
  }

  Task<void> serve(gateway::HttpConnection& http) {
    lastArrival = env.reactor.now();
    const Account sender{.name = "role", .user = http.head().path};
    if (!co_await limiter.admit(http, sender, "")) co_return co_await http.reply(503, {});
    auto body = co_await gateway::wholeBody(http, kGiB);
    co_await http.reply(200, {}, body.value_or(""));
  }

  Task<void> ask(char user, size_t bytes) {
    std::string body, reply;
    while (body.size() < bytes) body += std::to_string(body.size());
    std::string request = std::string("PUT /") + user +
                          " HTTP/1.0\r\nContent-Length: " + std::to_string(body.size()) +
                          "\r\n\r\n" + body;
    auto stream = co_await env.network.connect({"server", 80}, 5s);
    const iovec out{request.data(), request.size()};
    (void)co_await stream.value()->write({&out, 1});
    for (char piece[4096];;) {
      const iovec in{piece, sizeof piece};
      auto got = co_await (*stream)->read({&in, 1});
      if (!got || *got == 0) break;
      reply.append(piece, *got);
    }
    (*stream)->shutdown();
    served += reply.starts_with("HTTP/1.1 200") && reply.ends_with("\r\n\r\n" + body);
    refused += reply.starts_with("HTTP/1.1 503");
  }

  // Sends a request for each letter of `users`, all at once. Returns the seconds that they take.
  double run(std::string_view users, size_t bytes) {
    std::vector<Task<void>> requests;
    for (const char user : users) requests.push_back(ask(user, bytes));
    const TimePoint since = env.reactor.now();
    CHECK(world.await(node, whenAll(env.reactor, std::move(requests))));
    return (env.reactor.now() - since) / 1.0s;
  }
};

TEST_CASE_FIXTURE(LimitedEcho,
                  "requests above the rate wait for a second, and the rest are refused") {
  limits.rates.requestsPerSec = 4;
  CHECK(run("aaaaaaaab", 0) == doctest::Approx(1).epsilon(0.05));
  CHECK(served == 1 + 4 + 1);
  CHECK(refused == 3);
}

TEST_CASE_FIXTURE(LimitedEcho,
                  "the transfers of a user share a bandwidth, and other users have their own") {
  SUBCASE("read") {
    limits.rates.readBytesPerSec = 100 * kKiB;
  }
  SUBCASE("write") {
    limits.rates.writeBytesPerSec = 100 * kKiB;
  }
  CHECK(run("aaabb", 200 * kKiB) == doctest::Approx(6).epsilon(0.05));
  CHECK(served == 5);
}

TEST_CASE_FIXTURE(LimitedEcho, "a request that ends makes room for another") {
  limits = {{.readBytesPerSec = 64 * kKiB}, 2};
  run("aaab", 32 * kKiB);
  run("aa", 32 * kKiB);
  CHECK(served == 5);
  CHECK(refused == 1);
}

TEST_CASE_FIXTURE(LimitedEcho, "a transfer keeps its limit when its account is removed") {
  limits.rates.readBytesPerSec = 100 * kKiB;
  removedAt = env.reactor.now() + 1s;
  CHECK(run("a", 600 * kKiB) == doctest::Approx(6).epsilon(0.05));
}

TEST_CASE_FIXTURE(LimitedEcho, "new connections do not wait for the turns of evicted ones") {
  limits.rates.readBytesPerSec = 8 * kKiB;  // a turn every 32 s
  const TimePoint since = env.reactor.now();
  run(std::string(kConnections + 8, 'a'), 16 * kKiB);
  CHECK((lastArrival - since) / 1.0s < 3.5);
}

}  // namespace
}  // namespace cairn::s3
