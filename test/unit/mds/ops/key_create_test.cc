#include "mds/state/records.h"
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

TEST_CASE("client keys: a command of an older release cannot create a monitor key") {
  Mds mds;
  mds.rules = 22;
  CHECK(createKey(mds, "web", 1, KeyRole::MONITOR) == Errc::kInvalid);
  mds.rules = 23;
  CHECK(createKey(mds, "web", 1, KeyRole::MONITOR) == Errc::kOk);
  mds.reopen();
  CHECK(mds->map().keys.all.at(KeyId{1}).role == KeyRole::MONITOR);
}

TEST_CASE("client keys: a monitor key that an older release stored like a user key is readable") {
  std::string value = encodeClientKey({KeyId{1}, "web", KeyRole::USER_READ_ONLY});
  value[value.find("web") + 3] = static_cast<char>(KeyRole::MONITOR);
  const auto key = decodeClientKey("Mk12345678", value);
  REQUIRE(key);
  CHECK(key->role == KeyRole::MONITOR);
  CHECK(encodeClientKey(*key)[0] == 2);
}
