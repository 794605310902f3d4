// An MDS that starts on old metadata follows the journal of moves, and deletes no moved chunk.
#include "common/audit/files.h"
#include "common/schema/tiering.capnp.h"
#include "leveldb/env.h"
#include "mds/log/command_log.h"
#include "mds/state/dump.h"
#include "mds/state/keys.h"
#include "mds/tiering/journal.h"
#include "test/unit/mds/server/lease_world.h"

namespace cairn::mds::test {
namespace {

// Two pools, and a file with two chunks in the first pool.
struct MovedFile : Rig {
  static constexpr PoolId kFirst{1}, kSecond{2};
  Peer admin{world, "admin", {schema::Hello::Role::ADMIN, {}, 0}};
  InodeId file;

  MovedFile() {
    options.server.backup.interval = Duration::zero();
    useJournal("backup");
    startOsds(3);
    createPool("second", 1);
    syncAll();
    Client client(world);
    client.openSession();
    file = inoOf(client.create(kRootInode, "file"));
    REQUIRE(client.allocate(file, 2).code() == Errc::kOk);
    REQUIRE(client.release(file).code() == Errc::kOk);
  }
  void createPool(const char* name, uint32_t groups) {
    const Got made = admin.call([&](auto r) {
      auto pool = r.initMutate().initPoolCreate();
      pool.setName(name);
      pool.setReplicas(1);
      pool.setAnyClass(true);
      pool.setAutoDomain(true);
      pool.setPgCount(groups);
    });
    REQUIRE(made.code() == Errc::kOk);
  }
  void useJournal(const char* directory) {
    options.server.backup.directory = directory;
    stopMds();
    startMds();
  }
  // Returns the id of the move, which is the id of the lent chunk.
  uint64_t begin(PoolId pool, uint32_t index = 0, PoolId source = {}) {
    const Got got = admin.call([&](schema::MdsRequest::Builder r) {
      auto args = r.initTier().initAs<schema::TierRequest>().initBeginMove();
      args.setIno(file.value);
      args.setPool(pool.value);
      args.setSource(source.value);
      args.setIndexes({index});
    });
    return got.reply().getTier().getAs<schema::TierReply>().getMove().getId();
  }
  uint64_t finish(uint64_t move) {
    const Got got = admin.call([&](schema::MdsRequest::Builder r) {
      auto args = r.initTier().initAs<schema::TierRequest>().initFinishMove();
      args.setMove(move);
      args.setWritten({true});
    });
    REQUIRE(got.code() == Errc::kOk);
    return move;
  }
  uint64_t chunk(uint32_t index = 0) { return state().chunks(file, index, 1)->at(0).id.value; }
  void dump(const std::string& path) {
    REQUIRE(writeDump(env->kv.files(), path, **state().records(), env->reactor.wallNow(), {}));
  }
  // Restarts the MDS on the records of a dump. With kOldCopy, they are not marked as restored.
  enum Start { kRestore, kOldCopy };
  void startFrom(const std::string& path, Start how) {
    stopMds();
    world.run(2s);  // a start takes new chunk ids from the second of the clock
    options.directory += "'";
    {
      auto kv = env->kv.open(env->reactor, options.directory + "/meta", {});
      const WallNs dumped = readDump(env->kv.files(), path, **kv).value().time;
      REQUIRE(markRestored(**kv, dumped, env->reactor.wallNow()));
      KvBatch unmark;
      unmark.del(keys::mapLost());
      if (how == kOldCopy) REQUIRE((*kv)->write(unmark));
    }
    SingleLogOptions log;
    log.path = options.directory + "/log";
    log.bytes = options.logBytes;
    log.identity = kCluster;
    REQUIRE(world.await(*node, CommandLog::makeSingle(*env, std::move(log))).value());
    startMds();
  }
  void awaitMap() {
    REQUIRE(until([&] { return !state().mapLost(); }));
  }
  bool deleted(uint64_t id) {
    REQUIRE(until([&] { return state().counts().garbage == 0; }));
    return std::ranges::any_of(osds, [id](auto& osd) { return osd->removed.contains(id); });
  }
};

}  // namespace

TEST_CASE_FIXTURE(MovedFile,
                  "moves: moved chunks avoid an OSD that is far fuller than the others") {
  const PoolId spread(3);
  createPool("spread", 32);
  const auto movesToFirstOsd = [&] {
    int count = 0;
    for (int i = 0; i < 120; ++i) {
      const ChunkId moved(finish(begin(spread)));
      const Pool& pool = *state().map().pool(spread);
      count += pool.pgs[pool.pgOf(moved).value].osds.front() == osds[0]->id ? 1 : 0;
      finish(begin(kSecond));
    }
    return count;
  };
  CHECK(movesToFirstOsd() > 20);
  osds[0]->bytesUsed = osds[0]->bytesTotal / 10 * 8;
  world.run(1s);
  CHECK(movesToFirstOsd() < 3);
}

TEST_CASE_FIXTURE(MovedFile, "moves: a duplicate's copy is lent in the group of its original") {
  const PoolId spread(3);
  createPool("spread", 32);
  const auto beginNear = [&](std::initializer_list<uint64_t> near) {
    return admin.call([&](schema::MdsRequest::Builder r) {
      auto args = r.initTier().initAs<schema::TierRequest>().initBeginMove();
      args.setIno(file.value);
      args.setPool(spread.value);
      args.setIndexes({0});
      args.setNear(near);
    });
  };
  CHECK(beginNear({1}).code() == Errc::kLeaseLost);  // the chunk is still in the first pool
  finish(begin(spread));
  CHECK(beginNear({1, 2}).code() == Errc::kInvalid);
  for (uint64_t original = 1; original < 10; ++original) {
    const Got got = beginNear({original});
    finish(got.reply().getTier().getAs<schema::TierReply>().getMove().getId());
    const Pool& pool = *state().map().pool(spread);
    CHECK(pool.pgOf(ChunkId(chunk())).value == pool.pgOf(ChunkId(original)).value);
  }
}

TEST_CASE_FIXTURE(MovedFile, "moves: a repair keeps a chunk that is lent in the restored dump") {
  const uint64_t lent = begin(kSecond);
  dump("dump");
  finish(lent);
  options.server.backup.directory = "empty";
  startFrom("dump", kRestore);
  awaitMap();
  const Got repaired = admin.call([&](auto r) {
    auto suspect = r.initRemoveLeaked(1)[0];
    suspect.setChunk(lent);
    suspect.setPool(kSecond.value);
  });
  CHECK(repaired.reply().getLeaked().size() == 0);

  dump("later");
  options.server.backup.directory = "backup";
  startFrom("later", kRestore);
  awaitMap();
  CHECK(chunk() == lent);
  CHECK_FALSE(deleted(lent));
  CHECK(state().verify().empty());
}

TEST_CASE_FIXTURE(MovedFile, "moves: a dump that was named by hand keeps old days of the journal") {
  leveldb::Env& files = env->kv.files();
  static_cast<void>(files.CreateDir("backup"));
  REQUIRE(audit::appendDurably(files, "backup/1960-01-01.moves", ""));
  dump("backup/1961-01-01T00:00:00Z.dump");
  bool byHand = false;
  SUBCASE("only automatic dumps") {}
  SUBCASE("one by hand") {
    byHand = true;
    dump("backup/before-upgrade.dump");
  }
  finish(begin(kSecond));
  CHECK(files.FileExists("backup/1960-01-01.moves") == byHand);
}

TEST_CASE_FIXTURE(MovedFile, "moves: a restore merges two journals of one day") {
  dump("before");
  finish(begin(kSecond));
  dump("after");
  const uint64_t other = finish(begin(kSecond, 1));
  options.server.backup.directory = "second";
  startFrom("after", kRestore);
  awaitMap();
  const uint64_t last = finish(begin(kFirst));  // continues a chain of the first journal

  std::string from = "backup", into = "second", aside, place = "copy/.";
  SUBCASE("the older into the newer") {}
  SUBCASE("one that the copy has set aside") {
    aside = ".replaced-1800000000";
  }
  SUBCASE("one that a follower has set aside") {
    aside = ".replaced";
    place = into;
  }
  SUBCASE("the newer into the older") {
    std::swap(from, into);
  }
  // The simulated filesystem does not resolve "directory/.", so the files are copied there.
  leveldb::Env& files = env->kv.files();
  std::vector<std::string> names;
  REQUIRE(files.GetChildren(from, &names).ok());
  for (const std::string& name : names)
    REQUIRE(audit::appendDurably(files, place + "/" + name + aside,
                                 audit::readPart(files, from + "/" + name, 0, kKiB).value()));
  REQUIRE(adoptJournal(*env, "copy/dump", into));
  options.server.backup.directory = into;
  startFrom("before", kRestore);
  CHECK(chunk(0) == last);
  CHECK(chunk(1) == other);
  CHECK(state().verify().empty());
}

TEST_CASE_FIXTURE(MovedFile, "moves: an old copy keeps a lent chunk that was switched since") {
  const uint64_t lent = begin(kSecond);
  dump("copy");
  finish(lent);
  startFrom("copy", kOldCopy);
  CHECK(chunk() == lent);
  CHECK_FALSE(deleted(lent));
  CHECK(state().verify().empty());
}

TEST_CASE_FIXTURE(MovedFile, "moves: an old copy follows the journal once an OSD reveals it") {
  dump("copy");
  const uint64_t moved = finish(begin(kSecond));
  for (auto& osd : osds) osd->stopBeating();
  startFrom("copy", kOldCopy);
  const Got beat = osds[0]->call([&](auto r) {
    r.initHeartbeat().setOsd(osds[0]->id.value);
    r.getHeartbeat().setHeldEpoch(state().map().epoch.value + 1);
  });
  REQUIRE(beat.code() == Errc::kOk);
  REQUIRE(state().mapLost());
  CHECK(chunk() == moved);
  CHECK(state().verify().empty());
}

TEST_CASE_FIXTURE(MovedFile, "restore: no snapshot is taken before the OSDs have answered") {
  dump("dump");
  for (auto& osd : osds) osd->stopBeating();
  startFrom("dump", kRestore);
  const Got got =
      admin.call([](auto r) { r.initMutate().initSnapshotCreate().setDir(kRootInode.value); });
  CHECK(got.code() == Errc::kBusy);
  CHECK(state().snapshots().empty());
}

TEST_CASE_FIXTURE(MovedFile, "moves: a migration takes only the chunks of its source pool") {
  CHECK(begin(kSecond, 0, PoolId(3)) == 0);
  const uint64_t moved = finish(begin(kSecond, 0, kFirst));
  CHECK(chunk() == moved);
}

TEST_CASE_FIXTURE(MovedFile, "moves: a pool is not replaced in a rule that names its successor") {
  const auto replaceIn = [&](InodeId other) {
    return admin.call([&](schema::MdsRequest::Builder r) {
      auto args = r.initTier().initAs<schema::TierRequest>().initReplacePool();
      args.setFrom(kFirst.value);
      args.setTo(kSecond.value);
      args.setInodes({file.value, other.value});
    });
  };
  const Got set = admin.call([&](schema::MdsRequest::Builder r) {
    auto args = r.initTier().initAs<schema::TierRequest>().initSet();
    args.setIno(kRootInode.value);
    tiering::Rule{{{kFirst}, {kSecond, 24h}}}.write(args.initRule());
  });
  REQUIRE(set.code() == Errc::kOk);
  CHECK(replaceIn(kRootInode).code() == Errc::kInvalid);
  CHECK(state().inode(file)->pool == kFirst);
  const InodeId gone(file.value + 1);
  CHECK(replaceIn(gone).code() == Errc::kOk);
  CHECK(state().inode(file)->pool == kSecond);
  CHECK(state().verify().empty());
}

TEST_CASE_FIXTURE(LeaseWorld,
                  "moves: a page of a pool's users names a limited number of snapshots") {
  Peer admin{rig.world, "admin", {schema::Hello::Role::ADMIN, {}, 0}};
  REQUIRE(a.lease(file, true).code() == Errc::kOk);
  REQUIRE(a.allocate(file, 1).code() == Errc::kOk);
  REQUIRE(a.mutate(changes::commit(file, 5000)).code() == Errc::kOk);
  for (size_t i = 0; i <= tiering::kMaxNamedSnapshots; ++i) {
    const Got made = admin.call([&](schema::MdsRequest::Builder r) {
      auto args = r.initMutate().initSnapshotCreate();
      args.setDir(dir.value);
      args.setName(kj::str("s", i).asBytes());
    });
    REQUIRE(made.code() == Errc::kOk);
  }
  REQUIRE(b.mutate(changes::unlink(dir, "file")).code() == Errc::kOk);
  const Got got = admin.call([&](schema::MdsRequest::Builder r) {
    auto args = r.initTier().initAs<schema::TierRequest>().initUsers();
    args.setPool(MovedFile::kFirst.value);
    args.setKind(schema::TierRequest::Users::Kind::SNAPSHOTS);
  });
  const auto page = got.reply().getTier().getAs<schema::TierReply>().getUsers();
  CHECK(page.getHeldChunks() == 1);
  CHECK(page.getSnapshots().size() == tiering::kMaxNamedSnapshots);
}

TEST_CASE_FIXTURE(MovedFile, "moves: a slow writer blocks no other file while a pool is replaced") {
  LeaseClient writer(world, "writer"), other(world, "other");
  for (LeaseClient* client : {&writer, &other}) REQUIRE(client->openSession().code() == Errc::kOk);
  const InodeId slow = inoOf(writer.create(kRootInode, "slow"));
  REQUIRE(writer.lease(slow, true).code() == Errc::kOk);
  writer.answers = false;
  const auto replaced = std::make_shared<std::optional<Got>>();
  const Peer::Fill replace = [&](schema::MdsRequest::Builder r) {
    auto args = r.initTier().initAs<schema::TierRequest>().initReplacePool();
    args.setFrom(kFirst.value);
    args.setTo(kSecond.value);
    args.setInodes({slow.value, file.value});
  };
  admin.start(replace, replaced);
  REQUIRE(until([&] { return !writer.recalls.empty(); }));
  CHECK(other.lease(file, true).code() == Errc::kOk);
  CHECK_FALSE(replaced->has_value());
  REQUIRE(writer.giveBack(slow).code() == Errc::kOk);
  REQUIRE(until([&] { return replaced->has_value(); }));
  for (InodeId ino : {slow, file}) CHECK(state().inode(ino)->pool == kSecond);
}

}  // namespace cairn::mds::test
