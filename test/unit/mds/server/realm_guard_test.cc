#include "common/base/snapshot_inodes.h"
#include "mds/server/admission.h"
#include "test/unit/mds/server/hostile_requests.h"
#include "test/unit/mds/server/keyed_rig.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::test;

namespace {

struct RealmRig : KeyedRig {
  RealmRig() {
    REQUIRE(owner.openSession().code() == Errc::kOk);
    realm = inoOf(owner.makeDirectory(kRootInode, "realm"));
    tenant.env.keys = keyFor("tenant", KeyRole::REALM_MOUNT, realm);
    REQUIRE(tenant.openSession().reply().getRealm() == realm.value);
  }

  Client owner{rig.world}, tenant{rig.world};
  InodeId realm;
};

}  // namespace

TEST_CASE_FIXTURE(RealmRig, "realms: no request reaches an inode outside") {
  const InodeId other = inoOf(owner.makeDirectory(kRootInode, "other"));
  keyFor("other", KeyRole::REALM_MOUNT, other);
  const InodeId file = inoOf(owner.create(other, "x"));
  const InodeId snapshot = inoOf(owner.makeDirectory(inView(kListView, kRootInode), "s"));
  const InodeId reserved{owner.mutate([](auto m) { m.setReserveInodes(8); }).reply().getId()};
  restart();
  REQUIRE(tenant.reclaim({}).code() == Errc::kOk);
  const InodeId future{reserved.value + 8};
  for (InodeId ino :
       {kRootInode, other, file, snapshot, inView(viewOf(snapshot), file), reserved, future}) {
    CAPTURE(ino.value);
    const Errc refusal = ino == future || ino == reserved ? Errc::kStale : Errc::kAccess;
    for (const auto& query : queriesOf(ino.value, realm))
      CHECK(tenant.ask(query).code() == refusal);
    for (const auto& change : changesOf(ino, realm)) CHECK(tenant.mutate(change).code() == refusal);
  }
  CHECK(tenant.reclaim({inView(viewOf(snapshot) + 1, file)}).code() == Errc::kAccess);
  CHECK(tenant.lookup(realm, "..").code() == Errc::kAccess);
  CHECK(tenant.lookup(inView(viewOf(snapshot), realm), "..").code() == Errc::kAccess);
  const Got listing = tenant.ask([&](auto r) {
    r.initReaddir().setIno(realm.value);
    r.getReaddir().setLimit(2);
    r.getReaddir().setPlus(true);
  });
  CHECK(listing.reply().getReaddir().getEntries()[0].hasAttr());
  CHECK_FALSE(listing.reply().getReaddir().getEntries()[1].hasAttr());
  CHECK(tenant.ask([](auto r) { r.setResolve("/other/x"); }).code() == Errc::kPermission);
}

TEST_CASE_FIXTURE(RealmRig, "realms: a repeated change gets its reply after its inode has gone") {
  const InodeId dir = inoOf(tenant.makeDirectory(realm, "d"));
  const uint64_t seq = tenant.nextSeq;
  REQUIRE(tenant.mutate(changes::chmod(dir, 0700)).code() == Errc::kOk);
  REQUIRE(owner.makeDirectory(realm, "e").code() == Errc::kOk);
  REQUIRE(owner.rename(realm, "e", "d").code() == Errc::kOk);
  CHECK(tenant.mutate(changes::chmod(dir, 0700), seq).code() == Errc::kOk);
}

TEST_CASE_FIXTURE(RealmRig, "realms: a client gets permits, but not their secret") {
  const ClientKey key = *rig.state().map().keys.validNamed("tenant");
  const Got made = tenant.create(realm, "f");
  const auto chunk = made.reply().getEntry().getChunks()[0];
  CHECK(made.reply().getEntry().getPermits()[0].getChunk() ==
        key.permitFor(PoolId{chunk.getPool()}, ChunkId{chunk.getChunk()}, DataAccess::kWrite));
  const auto hasSecret = [](schema::ClusterMap::Reader map) {
    return map.getKeys()[0].hasPermitSecret();
  };
  CHECK_FALSE(hasSecret(tenant.ask([](auto r) { r.setMap(0); }).reply().getMap().getMap()));
  CHECK_FALSE(
      hasSecret(tenant.ask([](auto r) { r.initKeepalive(); }).reply().getKeepalive().getMap()));
  CHECK_FALSE(hasSecret(root.call([](auto r) { r.setStatus(); }).reply().getStatus().getMap()));
}

TEST_CASE("realms: random requests change nothing outside, and do not stop the MDS") {
  for (uint64_t seed = 1; seed <= 4; ++seed) {
    CAPTURE(seed);
    RealmRig r;
    const InodeId file = inoOf(r.owner.create(kRootInode, "x"));
    for (const char* name : {"x", "y"}) REQUIRE(r.tenant.create(r.realm, name).code() == Errc::kOk);
    REQUIRE(r.root
                .call([&](auto b) {
                  b.initMutate().initTrashSet().setDir(r.realm.value);
                  b.getMutate().getTrashSet().setKeepSec(seed % 2 * 1000);
                })
                .code() == Errc::kOk);
    REQUIRE(r.owner.makeDirectory(inView(kListView, kRootInode), "s").code() == Errc::kOk);
    const auto outside = [&] {
      return std::pair(r.rig.state().inode(kRootInode)->changeVersion,
                       r.rig.state().inode(file)->changeVersion);
    };
    const auto before = outside();
    RandomFields random(seed);
    size_t accepted = 0;
    for (int n = 0; n < 5000; ++n) {
      const Got got = sendRandom(r.tenant, random);
      if (!got.result) continue;
      ++accepted;
      const auto reply = got.reply();
      REQUIRE(reply.getLeaseSerial() < kSerialsEnd);
      if (!reply.isEntry() && !reply.isAttr()) continue;
      const auto attr = reply.isEntry() ? reply.getEntry().getAttr() : reply.getAttr();
      for (InodeId hidden : {kRootInode, file}) REQUIRE(liveOf(InodeId{attr.getIno()}) != hidden);
    }
    CHECK(accepted > 200);
    CHECK(outside() == before);
    openAnotherSession(r.owner);
    CHECK(r.owner.create(kRootInode, "after").code() == Errc::kOk);
  }
}
