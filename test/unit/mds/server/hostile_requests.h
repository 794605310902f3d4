// Requests that only a modified client would send, for tests of confined keys.
#pragma once

#include <sys/stat.h>

#include "common/base/snapshot_inodes.h"
#include "mds/server/admission.h"
#include "test/unit/mds/server/fixture.h"
// clang-format off
#include <capnp/dynamic.h>
#include <random>
// clang-format on

namespace cairn::mds::test {

// One request for each field that names an inode, with `ino` in that field. `own` is a directory
// that the sender may use.
inline std::vector<Peer::Fill> queriesOf(uint64_t ino, InodeId own) {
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
          [=](R r) {
            r.initTrashList().setDir(ino);
            r.getTrashList().setVia(own.value);
          },
          [=](R r) { lock(r.initLock().initLock()); },
          [=](R r) { lock(r.initLockTest()); },
          [=](R r) { lock(r.initReclaim().initLocks(1)[0]); },
          [=](R r) { r.initReclaim().initOpen(1).set(0, ino); },
          [=](R r) { r.initReclaim().initRead(1).set(0, ino); },
          [=](R r) { r.initReclaim().initWrite(1).set(0, ino); }};
}
inline std::vector<Change> changesOf(InodeId ino, InodeId own) {
  using M = schema::Mutation::Builder;
  return {changes::create(ino, "x"),
          changes::unlink(ino, "x"),
          changes::rename(ino, "x", own, "x"),
          changes::rename(own, "x", ino, "x"),
          changes::link(ino, own, "x"),
          changes::link(own, ino, "x"),
          changes::chmod(ino, 0),
          changes::setxattr(ino, "user.x", ""),
          changes::removexattr(ino, "user.x"),
          changes::commit(ino, 1),
          changes::allocate(ino, 1),
          changes::accessed({own, ino}, 1),
          [=](M m) { m.initRemoveChunks().setIno(ino.value); },
          [=](M m) { m.initTailCleaned().setIno(ino.value); },
          [=](M m) { m.initProtect().setIno(ino.value); },
          [=](M m) { m.initSetLayout().setIno(ino.value); },
          [=](M m) { m.initAudit().setIno(ino.value); },
          [=](M m) { m.initTrashPurge().setDir(ino.value); },
          [=](M m) {
            m.initTrashRestore().setDir(ino.value);
            m.getTrashRestore().initName(1)[0] = 'x';
          }};
}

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
    const uint64_t anySize = dice_() >> below(64);
    const auto view = below(2) == 0 ? kListView : below(3);
    const uint64_t odd[] = {UINT64_MAX, kSerialsEnd - 1, anySize, S_IFDIR,
                            inView(view, InodeId{below(8)}).value};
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

inline void openAnotherSession(Client& client) {
  client.rpc->setIdentity({schema::Hello::Role::CLIENT, kCluster, 0});
  client.rpc->disconnect();
  REQUIRE(client.openSession().code() == Errc::kOk);
}

inline Got sendRandom(Client& client, RandomFields& random) {
  const auto change = [&](schema::Mutation::Builder m) {
    do random.fill(m);
    while (m.isSessionOpen());
  };
  const auto query = [&](schema::MdsRequest::Builder b) {
    do random.fill(b);
    while (b.isSessionClose() || b.isMutate());
    b.setSession(client.session);
  };
  Got got = random.below(3) == 0
                ? client.ask(query)
                : client.mutate(change, random.below(4) == 0 ? client.nextSeq - 1 : 0);
  // This client may claim leases, but answers no recall.
  if (got.code() == Errc::kTimeout || got.code() == Errc::kSessionExpired)
    openAnotherSession(client);
  return got;
}

}  // namespace cairn::mds::test
