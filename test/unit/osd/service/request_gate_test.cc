#include <doctest/doctest.h>

#include "test/unit/common/wire/test_keys.h"
#include "test/unit/osd/service/cluster.h"

using namespace cairn;
using namespace cairn::osd::test;

TEST_CASE("client keys: an OSD enforces the role and the revocation, without a session") {
  for (const KeyRole role : {KeyRole::READ_ONLY, KeyRole::MOUNT, KeyRole::ADMIN}) {
    CAPTURE(roleName(role));
    using Role = schema::Hello::Role;
    const KeyId id{5};
    TestKeys keys;
    TestCluster c(1);
    REQUIRE(c.waitForActive());
    c.osd(1).env.keys = keys.ofCluster();
    c.clientEnv().keys = keys.of({id, role});
    const auto ask = [&](OutMessage request, Role as = Role::ADMIN) {
      const auto reply = c.ask(1, std::move(request), as);
      return reply ? Errc::kOk : reply.error().code;
    };
    CHECK(ask(c.readRequest(42, 0, kB)) == Errc::kUnavailable);

    c.mds.map.keys.all[id] = {id, "laptop", role};
    ++c.mds.map.epoch.value;
    CHECK(ask(c.readRequest(42, 0, kB)) == Errc::kOk);
    CHECK(ask(c.writeRequest(42, 0, bytesOf(kB, 1))) ==
          (role == KeyRole::READ_ONLY ? Errc::kReadOnly : Errc::kOk));
    OutMessage scrub = c.request(), remove = c.request();
    scrub.body<schema::OsdRequest>().initScrub();
    CHECK(ask(std::move(scrub)) == (role == KeyRole::ADMIN ? Errc::kOk : Errc::kPermission));
    remove.body<schema::OsdRequest>().initRemove();
    CHECK(ask(std::move(remove), Role::MDS) == Errc::kPermission);

    c.mds.map.keys.all[id].revokedNs = 1;
    ++c.mds.map.epoch.value;
    c.waitForMap();
    CHECK(ask(c.readRequest(42, 0, kB)) == Errc::kAccess);
  }
}

TEST_CASE("client keys: an OSD enforces the networks, also on an open connection") {
  const Credential key{KeyId{5}, KeyRole::MOUNT};
  TestKeys keys;
  TestCluster c(1);
  REQUIRE(c.waitForActive());
  c.osd(1).env.keys = keys.ofCluster();
  c.clientEnv().keys = keys.of(key);
  const auto set = [&](const KeyTerms& terms) {
    c.mds.map.keys.all[key.id] = {.id = key.id, .name = "lab", .role = key.role, .terms = terms};
    ++c.mds.map.epoch.value;
  };
  const auto read = [&] {
    const auto reply = c.ask(1, c.readRequest(42, 0, kB), schema::Hello::Role::ADMIN);
    return reply ? Errc::kOk : reply.error().code;
  };
  set({0, {"10.0.0.0/8"}, 1});
  CHECK(read() == Errc::kAccess);  // the OSD learns of the key during this request
  set({0, {}, 2});
  c.waitForMap();
  CHECK(read() == Errc::kOk);
  set({0, {"10.0.0.0/8"}, 3});
  c.waitForMap();
  CHECK(read() == Errc::kAccess);
}

TEST_CASE("client keys: an OSD gives a monitor key no data") {
  const Credential key{KeyId{5}, KeyRole::MONITOR};
  TestKeys keys;
  TestCluster c(1);
  REQUIRE(c.waitForActive());
  c.osd(1).env.keys = keys.ofCluster();
  c.clientEnv().keys = keys.of(key);
  c.mds.map.keys.all[key.id] = {key.id, "web", key.role};
  ++c.mds.map.epoch.value;
  std::array requests{c.readRequest(42, 0, kB), c.readCopyRequest(42, 0, kB),
                      c.writeRequest(42, 0, bytesOf(kB, 1))};
  for (OutMessage& request : requests) {
    const auto reply = c.ask(1, std::move(request), schema::Hello::Role::ADMIN);
    REQUIRE_FALSE(reply);
    CHECK(reply.error().message.contains("role monitor"));
  }
}

TEST_CASE("keys: an OSD serves a confined key only with the permit for that chunk") {
  using enum DataAccess;
  KeyRole role = KeyRole::REALM_MOUNT;
  SUBCASE("realm") {}
  SUBCASE("user") {
    role = KeyRole::USER_MOUNT;
  }
  const ClientKey key{.id = KeyId{5},
                      .name = "tenant",
                      .role = role,
                      .realm = InodeId{2},
                      .permitSecret = Secret{1},
                      .user = {1000, {100}}};
  ClientKey other = key;
  other.permitSecret = Secret{2};
  TestKeys keys;
  TestCluster c(1);
  REQUIRE(c.waitForActive());
  c.osd(1).env.keys = keys.ofCluster();
  c.clientEnv().keys = keys.of({key.id, key.role});
  c.mds.map.keys.all[key.id] = key;
  ++c.mds.map.epoch.value;
  const PoolId pool{c.request().body<schema::OsdRequest>().getPool()};
  const auto ask = [&](OutMessage request, uint64_t permit) {
    request.body<schema::OsdRequest>().setPermit(permit);
    const auto reply = c.ask(1, std::move(request), schema::Hello::Role::ADMIN);
    return reply ? Errc::kOk : reply.error().code;
  };
  const uint64_t right = key.permitFor(pool, ChunkId{42}, kWrite),
                 toRead = key.permitFor(pool, ChunkId{42}, kRead),
                 next = key.permitFor(pool, ChunkId{43}, kWrite);
  CHECK((toRead != right) == key.isOfUser());
  for (uint64_t permit :
       {right, toRead, toRead ^ 1, next, other.permitFor(pool, ChunkId{42}, kWrite), uint64_t{0}}) {
    const Errc writes = permit == right ? Errc::kOk : Errc::kAccess;
    const Errc reads = permit == toRead ? Errc::kOk : writes;
    CHECK(ask(c.writeRequest(42, 0, bytesOf(kB, 1)), permit) == writes);
    CHECK(ask(c.readRequest(42, 0, kB), permit) == reads);
    CHECK(ask(c.readCopyRequest(42, 0, kB), permit) == reads);
    OutMessage from = c.cloneRequest(42, 0, 43, 0, kB), to = c.cloneRequest(43, 0, 42, 0, kB);
    from.body<schema::OsdRequest>().getClone().setSourcePermit(permit);
    CHECK(ask(std::move(from), next) == reads);
    to.body<schema::OsdRequest>().getClone().setSourcePermit(next);
    CHECK(ask(std::move(to), permit) == writes);
    std::array rest{c.request(), c.request(), c.request(), c.request()};
    rest[0].body<schema::OsdRequest>().initStat().setChunk(42);
    rest[1].body<schema::OsdRequest>().initExtents().setChunk(42);
    for (auto range : {rest[2].body<schema::OsdRequest>().initZero(),
                       rest[3].body<schema::OsdRequest>().initAllocate()}) {
      range.setChunk(42);
      range.setLength(kB);
    }
    for (size_t i = 0; i < rest.size(); ++i)
      CHECK(ask(std::move(rest[i]), permit) == (i < 2 ? reads : writes));
  }
}
