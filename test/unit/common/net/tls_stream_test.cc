#include "common/net/tls_stream.h"

#include <doctest/doctest.h>

#include <string>

#include "common/reactor/clock.h"
#include "common/sim/sim_world.h"

using namespace cairn;
using namespace cairn::sim;

namespace {

TlsSecret secret(uint8_t of) {
  TlsSecret s;
  s.name.fill(of);
  s.key.fill(static_cast<uint8_t>(of + 1));
  return s;
}

std::string randomBytes(SeededRandom& random, size_t n) {
  std::string s(n, '\0');
  for (char& c : s) c = static_cast<char>(random.next());
  return s;
}

Task<std::unique_ptr<Stream>> accepted(SimNode& node, uint16_t port) {
  Env env = node.env();
  auto listener = env.network.listen({"0.0.0.0", port});
  REQUIRE(listener);
  auto stream = co_await (*listener)->accept();
  REQUIRE(stream);
  co_return std::move(*stream);
}

Task<std::unique_ptr<Stream>> dialled(SimNode& node, uint16_t port) {
  auto stream = co_await node.env().network.connect({"server", port}, 1s);
  REQUIRE(stream);
  co_return std::move(*stream);
}

// Echoes all input until the peer closes.
Task<Result<void>> echo(SimNode& node, uint16_t port, std::vector<TlsSecret> secrets,
                        uint64_t bytesPerKey) {
  auto below = co_await accepted(node, port);
  TlsStream stream(std::move(below), TlsStream::Role::kServer, std::move(secrets), {}, bytesPerKey);
  CO_TRY(co_await stream.handshake());
  std::string bytes(100'000, '\0');
  while (true) {
    // In two parts, of which the first is small.
    const iovec parts[2] = {{bytes.data(), 10}, {bytes.data() + 10, bytes.size() - 10}};
    auto n = co_await stream.read(parts);
    CO_TRY(n);
    if (*n == 0) co_return Result<void>{};
    const iovec back{bytes.data(), *n};
    CO_TRY(co_await stream.write({&back, 1}));
  }
}

Task<void> writeAll(Stream& stream, const std::string& bytes, SeededRandom& random) {
  for (size_t at = 0; at < bytes.size();) {
    std::vector<iovec> parts;
    for (int i = 0; i < 3 && at < bytes.size(); ++i) {
      const size_t n = std::min(bytes.size() - at, 1 + random.below(i == 1 ? 600'000 : 300));
      parts.push_back({const_cast<char*>(bytes.data()) + at, n});
      at += n;
    }
    REQUIRE(co_await stream.write(parts));
  }
}

Task<Result<std::string>> exchange(SimNode& node, uint16_t port, TlsSecret with, std::string bytes,
                                   uint64_t bytesPerKey) {
  auto below = co_await dialled(node, port);
  TlsStream stream(std::move(below), TlsStream::Role::kClient, {with}, {}, bytesPerKey);
  CO_TRY(co_await stream.handshake());
  SeededRandom random(bytes.size());
  TaskScope scope(node.env().reactor);
  scope.spawn(writeAll(stream, bytes, random));
  std::string back;
  std::string piece(70'000, '\0');
  while (back.size() < bytes.size()) {
    const iovec part{piece.data(), piece.size()};
    auto n = co_await stream.read({&part, 1});
    if (!n || *n == 0) break;
    back.append(piece, 0, *n);
  }
  co_await scope.join();
  stream.shutdown();
  co_return back;
}

Task<void> keep(Task<Result<void>> task, Result<void>& outcome) {
  outcome = co_await std::move(task);
}

}  // namespace

TEST_CASE("bytes arrive whole and in order inside TLS, also while keys change") {
  SimWorld world(3);
  SimNode& server = world.addNode("server");
  SimNode& client = world.addNode("client");
  SeededRandom random(5);
  uint16_t port = 7000;
  for (const uint64_t bytesPerKey : {TlsStream::kBytesPerKey, uint64_t{50'000}}) {
    const std::string bytes = randomBytes(random, 3'000'000);
    Result<void> served;
    server.spawn(keep(echo(server, ++port, {secret(1), secret(5)}, bytesPerKey), served));
    auto back = *world.await(client, exchange(client, port, secret(5), bytes, bytesPerKey));
    REQUIRE(back);
    CHECK(*back == bytes);
    CHECK(world.drain(server));
    CHECK(served);
  }
}

TEST_CASE("a TLS stream knows without a read that its peer has left") {
  SimWorld world(3);
  SimNode& server = world.addNode("server");
  SimNode& client = world.addNode("client");
  std::optional<std::unique_ptr<Stream>> below;
  server.spawn(cairn::detail::storeResult(accepted(server, 7000), below));
  const auto peer = *world.await(client, dialled(client, 7000));
  REQUIRE(world.runUntil([&] { return below.has_value(); }, 1s));
  const TlsStream stream(std::move(*below), TlsStream::Role::kServer, {secret(1)});
  CHECK(!stream.peerGone());
  peer->abandon();
  CHECK(world.runUntil([&] { return stream.peerGone(); }, 1s));
}

TEST_CASE("without the secret the handshake fails at both ends, and other connections go on") {
  SimWorld world(3);
  SimNode& server = world.addNode("server");
  SimNode& client = world.addNode("client");
  Result<void> refused, served;
  server.spawn(keep(echo(server, 7001, {secret(1)}, TlsStream::kBytesPerKey), refused));
  server.spawn(keep(echo(server, 7002, {secret(1)}, TlsStream::kBytesPerKey), served));
  TlsSecret sameName = secret(1);
  sameName.key[0] ^= 1;
  auto bad = *world.await(client, exchange(client, 7001, sameName, "x", TlsStream::kBytesPerKey));
  REQUIRE_FALSE(bad);
  CHECK(bad.error().code == Errc::kPermission);
  auto good = *world.await(client, exchange(client, 7002, secret(1), "x", TlsStream::kBytesPerKey));
  REQUIRE(good);
  CHECK(*good == "x");
  CHECK(world.drain(server));
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code == Errc::kPermission);
  CHECK(served);
}
