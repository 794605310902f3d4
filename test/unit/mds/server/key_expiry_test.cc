#include "common/cluster/key_terms.h"
#include "test/unit/mds/server/keyed_rig.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::test;

namespace {

struct KeyTermsRig : KeyedRig {
  const ClientKey& listed() { return rig.state().map().keys.all.at(KeyId{1}); }
  Errc set(const KeyTerms& terms) {
    const Got got = root.call([&](auto r) {
      auto change = r.initMutate().initKeySet();
      change.setId(1);
      terms.write(change.initTerms());
    });
    return got.code();
  }
  Errc expireIn(Duration life) {
    return set({rig.env->reactor.wallNow() + life.count(), {}, listed().terms.changedNs});
  }
  Errc allow(std::vector<std::string> networks) {
    return set({listed().terms.expiresNs, std::move(networks), listed().terms.changedNs});
  }
  void setClockAhead(Duration offset) {
    rig.node->reactor().simClock().setWallOffset(offset);
    rig.world.run(2s);
  }
  Errc use() {
    return askAs({}, key, [](auto r) { r.setStatus(); });
  }
  std::string alert() {
    rig.world.run(1s);
    const Got got = root.call([](auto r) { r.setAlerts(); });
    for (auto a : got.reply().getAlerts().getAlerts())
      if (a.getSubject() == "laptop") return a.getKind();
    return "";
  }

  ClusterKeys* key = keyFor("laptop", KeyRole::MOUNT);
};

}  // namespace

TEST_CASE_FIXTURE(KeyTermsRig, "key terms: a key that a wrong clock expired can be extended") {
  Client mount(rig.world);
  mount.env.keys = key;
  REQUIRE(mount.openSession().code() == Errc::kOk);
  CHECK(expireIn(-1s) == Errc::kInvalid);
  REQUIRE(expireIn(1h) == Errc::kOk);
  const KeyTerms first = listed().terms;
  setClockAhead(9000h);
  CHECK(rig.state().map().fenced(SessionId{mount.session}));
  setClockAhead(0h);
  restart();
  CHECK(set(first) == Errc::kOk);
  CHECK(use() == Errc::kAccess);
  CHECK(expireIn(2h) == Errc::kOk);
  CHECK(set(first) == Errc::kStale);  // like an expiry that the extension has overtaken
  CHECK(use() == Errc::kOk);
}

TEST_CASE_FIXTURE(KeyTermsRig, "key terms: an overdue key gets no answer") {
  REQUIRE(expireIn(1500ms) == Errc::kOk);
  SUBCASE("after a start") {
    rig.stopMds();
    rig.world.run(2s);
    rig.startMds();
    rig.env->keys = keys.ofCluster();
    CHECK(isExpired(listed()));
    CHECK(use() == Errc::kAccess);
  }
  SUBCASE("before the expiry is in the log") {
    rig.node->reactor().simClock().setWallOffset(1h);
    CHECK(use() == Errc::kUnavailable);
  }
}

TEST_CASE_FIXTURE(KeyTermsRig, "key terms: no session opens while an OSD lacks the extension") {
  REQUIRE(expireIn(1h) == Errc::kOk);
  setClockAhead(2h);
  rig.osds[0]->takesMaps = false;
  root.start(
      [&](auto r) {
        auto change = r.initMutate().initKeySet();
        change.setId(1);
        KeyTerms{0, {}, listed().terms.changedNs}.write(change.initTerms());
      },
      std::make_shared<std::optional<Got>>());
  REQUIRE(rig.until([&] { return !isExpired(listed()); }));
  Client mount(rig.world);
  mount.env.keys = key;
  const auto opened = mount.startAsk([](auto r) { r.initMutate().initSessionOpen(); });
  rig.world.run(500ms);
  CHECK_FALSE(opened->has_value());
  SUBCASE("the OSD catches up") {
    rig.osds[0]->takesMaps = true;
  }
  SUBCASE("the OSD dies") {
    rig.osds[0]->stopBeating();
  }
  REQUIRE(rig.until([&] { return opened->has_value(); }));
  CHECK((*opened)->code() == Errc::kOk);
}

TEST_CASE_FIXTURE(KeyTermsRig, "key terms: opens that wait for an OSD keep the session limit") {
  rig.options.server.maxSessions = 2;
  restart();
  REQUIRE(expireIn(1h) == Errc::kOk);
  Client first(rig.world, "first"), second(rig.world, "second"), third(rig.world, "third");
  first.env.keys = second.env.keys = third.env.keys = key;
  REQUIRE(first.openSession().code() == Errc::kOk);
  rig.osds[0]->takesMaps = false;
  root.start(
      [&](auto r) {
        auto change = r.initMutate().initKeySet();
        change.setId(1);
        KeyTerms{0, {}, listed().terms.changedNs}.write(change.initTerms());
      },
      std::make_shared<std::optional<Got>>());
  REQUIRE(rig.until([&] { return listed().terms.expiresNs == 0; }));
  const auto open = [](auto r) { r.initMutate().initSessionOpen(); };
  const auto a = second.startAsk(open), b = third.startAsk(open);
  rig.world.run(500ms);
  CHECK(rig.state().sessions().size() == 1);
  rig.osds[0]->takesMaps = true;
  REQUIRE(rig.until([&] { return a->has_value() && b->has_value(); }));
  CHECK(rig.state().sessions().size() == 2);
}

TEST_CASE_FIXTURE(KeyTermsRig, "key terms: a revoked or replaced key cannot be extended") {
  REQUIRE(expireIn(1h) == Errc::kOk);
  setClockAhead(2h);
  SUBCASE("revoked") {
    REQUIRE(revoke("laptop") == Errc::kOk);
  }
  SUBCASE("replaced") {
    keyFor("laptop", KeyRole::MOUNT);
  }
  CHECK(expireIn(1h) == Errc::kNotFound);
  CHECK(use() == Errc::kAccess);
}

TEST_CASE_FIXTURE(KeyTermsRig, "key terms: a merge keeps the later state, in either order") {
  std::vector<ClientKeys> states;
  const auto note = [&](Errc result) {
    REQUIRE(result == Errc::kOk);
    states.push_back(rig.state().map().keys);
  };
  note(use());
  note(expireIn(1h));
  note(allow({"10.0.0.0/8"}));
  setClockAhead(2h);
  note(Errc::kOk);
  setClockAhead(-5h);
  note(expireIn(1h));
  note(revoke("laptop"));
  for (size_t a = 0; a < states.size(); ++a)
    for (size_t b = 0; b < states.size(); ++b) {
      ClientKeys merged = states[a];
      merged.merge(states[b]);
      CHECK((merged.all == states[std::max(a, b)].all));
    }
}

TEST_CASE_FIXTURE(KeyTermsRig, "key terms: only a long-lived key in use causes an alert") {
  REQUIRE(expireIn(40 * 24h) == Errc::kOk);
  setClockAhead(31 * 24h);
  CHECK(alert() == "");
  REQUIRE(use() == Errc::kOk);
  CHECK(alert() == "key-expiring");
  setClockAhead(29 * 24h);
  CHECK(alert() == "");
  setClockAhead(39 * 24h);
  REQUIRE(allow({"10.0.0.0/8"}) == Errc::kOk);
  CHECK(alert() == "key-expiring");
  setClockAhead(40 * 24h);
  CHECK(alert() == "key-expired");
  setClockAhead(42 * 24h);
  CHECK(alert() == "");
  REQUIRE(expireIn(25h) == Errc::kOk);
  setClockAhead(43 * 24h);
  REQUIRE(use() == Errc::kOk);
  CHECK(alert() == "");
}

TEST_CASE_FIXTURE(KeyTermsRig, "key terms: new networks cut off only the clients outside") {
  Client inside(rig.world, "10.0.0.5"), outside(rig.world, "10.0.1.5");
  Peer tool(rig.world, "10.0.1.6", {});
  inside.env.keys = outside.env.keys = tool.env.keys = key;
  const auto status = [](auto r) { r.setStatus(); };
  REQUIRE(allow({"fd00::/8", "10.0.0.0/16"}) == Errc::kOk);
  for (Client* client : {&inside, &outside}) {
    REQUIRE(client->openSession().code() == Errc::kOk);
    REQUIRE(client->getattr(kRootInode).code() == Errc::kOk);
  }
  REQUIRE(tool.call(status).code() == Errc::kOk);
  REQUIRE(allow({"10.0.0.0/24"}) == Errc::kOk);
  CHECK(rig.state().map().fenced(SessionId{outside.session}));
  CHECK(tool.call(status).code() == Errc::kAccess);
  restart();
  REQUIRE(inside.reclaim({}).code() == Errc::kOk);
  CHECK(askAs({Role::CLIENT, {}, inside.session}, key, status) == Errc::kSessionExpired);
  CHECK(inside.rpc->isConnected());
}

TEST_CASE_FIXTURE(KeyTermsRig, "key terms: networks are checked, and match only their family") {
  for (const char* bad : {"", "host/8", "10.0.0.0/33", "::ffff:10.0.0.0/120"})
    CHECK(allow({bad}) == Errc::kInvalid);
  const std::string longest = "fd00:0000:0000:0000:0000:0000:100.100.100.100/8";
  CHECK(allow(std::vector(kMaxKeyNetworks + 1, longest)) == Errc::kInvalid);
  REQUIRE(expireIn(1h) == Errc::kOk);
  REQUIRE(allow(std::vector(kMaxKeyNetworks, longest)) == Errc::kOk);
  CHECK(allowsAddress(listed().terms, "[fd12::1]:5"));
  for (const char* other : {"[fe80::1]:5", "253.0.0.1:5", "a client of /run/socket", ""})
    CHECK_FALSE(allowsAddress(listed().terms, other));
  setClockAhead(2h);
  CHECK(isExpired(listed()));
}
