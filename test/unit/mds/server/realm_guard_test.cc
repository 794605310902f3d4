#include "common/base/snapshot_inodes.h"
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

  // One request for each field that names an inode, with `ino` in that field.
  [[nodiscard]] std::vector<Peer::Fill> queriesOf(uint64_t ino) const {
    using R = schema::MdsRequest::Builder;
    const auto lock = [ino](schema::FileLock::Builder l) {
      l.setIno(ino);
      l.setSpace(schema::LockSpace::RANGE);
      l.setType(schema::LockType::READ);
    };
    return {[=](R r) { r.initLookup().setParent(ino); },
            [=](R r) { r.setGetattr(ino); },
            [=](R r) { r.initReaddir().setIno(ino); },
            [=](R r) { r.setReadlink(ino); },
            [=](R r) {
              r.initGetxattr().setIno(ino);
              r.getGetxattr().initName(1)[0] = 'x';
            },
            [=](R r) { r.setListxattr(ino); },
            [=](R r) { r.initOpen().setIno(ino); },
            [=](R r) { r.initChunks().setIno(ino); },
            [=](R r) { r.initLease().setIno(ino); },
            [=](R r) {
              r.setStatfs();
              r.setStatfsOf(ino);
            },
            [=](R r) { r.initQuotaReserve().setIno(ino); },
            [=, this](R r) {
              r.initTrashList().setDir(ino);
              r.getTrashList().setVia(realm.value);
            },
            [=](R r) { lock(r.initLock().initLock()); },
            [=](R r) { lock(r.initLockTest()); },
            [=](R r) { lock(r.initReclaim().initLocks(1)[0]); },
            [=](R r) { r.initReclaim().initOpen(1).set(0, ino); },
            [=](R r) { r.initReclaim().initRead(1).set(0, ino); },
            [=](R r) { r.initReclaim().initWrite(1).set(0, ino); }};
  }
  [[nodiscard]] std::vector<Change> changesOf(InodeId ino) const {
    using M = schema::Mutation::Builder;
    return {changes::create(ino, "x"),
            changes::unlink(ino, "x"),
            changes::rename(ino, "x", realm, "x"),
            changes::rename(realm, "x", ino, "x"),
            changes::link(ino, realm, "x"),
            changes::link(realm, ino, "x"),
            changes::chmod(ino, 0),
            changes::setxattr(ino, "user.x", ""),
            changes::removexattr(ino, "user.x"),
            changes::commit(ino, 1),
            changes::allocate(ino, 1),
            changes::accessed({realm, ino}, 1),
            [=](M m) { m.initRemoveChunks().setIno(ino.value); },
            [=](M m) { m.initTailCleaned().setIno(ino.value); },
            [=](M m) { m.initSetLayout().setIno(ino.value); },
            [=](M m) { m.initAudit().setIno(ino.value); },
            [=](M m) { m.initTrashPurge().setDir(ino.value); },
            [=](M m) {
              m.initTrashRestore().setDir(ino.value);
              m.getTrashRestore().initName(1)[0] = 'x';
            }};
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
  restart();
  REQUIRE(tenant.reclaim({}).code() == Errc::kOk);
  const InodeId future = rig.state().nextInode();
  for (InodeId ino : {kRootInode, other, file, snapshot, inView(viewOf(snapshot), file), future}) {
    CAPTURE(ino.value);
    const Errc refusal = ino == future ? Errc::kStale : Errc::kAccess;
    for (const auto& query : queriesOf(ino.value)) CHECK(tenant.ask(query).code() == refusal);
    for (const auto& change : changesOf(ino)) CHECK(tenant.mutate(change).code() == refusal);
  }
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
        key.permitFor(PoolId{chunk.getPool()}, ChunkId{chunk.getChunk()}));
  const auto hasSecret = [](schema::ClusterMap::Reader map) {
    return map.getKeys()[0].hasPermitSecret();
  };
  CHECK_FALSE(hasSecret(tenant.ask([](auto r) { r.setMap(0); }).reply().getMap().getMap()));
  CHECK_FALSE(
      hasSecret(tenant.ask([](auto r) { r.initKeepalive(); }).reply().getKeepalive().getMap()));
  CHECK_FALSE(hasSecret(root.call([](auto r) { r.setStatus(); }).reply().getStatus().getMap()));
}
