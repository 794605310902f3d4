// An MDS that requires a key, and helpers to create and use client keys.
#pragma once

#include "test/unit/common/wire/test_keys.h"
#include "test/unit/mds/server/fixture.h"

namespace cairn::mds::test {

struct KeyedRig {
  using Role = schema::Hello::Role;
  KeyedRig() {
    rig.env->keys = keys.ofCluster();
    rig.startOsds(3);
  }
  Errc create(const std::string& name, Credential key, InodeId realm = {},
              const KeyUser& user = {}) {
    return root
        .call([&](auto r) {
          auto create = r.initMutate().initKeyCreate();
          create.setName(name);
          create.setId(key.id.value);
          create.setRole(key.role);
          if (key.isOfUser()) user.write(create.initUser());
          create.setRealm(realm.value);
          create.initPermitSecret(kSecretBytes)[0] = static_cast<uint8_t>(key.id.value);
        })
        .code();
  }
  ClusterKeys* keyFor(const std::string& name, KeyRole role, InodeId realm = {},
                      const KeyUser& user = {}) {
    const Credential key{KeyId{++lastId}, role};
    REQUIRE(create(name, key, realm, user) == Errc::kOk);
    return keys.of(key);
  }
  Errc revoke(const std::string& name) {
    return root.call([&](auto r) { r.initMutate().setKeyRevoke(name); }).code();
  }
  void restart() {
    rig.restartMds(sim::Crash::kProcess);
    rig.env->keys = keys.ofCluster();
    rig.world.run(100ms);
  }
  Errc askAs(Identity self, ClusterKeys* key, const Peer::Fill& fill) {
    Peer peer(rig.world, "other", self);
    peer.env.keys = key;
    return peer.call(fill).code();
  }

  TestKeys keys;
  Rig rig;
  Peer root{rig.world, "root", {}};
  uint64_t lastId = 0;
};

}  // namespace cairn::mds::test
