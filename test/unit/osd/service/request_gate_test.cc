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
