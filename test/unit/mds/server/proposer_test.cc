#include "test/unit/mds/server/fixture.h"

namespace cairn::mds::test {

TEST_CASE("proposer: a removal is not logged if the database failed to read its name") {
  Rig rig;
  {
    Client client(rig.world);
    client.openSession();
    const InodeId dir = inoOf(client.makeDirectory(kRootInode, "dir"));
    for (int i = 0; i < 300; ++i)
      REQUIRE(client.makeDirectory(dir, "directory " + std::to_string(i)).code() == Errc::kOk);
  }
  rig.stopMds();
  rig.startMds();  // moves the database's log into a table
  Client client(rig.world);
  client.openSession();
  const InodeId dir = inoOf(client.lookup(kRootInode, "dir"));
  REQUIRE(client.mutate(changes::chmod(dir, 0700)).code() == Errc::kOk);

  sim::SimVolume& volume = rig.world.machine("mds").kv;
  const auto flipTables = [&] {
    for (const std::string& path : volume.list())
      if (path.ends_with(".ldb"))
        for (char& c : volume.find(path)->bytes) c ^= 1;
  };
  flipTables();
  const Got removed = client.mutate([&](schema::Mutation::Builder m) {
    changes::unlink(dir, "directory 150")(m);
    m.getRemove().setDirectory(true);
  });
  CHECK(removed.code() == Errc::kUnavailable);
  CHECK(rig.mds->failure().code == Errc::kCorrupt);
  flipTables();
  rig.restartMds(sim::Crash::kProcess);
  CHECK(rig.state().lookup(dir, "directory 150").has_value());
}

}  // namespace cairn::mds::test
