#include "test/unit/mds/state/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::statetest;

namespace {

Errc createKey(Mds& mds, const std::string& name, uint64_t id, KeyRole role = KeyRole::MOUNT) {
  const Answer answer = mds.run([&](auto m) {
    auto create = m.initKeyCreate();
    create.setName(name);
    create.setId(id);
    create.setRole(role);
  });
  return answer.code();
}

void mergeFoundKeys(Mds& mds, const ClientKeys& keys) {
  ClusterMap found = mds->map();
  found.keys = keys;
  REQUIRE(mds.run([](auto m) { m.setMapLost(); }).ok());
  REQUIRE(mds.run([&](auto m) { found.write(m.initMapFound()); }).ok());
}

}  // namespace

TEST_CASE("client keys: a name is free after its revocation, and an older map does not undo that") {
  Mds mds;
  CHECK(createKey(mds, "a", 0) == Errc::kInvalid);
  CHECK(createKey(mds, "a", 1, KeyRole::CLUSTER) == Errc::kInvalid);
  CHECK(createKey(mds, "a", 1) == Errc::kOk);
  CHECK(createKey(mds, "a", 1) == Errc::kOk);
  CHECK(createKey(mds, "a", 2) == Errc::kExists);
  const ClientKeys older = mds->map().keys;
  CHECK(mds.run([](auto m) { m.setKeyRevoke("a"); }).ok());
  CHECK(createKey(mds, "a", 2) == Errc::kOk);
  mergeFoundKeys(mds, older);
  mds.reopen();
  CHECK_FALSE(mds->map().keys.checkValid(KeyId{1}));
  CHECK(mds->map().keys.checkValid(KeyId{2}));
}

TEST_CASE("client keys: a full list drops the key that was revoked first") {
  Mds mds;
  ClientKeys full;
  for (KeyId id{1}; id.value <= ClientKeys::kMaxKeys; ++id.value)
    full.all[id] = {id, std::to_string(id.value)};
  mergeFoundKeys(mds, full);
  CHECK(createKey(mds, "new", 9999) == Errc::kNoSpace);
  for (const char* name : {"8", "7"}) CHECK(mds.run([&](auto m) { m.setKeyRevoke(name); }).ok());
  CHECK(createKey(mds, "new", 9999) == Errc::kOk);
  mds.reopen();
  CHECK(mds->map().keys.all.contains(KeyId{7}));
  CHECK_FALSE(mds->map().keys.all.contains(KeyId{8}));
  CHECK_FALSE(mds->map().keys.checkValid(KeyId{8}));
}
