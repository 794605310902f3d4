#include "tools/tierd/planner.h"

#include <doctest/doctest.h>

namespace cairn::tiering {
namespace {

constexpr PoolId kFast{1}, kSlow{2}, kArchive{3};
constexpr WallNs kDay = Duration(24h).count(), kToday = 1000 * kDay;

// One SSD of 100 MiB and one HDD of 1000 MiB.
struct Site {
  ClusterMap map;
  Policy policy{kRootInode, {{{kFast}, {kSlow, 30 * 24h}, {kArchive, 180 * 24h, true, kMiB}}}, {}};
  std::vector<FileInfo> files;
  std::map<size_t, Pin> pins;

  Site() {
    for (PoolId id : {kFast, kSlow, kArchive}) {
      OsdEntry& osd = osdOf(id);
      osd.id = OsdId(id == kFast ? 1 : 2);
      osd.up = osd.in = true;
      osd.deviceClass = id == kFast ? schema::DeviceClass::SSD : schema::DeviceClass::HDD;
      osd.bytesTotal = (id == kFast ? 100 : 1000) * kMiB;
      Pool& pool = map.pools[id];
      pool.replicas = 1;
      pool.anyClass = false;
      pool.deviceClass = osd.deviceClass;
      pool.pgs.emplace_back().osds = {OsdId(id == kFast ? 1 : 2)};
    }
  }
  OsdEntry& osdOf(PoolId pool) { return map.osds[OsdId(pool == kFast ? 1 : 2)]; }
  FileInfo& add(PoolId pool, int64_t days, uint64_t size = 10 * kMiB) {
    const WallNs time = kToday - days * kDay;
    osdOf(pool).bytesUsed += size;
    return files.emplace_back(
        FileInfo{InodeId(files.size()), "", 1, size, time, time, time, {{0, {}, pool, size}}});
  }
  // Plans a pass and makes its moves.
  Plan pass(WallNs now = kToday) {
    Planner planner(map, now);
    for (const FileInfo& file : files)
      planner.consider(policy.refinedBy({file.ino, {}, pins[file.ino.value]}, now), file);
    Plan plan = std::move(planner).finish();
    for (const Move& move : plan.moves) {
      osdOf(std::exchange(poolOf(move.file.ino.value), move.to.pool)).bytesUsed -= move.file.size;
      osdOf(move.to.pool).bytesUsed += move.file.size;
    }
    return plan;
  }
  PoolId& poolOf(size_t file) { return files[file].chunks[0].pool; }
};

}  // namespace

TEST_CASE_FIXTURE(Site, "a file goes to the last stage that it is old and large enough for") {
  add(kFast, 29);
  add(kFast, 30);
  add(kFast, 200);
  add(kFast, 200, kMiB);
  add(kFast, 40).atimeNs = kToday;
  add(kArchive, 0);
  add(kFast, 0).mtimeNs = INT64_MAX;
  pass();
  const PoolId expected[] = {kFast, kSlow, kArchive, kSlow, kFast, kArchive, kFast};
  for (size_t i = 0; i < files.size(); ++i) CHECK_MESSAGE(poolOf(i) == expected[i], i);
  CHECK(nextChange(policy, files[0], kToday) == kToday + kDay);
}

TEST_CASE_FIXTURE(Site, "a file with two names moves once, and only if both want it") {
  add(kFast, 40).nlink = 2;
  CHECK(pass().linkedFiles == 1);
  CHECK(poolOf(0) == kFast);
  files.push_back(files[0]);
  CHECK(pass().moves.size() == 1);
}

TEST_CASE_FIXTURE(Site, "above the high mark the oldest files leave, but not pinned or hot ones") {
  for (int days = 9; days > 0; --days) add(kFast, days);
  pins[0] = {kFast};
  pins[1] = {kFast, kNever, true};
  CHECK(pass().moves.size() == 2);
  CHECK(poolOf(2) == kSlow);
  CHECK(poolOf(3) == kSlow);
}

TEST_CASE_FIXTURE(Site, "on shared OSDs, compression decides whether a move frees space") {
  const auto relieves = [&] { return Room(map).relieves(kSlow, kArchive); };
  CHECK_FALSE(relieves());
  map.pools[kArchive].compression = Compression::kZstd;
  CHECK(relieves());
  map.pools[kSlow].replicas = 2;
  map.pools[kSlow].compression = Compression::kLz4;
  CHECK(relieves());
  map.pools[kArchive].compression = Compression::kNone;
  CHECK_FALSE(relieves());
}

TEST_CASE_FIXTURE(Site, "a hybrid pool takes only as much as its SSDs hold") {
  Pool& hybrid = map.pools[kArchive];
  hybrid.anyClass = true;
  hybrid.replicas = map.pools[kFast].replicas = 2;
  hybrid.ssdCopies = 1;
  hybrid.pgs[0].osds = {OsdId(1), OsdId(2)};
  CHECK(Room(map).relieves(kFast, kArchive));
  for (size_t i = 0; i < 5; ++i) {
    add(kSlow, 40, 28 * kMiB);
    pins[i] = {kArchive};
  }
  CHECK(pass().moves.size() == 3);
}

TEST_CASE_FIXTURE(Site, "a hot file must fit a small OSD that holds a copy of every chunk") {
  OsdEntry& large = map.osds[OsdId(3)] = osdOf(kFast);
  large.id = OsdId(3);
  large.bytesTotal *= 3;
  map.pools[kFast].replicas = 2;
  map.pools[kFast].pgs[0].osds.push_back(large.id);
  add(kSlow, 0, 85 * kMiB);
  add(kSlow, 0, 60 * kMiB);
  pins[0] = pins[1] = {kFast, kNever, true};
  pass();
  CHECK(poolOf(0) == kSlow);
  CHECK(poolOf(1) == kFast);
}

TEST_CASE_FIXTURE(Site, "a full target takes nothing, also from a pin") {
  add(kSlow, 0, 895 * kMiB);
  add(kFast, 40);
  add(kFast, 0);
  pins[2] = {kSlow};
  const Plan plan = pass();
  CHECK(plan.moves.empty());
  CHECK(plan.waiting == 2);
  CHECK(plan.problems.contains(fullPoolText(map.pools[kSlow])));
  CHECK(fullPoolText(map.pools[kSlow]).contains("cairn trash purge"));
}

TEST_CASE_FIXTURE(Site, "a full pool that keeps a crowded one from draining is named") {
  add(kArchive, 0, 895 * kMiB);
  add(kFast, 0, 85 * kMiB);
  CHECK(pass().problems.contains(fullPoolText(map.pools[kSlow])));
}

TEST_CASE_FIXTURE(Site, "a full pool drains past a stage that lacks copies") {
  map.pools[kSlow].replicas = 2;
  int days = 0;
  SUBCASE("young files") {}
  SUBCASE("files that are due for that stage") {
    days = 40;
  }
  add(kFast, days, 85 * kMiB);
  CHECK(pass().moves.empty());  // above the high mark only, the files can wait
  add(kFast, 0);
  CHECK(pass().problems.begin()->contains("lacks copies"));
  CHECK(poolOf(0) == kArchive);
}

TEST_CASE_FIXTURE(Site, "no more files skip a stage than keep their pool from filling") {
  map.pools[kSlow].replicas = 2;
  for (int i = 0; i < 19; ++i) add(kFast, 0, 5 * kMiB);
  CHECK(pass().moves.size() == 1);
}

TEST_CASE_FIXTURE(Site, "an empty pool that is too small for a file is not called full") {
  for (size_t i = 0; i < 2; ++i) {
    add(kSlow, 0, 2 * kChunkSize).chunks.assign(2, {0, {}, kSlow, kChunkSize});
    files[i].path = "/large" + std::to_string(i);
    pins[i] = {kFast};
  }
  const Plan plan = pass();
  CHECK(plan.waiting == 2);
  REQUIRE(plan.problems.size() == 1);
  CHECK(plan.problems.begin()->contains("lacks room for large files, such as /large0 (128 MiB)"));
  files[0].uncounted = true;
  CHECK(pass().problems.begin()->contains("(128 MiB with its holes)"));
}

TEST_CASE_FIXTURE(Site, "marks, heat and age do not move files in circles") {
  for (size_t i = 0; i < 20; ++i) {
    add(i < 12 ? kFast : kSlow, 0, (5 + i % 5) * kMiB);
    pins[i] = {kFast, kToday + 100 * kDay, true};
  }
  std::map<std::tuple<InodeId, Reason, PoolId>, int> moves;
  for (int day = 0; day < 200; ++day)
    for (const Move& move : pass(kToday + day * kDay).moves)
      CHECK(++moves[{move.file.ino, move.reason, move.to.pool}] == 1);
  for (size_t i = 0; i < files.size(); ++i) CHECK(poolOf(i) == kArchive);
}

}  // namespace cairn::tiering
