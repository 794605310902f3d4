// Client and server over a simulated network.
#include "common/wire/rpc.h"

#include <doctest/doctest.h>

#include "common/schema/osd.capnp.h"
#include "common/sim/sim_world.h"
#include "common/wire/protocol.h"

using namespace cairn;
using namespace cairn::sim;

namespace {

// Replies to a removal with two hashes for each chunk in the request.
class Doubler final : public RpcHandler {
 public:
  Identity identity() override { return {schema::Hello::Role::OSD, {}, 1}; }
  Task<Result<OutMessage>> handle(const InMessage& request, RpcPeer& peer) override {
    (void)peer;
    ++handled;
    OutMessage answer;
    const auto chunks = request.body<schema::OsdRequest>().getRemove().getChunks();
    answer.body<schema::OsdRequest>().initRemove().initChunks(2 * chunks.size());
    co_return answer;
  }
  size_t handled = 0;
};

OutMessage removal(uint32_t chunks) {
  OutMessage m;
  m.body<schema::OsdRequest>().initRemove().initChunks(chunks);
  return m;
}

// Answers a request with a payload of `replyBytes`. Holds a removal until `released` is set.
struct Bulk final : RpcHandler {
  explicit Bulk(Env& e) : env(e), released(e.reactor) {}
  Identity identity() override { return {schema::Hello::Role::OSD, {}, 1}; }
  Task<Result<OutMessage>> handle(const InMessage& request, RpcPeer&) override {
    if (request.body<schema::OsdRequest>().isRemove()) co_await released.wait();
    OutMessage answer;
    if (replyBytes != 0) answer.addPayload(env.buffers.zeroed(replyBytes));
    co_return answer;
  }
  Env& env;
  Event released;
  size_t replyBytes = 0;
};

Task<void> callInto(RpcClient& client, OutMessage message, std::optional<Errc>& outcome) {
  auto reply = co_await client.call(std::move(message), 5s);
  outcome = reply ? Errc::kOk : reply.error().code;
}

Task<Result<void>> countConnection(int& count, RpcClient&) {
  ++count;
  co_return Result<void>{};
}

// Sends pings forever and never reads the replies.
Task<void> pingOnly(Env& env, size_t& sent) {
  auto stream = co_await env.network.connect({"there", 7000}, 1s);
  REQUIRE(stream);
  std::deque<OutMessage> hello(1);
  hello.front().header().setKind(schema::RpcHeader::Kind::HELLO);
  hello.front().body<schema::Hello>().setProtocol(kProtocolVersion);
  REQUIRE(co_await writeFrames(**stream, hello));
  while (true) {
    std::deque<OutMessage> pings(100);
    for (OutMessage& m : pings) m.header().setKind(schema::RpcHeader::Kind::PING);
    if (!co_await writeFrames(**stream, pings)) co_return;
    sent += pings.size();
  }
}

}  // namespace

TEST_CASE("who asks and does not read the answers is not read from any more") {
  SimWorld world(1);
  SimNode& here = world.addNode("here");
  SimNode& there = world.addNode("there");
  Env hereEnv = here.env(), thereEnv = there.env();
  Doubler doubler;
  RpcServer server(thereEnv, doubler);
  REQUIRE(server.start({"0.0.0.0", 7000}));
  size_t sent = 0;
  here.spawn(pingOnly(hereEnv, sent));
  world.run(1s);
  CHECK(sent != 0);
  const size_t before = sent;
  world.run(1s);
  CHECK(sent == before);
  world.kill(here);
  CHECK(world.drain(here));
  world.await(there, server.close());
}

TEST_CASE("what is beyond the limits fails by itself: the connection and its other calls go on") {
  SimWorld world(1);
  SimNode& here = world.addNode("here");
  SimNode& there = world.addNode("there");
  Env hereEnv = here.env(), thereEnv = there.env();
  Doubler doubler;
  RpcServer server(thereEnv, doubler);
  REQUIRE(server.start({"0.0.0.0", 7000}));
  RpcClient::Options options;
  options.to = {"there", 7000};
  RpcClient client(hereEnv, options);
  const auto call = [&](uint32_t chunks) {
    return *world.await(here, client.call(removal(chunks), 5s));
  };

  REQUIRE(call(1));
  auto tooLong = call(200'000);
  REQUIRE_FALSE(tooLong);
  CHECK(tooLong.error().code == Errc::kInvalid);
  CHECK(doubler.handled == 1);
  auto tooLongAnswer = call(100'000);
  REQUIRE_FALSE(tooLongAnswer);
  CHECK(tooLongAnswer.error().code == Errc::kInvalid);
  CHECK(doubler.handled == 2);
  auto fits = call(60'000);
  REQUIRE(fits);
  CHECK(fits->body<schema::OsdRequest>().getRemove().getChunks().size() == 120'000);

  world.await(here, client.close());
  world.await(there, server.close());
}

TEST_CASE("a slow link is not silence, and hides neither a dead peer nor a stuck call") {
  SimWorld world(1);
  SimNode& here = world.addNode("here");
  SimNode& there = world.addNode("there");
  world.network().link("here", "there").bytesPerSec = 400'000;
  world.network().link("there", "here").bytesPerSec = 400'000;
  Env hereEnv = here.env(), thereEnv = there.env();
  Bulk bulk(thereEnv);
  RpcServer server(thereEnv, bulk);
  REQUIRE(server.start({"0.0.0.0", 7000}));
  RpcClient::Options options;
  options.to = {"there", 7000};
  options.silenceTimeout = 3s;
  options.waitsForSlowLink = true;
  RpcClient client(hereEnv, options);
  const auto request = [&](size_t bytes) {
    OutMessage m;
    m.body<schema::OsdRequest>().setPing();
    if (bytes != 0) m.addPayload(hereEnv.buffers.zeroed(bytes));
    return m;
  };
  std::optional<Errc> outcome;

  SUBCASE("a request and its reply take 10 s each") {
    bulk.replyBytes = 4 * kMiB;
    here.spawn(callInto(client, request(4 * kMiB), outcome));
    world.run(25s);
    CHECK(outcome == Errc::kOk);
  }
  SUBCASE("the peer vanishes in the middle of a frame") {
    here.spawn(callInto(client, request(4 * kMiB), outcome));
    world.run(6s);
    CHECK_FALSE(outcome);
    world.network().cut("here", "there");
    world.run(4s);
    CHECK(outcome == Errc::kUnavailable);
  }
  SUBCASE("younger calls overtake a stuck one") {
    here.spawn(callInto(client, removal(1), outcome));
    for (int i = 0; i < 70; ++i) REQUIRE(*world.await(here, client.call(request(0), 5s)));
    CHECK(*world.await(here, client.call(request(4 * kMiB), 5s)));
    CHECK(outcome == Errc::kTimeout);
  }
  bulk.released.set();
  world.await(here, client.close());
  world.await(there, server.close());
}

TEST_CASE("silent connections make room for a client, and do not push it out") {
  SimWorld world(1);
  SimNode& here = world.addNode("here");
  SimNode& there = world.addNode("there");
  Env hereEnv = here.env(), thereEnv = there.env();
  Doubler doubler;
  RpcServer server(thereEnv, doubler, {.maxConnections = 8, .maxHandshakes = 4});
  REQUIRE(server.start({"0.0.0.0", 7000}));
  RpcClient::Options options;
  options.to = {"there", 7000};
  int connections = 0;
  options.onConnect = std::bind_front(countConnection, std::ref(connections));
  RpcClient client(hereEnv, options);
  std::vector<std::unique_ptr<Stream>> silent;
  for (int round = 0; round < 2; ++round) {
    for (int n = 0; n < 20; ++n)
      silent.push_back(world.await(here, hereEnv.network.connect(options.to, 1s)).value().value());
    CHECK(*world.await(here, client.call(removal(1), 1s)));
  }
  CHECK(connections == 1);
  world.await(here, client.close());
  world.await(there, server.close());
}
