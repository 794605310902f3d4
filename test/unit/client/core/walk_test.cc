// Programs that go through many small files: reading ahead across files, and storing in batches.
#include <dirent.h>
#include <fcntl.h>

#include <doctest/doctest.h>

#include "client/core/walk_pattern.h"
#include "test/unit/client/core/fake_cluster.h"

using namespace cairn;
using namespace cairn::client;
using namespace cairn::client::test;

namespace {

// 100 files whose orders by position, by inode number and by name all differ.
std::vector<DirEntry> shuffledListing(uint64_t firstInode) {
  std::vector<DirEntry> entries(100);
  for (uint64_t i = 0; i < entries.size(); ++i) {
    entries[i].name = std::to_string(100 + i * 7 % 100);
    entries[i].ino = InodeId{firstInode + i * 13 % 100};
    entries[i].type = DT_REG;
  }
  return entries;
}

// Opens the files in turn, and counts those that were predicted before.
size_t predictedOf(WalkPattern& walks, const std::vector<DirEntry>& files) {
  std::set<InodeId> ahead;
  size_t hits = 0;
  for (const DirEntry& file : files) {
    hits += ahead.count(file.ino);
    for (InodeId next : walks.opened(file.ino)) CHECK(ahead.insert(next).second);
  }
  return hits;
}

// Makes the files "a" to "h", lists them on a new mount, and reads "a" to "c".
void beginWalk(FakeCluster& c) {
  for (char name = 'a'; name <= 'h'; ++name) {
    auto h = c.create({name});
    REQUIRE(c.write(h, 0, pattern(5000, static_cast<uint64_t>(name))));
    REQUIRE(c.run(c.fs->fsync(h)));
    c.run(c.fs->release(h));
  }
  c.world.run(100ms);
  c.remount();
  REQUIRE(c.run(c.fs->readdir(kRootInode, 0, 100, false)));
  for (const char* name : {"a", "b", "c"}) {
    auto h = c.open(name, O_RDONLY);
    CHECK(c.read(h, 0, 5000).size() == 5000);
    c.run(c.fs->release(h));
  }
}

}  // namespace

TEST_CASE("walk: all files after the third are predicted, in each order") {
  WalkPattern walks;
  auto files = shuffledListing(1000);
  walks.listed(InodeId{2}, 0, {files.begin(), files.begin() + 50});
  walks.listed(InodeId{2}, 50, {files.begin() + 50, files.end()});
  SUBCASE("as listed") {}
  SUBCASE("by inode") {
    std::ranges::sort(files, {}, &DirEntry::ino);
  }
  SUBCASE("by name") {
    std::ranges::sort(files, {}, &DirEntry::name);
  }
  // The first file is the first in all three orders, so the second begins a new run.
  CHECK(predictedOf(walks, files) >= 96);
}

TEST_CASE("walk: opens in no known order predict nothing") {
  WalkPattern walks;
  const auto files = shuffledListing(1000);
  walks.listed(InodeId{2}, 0, files);
  for (size_t i = 0; i < files.size(); ++i) CHECK(walks.opened(files[i * 31 % 100].ino).empty());
  CHECK(walks.opened(InodeId{5}).empty());
}

TEST_CASE("walk: goes on in a subdirectory and after it, and over skipped files") {
  WalkPattern walks;
  const auto outer = shuffledListing(1000), inner = shuffledListing(2000);
  walks.listed(InodeId{2}, 0, outer);
  CHECK(predictedOf(walks, {outer.begin(), outer.begin() + 10}) == 7);
  walks.listed(InodeId{3}, 0, inner);
  CHECK(predictedOf(walks, inner) == 99);
  CHECK(predictedOf(walks, {outer.begin() + 12, outer.end()}) >= 80);
}

TEST_CASE("walk: a predicted file is opened and read without a request") {
  FakeCluster c;
  beginWalk(c);
  SUBCASE("its reply has arrived") {
    c.world.run(100ms);
    const size_t opens = c.count("mds open"), reads = c.storage.reads;
    const auto opened = c.reopen(inoOf(c, "d"), O_RDONLY);
    CHECK_FALSE(opened.dataUnchanged);  // the kernel may have pages from before
    CHECK(c.read(opened.handle, 0, 5000) == pattern(5000, 'd'));
    CHECK(c.count("mds open") == opens);
    CHECK(c.storage.reads == reads);
    c.world.run(3s);
    CHECK(c.mds.open == std::set{inoOf(c, "d").value});
    c.run(c.fs->release(opened.handle));
  }
  SUBCASE("a lookup loads the file before that reply") {
    c.world.run(100ms);
    const InodeId ino = inoOf(c, "h");
    REQUIRE_FALSE(c.mds.open.contains(ino.value));
    REQUIRE(c.run(c.fs->lookup(kRootInode, "h")));  // cached from now on
    c.mds.delay = 50ms;
    for (const char* name : {"d", "e"})
      c.run(c.fs->release(c.reopen(inoOf(c, name), O_RDONLY).handle));
    REQUIRE(c.run(c.fs->getattr(ino)));
    c.world.run(200ms);
    REQUIRE(c.mds.open.contains(ino.value));
    const auto opened = c.reopen(ino, O_RDONLY);
    CHECK_FALSE(opened.dataUnchanged);
    c.run(c.fs->release(opened.handle));
  }
  SUBCASE("no program opens it") {}
  c.world.run(3s);
  CHECK(c.mds.open.empty());
}

TEST_CASE("walk: a file that changed after it was fetched ahead is read again") {
  FakeCluster c;
  beginWalk(c);
  c.world.run(100ms);
  const InodeId ino = inoOf(c, "d");
  REQUIRE(c.mds.open.contains(ino.value));
  c.mds.recall("d");
  REQUIRE(returned(c, ino));
  c.mds.file("d").chunks = c.mds.file("a").chunks;
  ++c.mds.file("d").dataVersion;
  ++c.mds.file("d").changeVersion;
  const auto opened = c.reopen(ino, O_RDONLY);
  CHECK_FALSE(opened.dataUnchanged);
  CHECK(c.read(opened.handle, 0, 5000) == pattern(5000, 'a'));
}

TEST_CASE("walk: a reclaim lists the files that were opened ahead") {
  FakeCluster c;
  beginWalk(c);
  c.world.run(100ms);
  bool first = true;
  c.mds.fault = [&](auto) {
    return std::exchange(first, false) ? Fault::kDropBefore : Fault::kNone;
  };
  REQUIRE(c.run(c.fs->lookup(kRootInode, "h")));
  CHECK(c.mds.reclaims.back().contains(inoOf(c, "d").value));
}

TEST_CASE("walk: files closed in quick succession are stored together, a single one at once") {
  Options options;
  options.closeWaits = false;
  FakeCluster c(1, options);
  std::vector<std::shared_ptr<Handle>> files;
  for (const char* name : {"a", "b", "c"}) {
    files.push_back(c.create(name));
    REQUIRE(c.write(files.back(), 0, name));
  }
  c.world.run(20ms);
  for (const auto& h : files) REQUIRE(c.run(c.fs->flush(h)));
  c.world.run(9ms);
  CHECK(c.count("osd write") == 1);
  c.world.run(20ms);
  for (const char* name : {"a", "b", "c"}) CHECK(c.stored(name) == name);
}
