#include "mds/backup/backups.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <cstdio>

#include "common/sim/sim_machine.h"
#include "leveldb/env.h"
#include "test/unit/mds/server/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::test;

namespace {

// One each hour of `days` days.
std::vector<Backup> hourly(int days, uint64_t bytes) {
  std::vector<Backup> all;
  for (int day = 1; day <= days; ++day)
    for (int hour = 0; hour < 24; ++hour) {
      char name[64];
      std::snprintf(name, sizeof name, "2026-03-%02dT%02d-00-00Z.dump", day, hour);
      all.push_back({name, bytes});
    }
  return all;
}

std::vector<std::string> kept(const std::vector<Backup>& all, uint64_t bytes) {
  std::vector<std::string> names;
  for (const Backup& b : all) names.push_back(b.name);
  for (const Backup& b : outdated(all, bytes)) std::erase(names, b.name);
  return names;
}

// Dumps every 10 s, and has room only for the newest dump.
struct DumpingRig : Rig {
  explicit DumpingRig(Uuid cluster = {1, 1}) {
    stopMds();
    options.directory = "new";
    options.create = true;
    options.cluster = cluster;
    options.server.backup = {.directory = "backup", .interval = 10s, .bytes = 1};
    startMds();
    REQUIRE(until([&] { return names().size() == 1; }));
  }
  std::vector<std::string> names() {
    std::vector<std::string> all;
    static_cast<void>(env->kv.files().GetChildren("backup", &all));
    std::erase_if(all, [](const std::string& name) { return !name.ends_with(".dump"); });
    std::ranges::sort(all);
    return all;
  }
  std::string read(const std::string& name) {
    std::string bytes;
    REQUIRE(leveldb::ReadFileToString(&env->kv.files(), "backup/" + name, &bytes).ok());
    return bytes;
  }
  // Adds a file. Checks that it stays, and that the server's dumps go on beside it.
  void checkLeftAlone(const std::string& name, const std::string& bytes) {
    const std::string first = names().front();
    REQUIRE(leveldb::WriteStringToFile(&env->kv.files(), bytes, "backup/" + name).ok());
    CHECK(until([&] { return std::ranges::count(names(), first) == 0; }));
    CHECK(names().size() == 2);
    CHECK(std::ranges::count(names(), name) == 1);
  }
};

}  // namespace

TEST_CASE("backups: a day of them is kept, and one a day of the week before") {
  const auto names = kept(hourly(12, 1), 1000);
  REQUIRE(names.size() == 31);
  CHECK(names.front() == "2026-03-05T23-00-00Z.dump");
  CHECK(names[6] == "2026-03-11T23-00-00Z.dump");
  CHECK(names[7] == "2026-03-12T00-00-00Z.dump");
  CHECK(names.back() == "2026-03-12T23-00-00Z.dump");
}

TEST_CASE("backups: the oldest go where there is no room, and the newest stays whatever it takes") {
  CHECK(kept(hourly(2, 100), 500).size() == 5);
  CHECK(kept(hourly(2, 100), 500).back() == "2026-03-02T23-00-00Z.dump");
  CHECK(kept(hourly(2, 100), 50) == std::vector<std::string>{"2026-03-02T23-00-00Z.dump"});
  CHECK(kept({}, 50).empty());
  CHECK(kept(hourly(1, 100), 10000).size() == 24);
}

TEST_CASE("backups: a dump comes in parts, and what damage it meets the status names") {
  Rig rig;
  rig.options.server.backup.directory = "backup";
  rig.options.server.backup.interval = Duration::zero();
  Client client(rig.world);
  client.openSession();
  for (int i = 0; i < 300; ++i)
    REQUIRE(client.makeDirectory(kRootInode, "directory " + std::to_string(i)).code() == Errc::kOk);
  rig.restartMds(sim::Crash::kProcess);  // moves the database's log into a table

  Peer admin(rig.world, "admin", {schema::Hello::Role::ADMIN, {}, 0});
  auto problems = [&] {
    auto got = admin.call([](auto r) { r.setStatus(); });
    std::string all;
    for (auto p : got.reply().getStatus().getProblems()) all += std::string(p.cStr()) + "\n";
    return all;
  };
  const auto made = admin.call([](auto r) { r.initDump(); });
  const std::string name = made.reply().getDump().getName().cStr();
  std::string bytes;
  for (bool more = true; more;) {
    auto part = admin.call([&](auto r) {
      auto p = r.initDump();
      p.setName(name);
      p.setOffset(bytes.size());
    });
    const auto data = part.reply().getDump().getData();
    more = data.size() != 0;
    bytes.append(reinterpret_cast<const char*>(data.begin()), data.size());
  }
  CHECK(bytes.size() == made.reply().getDump().getBytes());
  CHECK(problems().find("damaged") == std::string::npos);

  // In the middle of the names.
  sim::SimVolume& volume = rig.world.machine("mds").kv;
  size_t damaged = 0;
  for (const std::string& path : volume.list()) {
    auto file = volume.find(path);
    if (!path.ends_with(".ldb") || file->bytes.size() < 4096) continue;
    file->bytes[file->bytes.size() / 3] ^= 1;
    ++damaged;
  }
  REQUIRE(damaged != 0);
  CHECK(admin.call([](auto r) { r.initDump(); }).code() == Errc::kCorrupt);
  CHECK(problems().find("the metadata is damaged") != std::string::npos);
}

TEST_CASE("backups: a dump that is named by hand or dated in the future is left alone") {
  for (const std::string name : {"before-upgrade.dump", "1.dump", "2020-01-01T00-00-00Z-good.dump",
                                 "2999-01-01T00-00-00Z.dump"}) {
    CAPTURE(name);
    DumpingRig rig;
    rig.checkLeftAlone(name, rig.read(rig.names().front()));
  }
}

TEST_CASE("backups: old dumps make room for a new one, but only if that can help") {
  Rig rig;
  rig.stopMds();
  rig.options.server.backup = {.directory = "backup", .interval = {}};
  rig.startMds();
  Client client(rig.world);
  client.openSession();
  SeededRandom random(1);
  const auto grow = [&](int from, int to) {
    for (int i = from; i < to; ++i) {
      std::string noise(30'000, 0);
      for (char& c : noise) c = static_cast<char>(random.next());
      const InodeId dir = inoOf(client.makeDirectory(kRootInode, std::to_string(i)));
      REQUIRE(client.mutate(changes::setxattr(dir, "user.x", noise)).code() == Errc::kOk);
    }
  };
  grow(0, 10);
  Peer admin(rig.world, "admin", {schema::Hello::Role::ADMIN, {}, 0});
  const auto dump = [&] {
    rig.world.run(1s);
    return admin.call([](auto r) { r.initDump(); }).code();
  };
  sim::SimVolume& volume = rig.world.machine("mds").kv;
  const auto dumps = [&] {
    auto all = volume.list();
    std::erase_if(all, [](const std::string& path) { return !path.ends_with(".dump"); });
    return all;
  };
  for (int i = 0; i < 5; ++i) REQUIRE(dump() == Errc::kOk);
  const auto before = dumps();
  const uint64_t each = volume.find(before[0])->bytes.size();
  const uint64_t noRoom = volume.usedBytes() + rig.options.server.dumps().reserve;

  volume.faults.capacityBytes = noRoom - 5 * each / 2;
  CHECK(dump() == Errc::kNoSpace);
  CHECK(dumps() == before);
  SUBCASE("the two oldest are enough") {
    volume.faults.capacityBytes = noRoom - each / 2;
    CHECK(dump() == Errc::kOk);
    CHECK(dumps().size() == 4);
    CHECK(dumps().front() == before[2]);
  }
  SUBCASE("the metadata has outgrown all old dumps together") {
    volume.faults.capacityBytes = noRoom + 100 * each;
    grow(10, 60);
    volume.faults.capacityBytes = volume.usedBytes() + rig.options.server.dumps().reserve + each;
    CHECK(dump() == Errc::kNoSpace);
    CHECK(dumps() == before);
  }
  SUBCASE("a lower mds.backup_bytes takes effect, and leaves two") {
    rig.stopMds();
    rig.options.server.backup.bytes = 1;
    rig.startMds();
    volume.faults.capacityBytes = noRoom - 10 * each;
    CHECK(Peer(rig.world, "admin", {schema::Hello::Role::ADMIN, {}, 0})
              .call([](auto r) { r.initDump(); })
              .code() == Errc::kNoSpace);
    CHECK(dumps() == std::vector{before[3], before[4]});
  }
}

TEST_CASE("backups: an unfinished dump is deleted, unless another server may still write it") {
  DumpingRig rig;
  leveldb::Env& files = rig.env->kv.files();
  const auto begun = [&](Duration ago) {
    const auto path = "backup/" + backupName(rig.env->reactor.wallNow() - ago.count()) + ".new";
    REQUIRE(leveldb::WriteStringToFile(&files, "part", path).ok());
    return path;
  };
  const std::string old = begun(7h), recent = begun(1h);
  CHECK(rig.until([&] { return !files.FileExists(old); }));
  CHECK(files.FileExists(recent));
}

TEST_CASE("backups: the dump of another cluster is left alone") {
  std::string foreign;
  {
    DumpingRig other(Uuid{77, 78});
    foreign = other.read(other.names().front());
  }
  DumpingRig().checkLeftAlone("2020-01-01T00-00-00Z.dump", foreign);
}
