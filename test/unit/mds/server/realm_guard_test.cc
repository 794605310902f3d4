#include "common/base/snapshot_inodes.h"
#include "mds/server/admission.h"
#include "test/unit/mds/server/keyed_rig.h"
// clang-format off
#include <capnp/dynamic.h>
#include <random>
// clang-format on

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

// Fills any message from its schema, so that a new field or request is covered too. The values are
// mostly small, and thus often name an inode or an entry that exists.
class RandomFields {
 public:
  explicit RandomFields(uint64_t seed) : dice_(seed) {}

  void fill(capnp::DynamicStruct::Builder message) {
    for (auto field : message.getSchema().getNonUnionFields())
      if (below(4) != 0) set(message, field);
    if (auto members = message.getSchema().getUnionFields(); members.size() != 0)
      set(message, members[below(below(2) == 0 ? std::min(members.size(), 10u) : members.size())]);
  }
  uint32_t below(uint32_t end) { return static_cast<uint32_t>(dice_() % end); }

 private:
  uint64_t number() {
    const uint64_t odd[] = {UINT64_MAX, kSerialsEnd - 1, dice_() >> below(64), S_IFDIR,
                            inView(below(2) == 0 ? kListView : below(3), InodeId{below(8)}).value};
    return below(4) == 0 ? odd[below(5)] : below(below(2) == 0 ? 3 : 12);
  }

  void set(capnp::DynamicStruct::Builder message, capnp::StructSchema::Field field) {
    const capnp::Type type = field.getType();
    const char* const names[] = {"x", "y", "z", "s", "..", ".snap", "user.x"};
    message.clear(field);
    if (type.isBool()) message.set(field, below(2) == 0);
    if (type.isUInt64()) message.set(field, number());
    if (type.isInt64()) message.set(field, static_cast<int64_t>(number()));
    if (type.isUInt32()) message.set(field, static_cast<uint32_t>(number()));
    if (type.isEnum())
      message.set(field, capnp::DynamicEnum(type.asEnum(), static_cast<uint16_t>(below(3))));
    if (type.isData() || type.isText()) message.set(field, names[below(7)]);
    if (type.isStruct()) fill(message.init(field).as<capnp::DynamicStruct>());
    if (!type.isList()) return;
    auto list = message.init(field, below(3)).as<capnp::DynamicList>();
    for (uint32_t i = 0; i < list.size(); ++i) {
      if (type.asList().getElementType().isUInt64()) list.set(i, number());
      if (type.asList().getElementType().isStruct()) fill(list[i].as<capnp::DynamicStruct>());
    }
  }

  std::mt19937_64 dice_;
};

void openAnotherSession(Client& client) {
  client.rpc->setIdentity({schema::Hello::Role::CLIENT, kCluster, 0});
  client.rpc->disconnect();
  REQUIRE(client.openSession().code() == Errc::kOk);
}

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
        key.permitFor(PoolId{chunk.getPool()}, ChunkId{chunk.getChunk()}));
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
      const auto change = [&](schema::Mutation::Builder m) {
        do random.fill(m);
        while (m.isSessionOpen());
      };
      const auto query = [&](schema::MdsRequest::Builder b) {
        do random.fill(b);
        while (b.isSessionClose() || b.isMutate());
        b.setSession(r.tenant.session);
      };
      const Got got =
          n % 3 == 0 ? r.tenant.ask(query)
                     : r.tenant.mutate(change, random.below(4) == 0 ? r.tenant.nextSeq - 1 : 0);
      // This client may claim leases, but answers no recall.
      if (got.code() == Errc::kTimeout || got.code() == Errc::kSessionExpired)
        openAnotherSession(r.tenant);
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
