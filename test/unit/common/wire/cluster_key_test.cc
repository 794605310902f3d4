#include "common/wire/cluster_key.h"

#include <doctest/doctest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fstream>
#include <functional>

#include "common/schema/osd.capnp.h"
#include "common/sim/sim_world.h"
#include "common/wire/frame.h"
#include "test/unit/common/disk/scratch_dir.h"

using namespace cairn;
using namespace cairn::sim;

namespace {

class Echo final : public RpcHandler {
 public:
  Identity identity() override { return {schema::Hello::Role::OSD, {}, 1}; }
  Task<Result<OutMessage>> handle(const InMessage&, RpcPeer& peer) override {
    proven = peer.identity().key;
    ++handled;
    OutMessage answer;
    answer.body<schema::OsdReply>();
    co_return answer;
  }
  Task<Result<void>> onHello(const Identity&) override { co_return greeting; }
  void onConnected(RpcPeer& peer) override {
    OutMessage news;
    news.body<schema::OsdReply>();
    peer.push(std::move(news));
  }
  Result<void> greeting;
  int handled = 0;
  Credential proven;
};

std::string keyFile(const ScratchDir& dir, const std::string& name, const std::string& text) {
  std::string file = dir.path(name);
  std::ofstream(file) << text;
  REQUIRE(::chmod(file.c_str(), 0600) == 0);
  return file;
}

std::string keyLine(char digit) {
  return "cairn1:" + std::string(2 * kSecretBytes, digit) + "\n";
}

// One end of a connection, with a key or without.
struct End {
  End(SimWorld& world, const std::string& host, const std::string& file, bool required = true)
      : node(world.addNode(host)),
        env(node.env()),
        random(std::hash<std::string>{}(host + file)),
        keys({file, required, "machine of " + host, [this] { return random.next(); }}) {
    REQUIRE(keys.load());
    env.keys = &keys;
  }
  SimNode& node;
  Env env;
  SeededRandom random;
  ClusterKeys keys;
  int pushes = 0;
};

Result<void> callOnce(SimWorld& world, End& from, Endpoint to, uint64_t session = 0) {
  RpcClient::Options options;
  options.to = std::move(to);
  options.self = {schema::Hello::Role::CLIENT, {}, session};
  options.onPush = [&from](const InMessage&) { ++from.pushes; };
  RpcClient client(from.env, options);
  OutMessage m;
  m.body<schema::OsdRequest>().setPing();
  auto reply = *world.await(from.node, client.call(std::move(m), 5s));
  world.await(from.node, client.close());
  if (!reply) return fail(reply.error());
  return {};
}

void refused(const Result<void>& outcome, Errc code, const std::string& says) {
  REQUIRE_FALSE(outcome);
  CAPTURE(outcome.error().text());
  CHECK(outcome.error().code == code);
  CHECK(outcome.error().message.find(says) != std::string::npos);
}

size_t timesLogged(const SimWorld& world, std::string_view event) {
  const std::string log = world.logText();
  size_t times = 0;
  for (size_t at = log.find(event); at != std::string::npos; at = log.find(event, at + 1)) ++times;
  return times;
}

Task<void> resumeAfter(SimWorld& world, Reactor& reactor, SimNode& paused, Duration time) {
  co_await sleepFor(reactor, time);
  world.resume(paused);
}

Task<void> passOn(Stream& from, Stream& to) {
  uint8_t bytes[4096];
  while (true) {
    const iovec part{bytes, sizeof bytes};
    auto n = co_await from.read({&part, 1});
    if (!n || *n == 0) break;
    const iovec whole{bytes, *n};
    if (!co_await to.write({&whole, 1})) break;
  }
  to.shutdown();
}

// Listens, and passes one connection on to `to`.
Task<void> relay(Env& env, uint16_t port, Endpoint to) {
  auto listener = env.network.listen({"0.0.0.0", port});
  REQUIRE(listener);
  auto client = co_await (*listener)->accept();
  REQUIRE(client);
  auto server = co_await env.network.connect(to, 1s);
  REQUIRE(server);
  TaskScope scope(env.reactor);
  scope.spawn(passOn(**client, **server));
  scope.spawn(passOn(**server, **client));
  co_await scope.join();
  (*listener)->close();
}

// Records the bytes sent.
class TappedStream final : public Stream {
 public:
  TappedStream(std::unique_ptr<Stream> stream, std::string& sent)
      : stream_(std::move(stream)), sent_(sent) {}
  Task<Result<size_t>> read(std::span<const iovec> parts) override { return stream_->read(parts); }
  Task<Result<void>> write(std::span<const iovec> parts) override {
    for (const iovec& p : parts) sent_.append(static_cast<const char*>(p.iov_base), p.iov_len);
    return stream_->write(parts);
  }
  void shutdown() override { stream_->shutdown(); }
  [[nodiscard]] std::string peer() const override { return stream_->peer(); }
  [[nodiscard]] std::string local() const override { return stream_->local(); }

 private:
  std::unique_ptr<Stream> stream_;
  std::string& sent_;
};

class TappedNetwork final : public Network {
 public:
  explicit TappedNetwork(Network& network) : network_(network) {}
  Task<Result<std::unique_ptr<Stream>>> connect(Endpoint to, Duration timeout) override {
    auto stream = co_await network_.connect(std::move(to), timeout);
    CO_TRY(stream);
    co_return std::make_unique<TappedStream>(std::move(*stream), sent);
  }
  Result<std::unique_ptr<Listener>> listen(Endpoint at) override { return network_.listen(at); }
  std::string sent;

 private:
  Network& network_;
};

// Replays the bytes of another connection and returns the status of each reply.
Task<std::vector<uint16_t>> replay(Env& env, Endpoint to, const std::string& bytes) {
  auto stream = co_await env.network.connect(to, 1s);
  REQUIRE(stream);
  const iovec all{const_cast<char*>(bytes.data()), bytes.size()};
  REQUIRE(co_await (*stream)->write({&all, 1}));
  FrameReader reader(**stream, env.buffers, {1 << 20, 4 << 20});
  std::vector<uint16_t> statuses;
  while (true) {
    auto answer = co_await reader.next();
    if (!answer) co_return statuses;
    statuses.push_back(answer->header().getStatus());
  }
}

}  // namespace

TEST_CASE("a key file is read whole or refused with the reason") {
  ScratchDir dir;
  auto outcome = [&](const std::string& text, mode_t mode = 0600) {
    const std::string file = keyFile(dir, "key", text);
    REQUIRE(::chmod(file.c_str(), mode) == 0);
    return ClusterKeys({file, true, "", [] { return uint64_t{4}; }}).load();
  };
  CHECK(outcome("# a comment\n" + keyLine('a')));
  CHECK(outcome(keyLine('a') + keyLine('b')));
  const std::string bare = "cairn1:" + std::string(2 * kSecretBytes, 'a');
  CHECK(outcome("# a comment\r\n\r\n" + bare + "\r\n"));
  CHECK(outcome(bare + " \t\n  \n"));
  CHECK(outcome("\xef\xbb\xbf" + bare));
  refused(outcome(bare + " a"), Errc::kInvalid, "not a Cairn key file");
  CHECK(outcome(keyLine('a'), 0640));
  refused(outcome(keyLine('a'), 0644), Errc::kPermission, "chgrp cairn");
  refused(outcome(keyLine('a'), 0644), Errc::kPermission, "chmod 640");
  refused(outcome(keyLine('a'), 0660), Errc::kPermission, "chmod 640");
  refused(outcome(""), Errc::kInvalid, "no key");
  refused(outcome(keyLine('a') + keyLine('b') + keyLine('c')), Errc::kInvalid, "more than two");
  refused(outcome(keyLine('x')), Errc::kInvalid, "hexadecimal");
  refused(outcome("root:x:0:0\n"), Errc::kInvalid, "not a Cairn key file");
  refused(outcome(std::string(10'000, '#')), Errc::kInvalid, "too large");
  refused(ClusterKeys({dir.path(""), true, "", {}}).load(), Errc::kInvalid, "regular");
  refused(ClusterKeys({dir.path("none"), true, "", {}}).load(), Errc::kNotFound, "none");

  const std::string made = dir.path("made");
  REQUIRE(makeKeyFile(made));
  CHECK(ClusterKeys({made, true, "", {}}).load());
  refused(makeKeyFile(made), Errc::kExists, "exists");
}

TEST_CASE("a key file that a server named is not read again once another user owns it" *
          doctest::skip(::geteuid() != 0)) {
  ScratchDir dir;
  const std::string file = keyFile(dir, "key", keyLine('a'));
  ClusterKeys keys({"", true, "", {}});
  REQUIRE(keys.adopt(file));
  const auto before = keys.tlsSecrets().front().key;
  keyFile(dir, "key", "# longer\n" + keyLine('b'));
  REQUIRE(::chown(file.c_str(), 4321, 4321) == 0);
  SimWorld world(1);
  keys.refresh(world.addNode("here").log());
  CHECK(keys.whyOutdated().contains("another user"));
  CHECK(keys.tlsSecrets().front().key == before);
}

TEST_CASE("both ends prove the key, and nobody gets in without it") {
  ScratchDir dir;
  const std::string a = keyFile(dir, "a", keyLine('a'));
  const std::string b = keyFile(dir, "b", keyLine('b'));
  SimWorld world(1);
  End server(world, "server", a);
  Echo echo;
  RpcServer rpc(server.env, echo);
  REQUIRE(rpc.start({"0.0.0.0", 7000}));

  // On the server's machine, and on others.
  End same(world, "same", a), near(world, "server", a), other(world, "other", b);
  End finds(world, "finds", "");
  CHECK(callOnce(world, same, {"server", 7000}));
  CHECK(callOnce(world, near, {"server", 7000}));
  refused(callOnce(world, other, {"server", 7000}), Errc::kPermission, "key differs");
  CHECK(callOnce(world, finds, {"server", 7000}));  // the file that the server names
  CHECK(finds.keys.file() == a);
  CHECK(echo.handled == 3);

  // A client of a release without keys: a new mount gets an error, a running one waits.
  End older(world, "older", "");
  older.env.keys = nullptr;
  refused(callOnce(world, older, {"server", 7000}), Errc::kPermission, a);
  refused(callOnce(world, older, {"server", 7000}, 5), Errc::kUnavailable, a);
  CHECK(echo.handled == 3);

  // After its first contact with the cluster, a client rejects servers without the key.
  End falseServer(world, "false", "");
  Echo stranger;
  RpcServer falseRpc(falseServer.env, stranger);
  REQUIRE(falseRpc.start({"0.0.0.0", 7000}));
  refused(callOnce(world, finds, {"false", 7000}), Errc::kPermission, "does not have");
  refused(callOnce(world, finds, {"false", 7000}, 5), Errc::kUnavailable, "does not have");
  stranger.greeting = fail(Errc::kSessionExpired, "made up");
  refused(callOnce(world, finds, {"false", 7000}, 5), Errc::kUnavailable, "made up");
  CHECK(stranger.handled == 0);
  CHECK(finds.pushes == 1);  // of the true server
  world.await(server.node, rpc.close());
  world.await(falseServer.node, falseRpc.close());
}

TEST_CASE("a key that is not required yet is proven by those that have it") {
  ScratchDir dir;
  const std::string a = keyFile(dir, "a", keyLine('a'));
  SimWorld world(1);
  End server(world, "server", a, false), with(world, "with", a), without(world, "without", "");
  without.env.keys = nullptr;
  Echo echo;
  RpcServer rpc(server.env, echo);
  REQUIRE(rpc.start({"0.0.0.0", 7000}));
  CHECK(callOnce(world, with, {"server", 7000}));
  CHECK(callOnce(world, without, {"server", 7000}));
  CHECK(echo.handled == 2);
  world.await(server.node, rpc.close());
}

TEST_CASE("a client that cannot read the key goes on without it until the key is required") {
  ScratchDir dir;
  const std::string a = keyFile(dir, "a", keyLine('a'));
  SimWorld world(1);
  End server(world, "server", a, false), client(world, "client", ""), strict(world, "strict", "");
  REQUIRE(::unlink(a.c_str()) == 0);
  Echo echo;
  RpcServer rpc(server.env, echo);
  REQUIRE(rpc.start({"0.0.0.0", 7000}));
  CHECK(callOnce(world, client, {"server", 7000}));
  CHECK(callOnce(world, client, {"server", 7000}, 5));
  CHECK(timesLogged(world, "connecting without the cluster's key") == 1);
  strict.keys.met(true);
  refused(callOnce(world, strict, {"server", 7000}), Errc::kPermission, "requires its key");
  server.keys.met(true);
  refused(callOnce(world, client, {"server", 7000}), Errc::kPermission, "requires its key");
  CHECK(echo.handled == 2);
  world.await(server.node, rpc.close());
}

TEST_CASE("a key is replaced machine by machine") {
  ScratchDir dir;
  const std::string ofServer = keyFile(dir, "server", keyLine('a'));
  const std::string ofClient = keyFile(dir, "client", keyLine('a'));
  SimWorld world(1);
  End server(world, "server", ofServer), client(world, "client", ofClient);
  Echo echo;
  RpcServer rpc(server.env, echo);
  REQUIRE(rpc.start({"0.0.0.0", 7000}));
  for (const auto& [atServer, atClient] :
       {std::pair{"a", "a"}, {"ba", "a"}, {"ba", "ba"}, {"b", "ba"}, {"b", "b"}}) {
    std::string lines[2];
    for (const char* c = atServer; *c != '\0'; ++c) lines[0] += keyLine(*c);
    for (const char* c = atClient; *c != '\0'; ++c) lines[1] += keyLine(*c);
    std::ofstream(ofServer + ".new") << lines[0];
    std::ofstream(ofClient + ".new") << lines[1];
    for (const auto& file : {ofServer, ofClient}) {
      REQUIRE(::chmod((file + ".new").c_str(), 0600) == 0);
      REQUIRE(::rename((file + ".new").c_str(), file.c_str()) == 0);
    }
    CHECK(callOnce(world, client, {"server", 7000}));
  }
  CHECK(echo.handled == 5);
  world.await(server.node, rpc.close());
}

TEST_CASE("a key file that cannot be reloaded is reported once for each version") {
  ScratchDir dir;
  const std::string ofServer = keyFile(dir, "server", keyLine('a'));
  const std::string ofClient = keyFile(dir, "client", keyLine('a'));
  SimWorld world(1);
  End server(world, "server", ofServer), client(world, "client", ofClient);
  Echo echo;
  RpcServer rpc(server.env, echo);
  REQUIRE(rpc.start({"0.0.0.0", 7000}));
  const auto warningsAfterTwoCalls = [&] {
    for (int i = 0; i < 2; ++i) CHECK(callOnce(world, client, {"server", 7000}));
    return timesLogged(world, "key file not reloaded");
  };
  keyFile(dir, "server", "half written");
  CHECK(warningsAfterTwoCalls() == 1);
  REQUIRE(::unlink(ofServer.c_str()) == 0);
  CHECK(warningsAfterTwoCalls() == 2);

  keyFile(dir, "server", keyLine('b'));
  keyFile(dir, "client", "# new\n" + keyLine('b'));
  REQUIRE(::chmod(ofClient.c_str(), 0644) == 0);
  refused(callOnce(world, client, {"server", 7000}), Errc::kPermission, "other users can read");
  REQUIRE(::chmod(ofClient.c_str(), 0600) == 0);
  CHECK(warningsAfterTwoCalls() == 3);
  world.await(server.node, rpc.close());
}

TEST_CASE("ends on one machine that see different boot ids use TLS") {
  ScratchDir dir;
  const std::string a = keyFile(dir, "a", keyLine('a')), b = keyFile(dir, "b", keyLine('b'));
  SimWorld world(1);
  End server(world, "server", a), contained(world, "server", a), wrong(world, "server", b);
  contained.keys = ClusterKeys({a, true, "another boot", [&] { return contained.random.next(); }});
  REQUIRE(contained.keys.load());
  Echo echo;
  RpcServer rpc(server.env, echo);
  REQUIRE(rpc.start({"0.0.0.0", 7000}));
  CHECK(callOnce(world, contained, {"server", 7000}));
  refused(callOnce(world, wrong, {"server", 7000}), Errc::kPermission, "key differs");
  CHECK(echo.handled == 1);
  world.await(server.node, rpc.close());
}

TEST_CASE("a program that passes a connection on is refused") {
  ScratchDir dir;
  const std::string a = keyFile(dir, "a", keyLine('a'));
  SimWorld world(1);
  End server(world, "server", a), client(world, "server", a), thief(world, "server", "");
  Echo echo;
  RpcServer rpc(server.env, echo);
  REQUIRE(rpc.start({"0.0.0.0", 7000}));
  thief.node.spawn(relay(thief.env, 7001, {"server", 7000}));
  refused(callOnce(world, client, {"127.0.0.1", 7001}), Errc::kPermission, "relays the connection");
  CHECK(echo.handled == 0);
  world.await(server.node, rpc.close());
  CHECK(world.drain(thief.node));
}

TEST_CASE("an old proof is refused") {
  ScratchDir dir;
  const std::string a = keyFile(dir, "a", keyLine('a'));
  SimWorld world(1);
  End server(world, "server", a), client(world, "server", a), thief(world, "server", "");
  Echo echo;
  RpcServer rpc(server.env, echo);
  REQUIRE(rpc.start({"0.0.0.0", 7000}));
  TappedNetwork tapped(client.env.network);
  Env env{client.env.reactor, client.env.random,  tapped,
          client.env.disk,    client.env.kv,      client.env.buffers,
          client.env.log,     client.env.metrics, client.env.keys};
  RpcClient::Options options;
  options.to = {"server", 7000};
  RpcClient rpcClient(env, options);
  OutMessage m;
  m.body<schema::OsdRequest>().setPing();
  REQUIRE(*world.await(client.node, rpcClient.call(std::move(m), 5s)));
  world.await(client.node, rpcClient.close());
  CHECK(echo.handled == 1);

  // The same two hellos and the same request, on a new connection.
  const auto statuses = world.await(thief.node, replay(thief.env, {"server", 7000}, tapped.sent));
  CHECK(*statuses == std::vector<uint16_t>{0, static_cast<uint16_t>(Errc::kPermission)});
  CHECK(echo.handled == 1);
  world.await(server.node, rpc.close());
}

TEST_CASE("a connection without a proof ends when the server learns that a key is required") {
  ScratchDir dir;
  SimWorld world(1);
  End server(world, "server", ""), stranger(world, "stranger", "");
  stranger.env.keys = nullptr;
  Echo echo;
  RpcServer rpc(server.env, echo);
  REQUIRE(rpc.start({"0.0.0.0", 7000}));
  RpcClient::Options options;
  options.to = {"server", 7000};
  RpcClient client(stranger.env, options);
  auto served = [&] {
    OutMessage m;
    m.body<schema::OsdRequest>().setPing();
    return world.await(stranger.node, client.call(std::move(m), 5s))->has_value();
  };
  CHECK(served());
  REQUIRE(server.keys.adopt(keyFile(dir, "a", keyLine('a'))));
  server.keys.met(true);
  CHECK_FALSE(served());
  world.await(stranger.node, client.close());
  world.await(server.node, rpc.close());
}

TEST_CASE("a client key proves its id and role, with and without TLS") {
  for (const std::string host : {"server", "far"}) {
    CAPTURE(host);
    ScratchDir dir;
    SimWorld world(1);
    End server(world, "server", keyFile(dir, "key", keyLine('a') + keyLine('b')));
    Echo echo;
    RpcServer rpc(server.env, echo);
    REQUIRE(rpc.start({"0.0.0.0", 7000}));
    const Endpoint to{"server", 7000};
    const Credential laptop{KeyId{12}, KeyRole::MOUNT};
    const std::string lines = server.keys.linesOf(laptop);
    const std::string second = lines.substr(lines.find('\n') + 1);

    End client(world, host, keyFile(dir, "laptop", second));
    REQUIRE(callOnce(world, client, to));
    CHECK(echo.proven == laptop);
    refused(RpcServer(client.env, echo).start({"0.0.0.0", 7001}), Errc::kInvalid, "client key");

    for (const std::string edited : {"cairnclient1:admin:12", "cairnclient1:mount:13", "cairn1"}) {
      End other(world, host, keyFile(dir, "edited", edited + second.substr(second.rfind(':'))));
      refused(callOnce(world, other, to), Errc::kPermission, "this server's key");
    }

    // A client machine has its own key at the path that the server names.
    keyFile(dir, "key", lines);
    End unnamed(world, host, "");
    echo.proven = {};
    REQUIRE(callOnce(world, unnamed, to));
    CHECK(echo.proven == laptop);
    CHECK(server.keys.whyOutdated().contains("another name or role"));

    refused(ClusterKeys({keyFile(dir, "mixed", second + keyLine('a')), true, "", {}}).load(),
            Errc::kInvalid, "alone");
    world.await(server.node, rpc.close());
  }
}

TEST_CASE("no ping interrupts the handshake with a slow server") {
  ScratchDir dir;
  const std::string key = keyFile(dir, "a", keyLine('a'));
  SimWorld world(1);
  End server(world, "server", key), client(world, "server", key);
  Echo echo;
  RpcServer rpc(server.env, echo);
  REQUIRE(rpc.start({"0.0.0.0", 7000}));
  world.pause(server.node);
  TaskScope scope(client.env.reactor);
  // A ping is due after 2.5 s, and the hello times out after 3 s.
  scope.spawn(resumeAfter(world, client.env.reactor, server.node, 2800ms));
  CHECK(callOnce(world, client, {"server", 7000}));
  world.await(server.node, rpc.close());
}
