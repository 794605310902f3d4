// A modified client with a user key. test/system/test_user_keys.py compares the rules with Linux.
#include "test/unit/mds/server/hostile_requests.h"
#include "test/unit/mds/server/keyed_rig.h"
#include "test/unit/mds/server/lease_client.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::test;

namespace {

struct UserRig : KeyedRig {
  UserRig() {
    REQUIRE(admin.openSession().code() == Errc::kOk);
    shared = directory(kRootInode, "y", 01777);
    closed = directory(kRootInode, "x", 0700);
    inner = directory(closed, "y", 0777);
    secret = file(inner, "x", 0666);
    user.env.keys = keyFor("user", KeyRole::USER_MOUNT, kRootInode, account);
    REQUIRE(KeyUser::read(user.openSession().reply().getUser()) == account);
  }

  InodeId chmod(InodeId ino, uint32_t mode) {
    REQUIRE(admin.mutate(changes::chmod(ino, mode)).code() == Errc::kOk);
    return ino;
  }
  InodeId directory(InodeId in, const char* name, uint32_t mode) {
    return chmod(inoOf(admin.makeDirectory(in, name)), mode);
  }
  InodeId file(InodeId in, const char* name, uint32_t mode) {
    return chmod(inoOf(admin.create(in, name)), mode);
  }
  uint32_t snapshot(InodeId dir, const char* name) {
    return viewOf(inoOf(admin.makeDirectory(inView(kListView, dir), name)));
  }
  // What an OSD would allow with the permit that the user gets for the file.
  DataAccess accessTo(InodeId ino, uint64_t pass = 0) {
    const Got got = user.ask([&](auto r) {
      r.setPass(pass);
      r.initChunks().setIno(ino.value);
      r.getChunks().setCount(1);
    });
    if (got.code() == Errc::kAccess) return DataAccess::kNone;
    const auto reply = got.reply().getChunks();
    const auto chunk = reply.getChunks()[0];
    return rig.state().map().keys.validNamed("user")->accessBy(
        reply.getPermits()[0].getChunk(), PoolId{chunk.getPool()}, ChunkId{chunk.getChunk()});
  }
  void checkOutOfReach(Client& client, InodeId ino) {
    CAPTURE(ino.value);
    for (const auto& query : queriesOf(ino.value, shared)) {
      bool reclaims = false;
      const Errc code = client
                            .ask([&](auto r) {
                              query(r);
                              reclaims = r.isReclaim();
                              if (r.isTrashList()) r.getTrashList().setVia(ino.value);
                            })
                            .code();
      if (!reclaims) CHECK(code == Errc::kAccess);
    }
    for (const auto& change : changesOf(ino, shared)) {
      Errc expected = Errc::kAccess;
      const Errc code = client
                            .mutate([&](auto m) {
                              change(m);
                              if (m.isTrashPurge()) m.getTrashPurge().setVia(ino.value);
                              if (m.isSetLayout() || m.isProtect()) expected = Errc::kPermission;
                              if (m.isAccessed()) expected = Errc::kOk;
                            })
                            .code();
      CHECK(code == expected);
    }
  }

  const KeyUser account{1000, {100, 200}};
  Client admin{rig.world}, user{rig.world};
  InodeId shared, closed, inner, secret;
};

}  // namespace

TEST_CASE_FIXTURE(UserRig, "user keys: an inode's number does not lead past a closed directory") {
  const InodeId linked = file(inner, "linked", 0666), unlinked = file(shared, "unlinked", 0666);
  REQUIRE(admin.mutate(changes::link(linked, closed, "link")).code() == Errc::kOk);
  REQUIRE(admin.unlink(shared, "unlinked").code() == Errc::kOk);
  const uint32_t all = snapshot(kRootInode, "all"), below = snapshot(inner, "below");
  restart();
  REQUIRE(user.reclaim({}).code() == Errc::kOk);
  for (InodeId ino : {inner, secret, linked, unlinked, inView(all, inner), inView(all, secret),
                      inView(below, inner), inView(below, secret), inView(below, shared)})
    checkOutOfReach(user, ino);
  CHECK(user.lookup(inView(kListView, closed), "all").code() == Errc::kAccess);
  CHECK(user.getattr(inView(all, shared)).code() == Errc::kOk);
  CHECK(user.ask([](auto r) { r.setResolve("/x/y/x"); }).code() == Errc::kPermission);
}

TEST_CASE_FIXTURE(UserRig, "user keys: a directory without the right to search gives no passes") {
  chmod(closed, 0755);
  for (uint32_t mode : {0744, 0755}) {
    chmod(inner, mode);
    const Got listing = user.ask([&](auto r) {
      r.initReaddir().setIno(inner.value);
      r.getReaddir().setLimit(3);
      r.getReaddir().setPlus(true);
    });
    CHECK(listing.reply().getReaddir().getEntries()[2].hasAttr() == (mode == 0755));
  }
}

TEST_CASE_FIXTURE(UserRig, "user keys: a pass follows one file, and the file's mode still counts") {
  const InodeId ino = file(shared, "f", 0666);
  const uint64_t pass = user.lookup(shared, "f").reply().getEntry().getAttr().getPass();
  REQUIRE(admin.mutate(changes::rename(shared, "f", closed, "f")).code() == Errc::kOk);
  CHECK(accessTo(ino) == DataAccess::kNone);
  CHECK(accessTo(ino, pass) == DataAccess::kWrite);
  CHECK(accessTo(secret, pass) == DataAccess::kNone);
  CHECK(accessTo(chmod(ino, 0600), pass) == DataAccess::kNone);
}

TEST_CASE_FIXTURE(UserRig, "user keys: permits to write need a plain, live, writable file") {
  const InodeId ino = file(shared, "f", 0666);
  CHECK(accessTo(inView(snapshot(shared, "s"), ino)) == DataAccess::kRead);
  for (uint32_t mode : {0644, 04777, 02777}) {
    CHECK(accessTo(chmod(ino, mode)) == DataAccess::kRead);
    CHECK(user.allocate(ino, 1).code() == Errc::kAccess);
  }
  CHECK(user.allocate(chmod(ino, 0622), 1).code() == Errc::kAccess);
  CHECK(accessTo(chmod(ino, 0777)) == DataAccess::kWrite);
  REQUIRE(admin.mutate(changes::setxattr(ino, "security.capability", "x")).code() == Errc::kOk);
  CHECK(accessTo(ino) == DataAccess::kRead);
}

TEST_CASE_FIXTURE(UserRig, "user keys: a repeated change gets its reply, and nothing more") {
  LeaseClient mount(rig.world, "mount");
  mount.env.keys = user.env.keys;
  REQUIRE(mount.openSession().code() == Errc::kOk);
  const uint64_t seq = mount.nextSeq;
  const InodeId made = inoOf(mount.makeDirectory(shared, "d"));
  chmod(shared, 0700);
  CHECK(inoOf(mount.mutate(changes::makeDirectory(shared, "d"), seq)) == made);
  CHECK_FALSE(mount.mutate(changes::unlink(inner, "x"), seq).reply().hasChanged());
  CHECK(rig.state().lookup(inner, "x"));
}

TEST_CASE_FIXTURE(UserRig, "user keys: a writer that waits behind a chmod gets no lease") {
  const InodeId ino = file(shared, "f", 0666);
  LeaseClient mount(rig.world, "mount"), slow(rig.world, "slow");
  mount.env.keys = user.env.keys;
  for (LeaseClient* c : {&mount, &slow}) REQUIRE(c->openSession().code() == Errc::kOk);
  REQUIRE(slow.lease(ino, false).code() == Errc::kOk);
  slow.answers = false;
  admin.startMutate(changes::chmod(ino, 0644));
  rig.world.run(50ms);
  const auto lease = mount.startLease(ino, true);
  rig.world.run(50ms);
  REQUIRE_FALSE(lease->has_value());
  slow.giveBack(ino);
  rig.world.run(200ms);
  CHECK(lease->value().code() == Errc::kAccess);
}

TEST_CASE_FIXTURE(UserRig, "user keys: a false reclaim takes nothing from a writer") {
  const InodeId ino = file(shared, "f", 0600);
  const auto reclaim = [&](Client& client, bool withLock) {
    return client
        .ask([&](auto r) {
          auto all = r.initReclaim();
          all.initWrite(1).set(0, ino.value);
          if (&client == &user) all.initRead(1).set(0, ino.value);
          for (auto lock : all.initLocks(withLock ? 1 : 0)) {
            lock.setIno(ino.value);
            lock.setSpace(schema::LockSpace::RANGE);
            lock.setType(schema::LockType::WRITE);
          }
          all.setLast(true);
        })
        .code();
  };
  for (bool withLock : {false, true}) {
    restart();
    REQUIRE(reclaim(user, withLock) == Errc::kOk);
    REQUIRE(reclaim(admin, withLock) == Errc::kOk);
    CHECK(admin.mutate(changes::commit(ino, 1)).code() == Errc::kOk);
  }
}

TEST_CASE_FIXTURE(UserRig, "user keys: a reclaim gives write leases only on regular files") {
  const InodeId regular = file(shared, "f", 0666);
  const InodeId reserved{admin.mutate([](auto m) { m.setReserveInodes(1); }).reply().getId()};
  const InodeId future{reserved.value + 1};
  for (InodeId ino : {regular, shared, reserved, future}) {
    CAPTURE(ino.value);
    restart();
    const Got got = user.ask([&](auto r) {
      r.initReclaim().initWrite(1).set(0, ino.value);
      r.getReclaim().setLast(true);
    });
    REQUIRE(got.code() == Errc::kOk);
    CHECK(rig.mds->server().leases().table().held(SessionId{user.session}, ino) ==
          (ino == regular ? LeaseMode::kWrite : LeaseMode::kNone));
  }
}

TEST_CASE_FIXTURE(UserRig, "user keys: a key with a directory reaches nothing outside of it") {
  chmod(closed, 0777);
  const uint32_t view = snapshot(kRootInode, "s");
  Client confined(rig.world);
  confined.env.keys = keyFor("confined", KeyRole::USER_MOUNT, shared, account);
  REQUIRE(confined.openSession().reply().getRealm() == shared.value);
  for (InodeId ino : {kRootInode, secret, inView(view, kRootInode), inView(view, secret)})
    checkOutOfReach(confined, ino);
  for (InodeId top : {shared, inView(view, shared)}) {
    CHECK(confined.getattr(top).code() == Errc::kOk);
    CHECK(confined.lookup(top, "..").code() == Errc::kAccess);
  }
}

TEST_CASE_FIXTURE(UserRig, "user keys: random requests change no file of another user") {
  const InodeId readable = file(shared, "x", 0644);
  const InodeId firstOwn = inoOf(user.create(shared, "y"));
  snapshot(kRootInode, "s");
  const auto versions = [&] {
    std::vector<uint64_t> all;
    for (InodeId ino : {kRootInode, closed, inner, secret, readable})
      all.push_back(rig.state().inode(ino)->changeVersion);
    return all;
  };
  const auto before = versions();
  RandomFields random(1);
  size_t accepted = 0;
  for (int n = 0; n < 15000; ++n) {
    const Got got = sendRandom(user, random);
    if (!got.result || (!got.reply().isEntry() && !got.reply().isAttr())) continue;
    ++accepted;
    const auto attr =
        got.reply().isEntry() ? got.reply().getEntry().getAttr() : got.reply().getAttr();
    const InodeId ino = liveOf(InodeId{attr.getIno()});
    REQUIRE((ino != inner && ino != secret));
    if (ino >= firstOwn) REQUIRE((attr.getUid() == account.uid && account.inGroup(attr.getGid())));
  }
  CHECK(accepted > 100);
  CHECK(versions() == before);
}
