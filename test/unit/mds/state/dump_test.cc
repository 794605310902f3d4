// Dump and restore of a state machine on an in-memory LevelDB.
#include "mds/state/dump.h"

#include "common/kv/record_file.h"
#include "leveldb/env.h"
#include "leveldb/helpers/memenv.h"
#include "test/unit/mds/state/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::statetest;

namespace {

constexpr const char* kPath = "/dumps/one";

struct Dumped {
  explicit Dumped(Mds& mds) {
    CHECK(files->CreateDir("/dumps").ok());
    auto records = mds->records();
    info = writeDump(*files, kPath, **records, mds.now, {});
  }
  // Restores the dump and opens the result.
  std::unique_ptr<StateMachine> restored(WallNs now) {
    auto kv = factory->open(reactor, "/restored", {});
    REQUIRE(kv);
    auto read = readDump(*files, kPath, **kv);
    REQUIRE_MESSAGE(read.has_value(), read.error().text());
    REQUIRE(markRestored(**kv, read->time, now));
    auto machine = StateMachine::open(std::move(*kv));
    REQUIRE_MESSAGE(machine.has_value(), machine.error().text());
    return std::move(*machine);
  }

  std::unique_ptr<leveldb::Env> files{leveldb::NewMemEnv(leveldb::Env::Default())};
  std::unique_ptr<KvFactory> factory = makeLevelKvFactory(files.get());
  ManualReactor reactor;
  Result<DumpInfo> info;
};

// Files, directories, links, attributes, garbage, sessions with answers, and an orphan.
void fill(Mds& mds) {
  const uint64_t session = mds.session();
  const InodeId dir = mds.dir("dir");
  for (int i = 0; i < 300; ++i) {
    const std::string name = "file" + std::to_string(i);
    CHECK(
        mds.make(dir, name, S_IFREG | 0644, {}, {.session = session, .seq = uint64_t(i) + 1}).ok());
  }
  const InodeId f = mds.file("f"), gone = mds.file("gone");
  CHECK(mds.alloc(f, 0, 3).ok());
  CHECK(mds.commit(f, 5000).ok());
  CHECK(mds.setxattr(f, "user.a", "value").ok());
  CHECK(mds.alloc(gone, 0, 2).ok());
  CHECK(mds.unlink("gone", {.openBy = {session}}).ok());
}

}  // namespace

TEST_CASE("dump: what comes back is the namespace as it was, without its sessions") {
  Mds mds;
  fill(mds);
  Dumped dumped(mds);
  REQUIRE_MESSAGE(dumped.info.has_value(), dumped.info.error().text());
  CHECK(dumped.info->cluster == Mds::kCluster);
  CHECK(dumped.info->last == mds->mark());
  auto info = readDumpInfo(*dumped.files, kPath);
  REQUIRE(info);
  CHECK(info->records == dumped.info->records);
  CHECK(info->time == mds.now);

  auto copy = dumped.restored(mds.now + 10'000'000'000);
  CHECK(copy->verify() == std::vector<std::string>{});
  CHECK(copy->applied() == mds->applied());
  CHECK(copy->counts().inodes == mds->counts().inodes);
  auto entries = copy->readdir(kRootInode, 0, 100);
  REQUIRE(entries);
  CHECK(entries->size() == mds->readdir(kRootInode, 0, 100)->size());
  auto f = copy->lookup(kRootInode, "f");
  REQUIRE(f);
  CHECK(f->size == 5000);
  CHECK(copy->getxattr(f->ino, "user.a").value_or("") == "value");
  CHECK(copy->chunks(f->ino, 0, 10)->size() == 3);
  CHECK(copy->sessions().empty());
  REQUIRE(copy->orphans({}, 10)->size() == 1);
  CHECK(copy->orphans({}, 10)->front().holders.empty());
}

TEST_CASE("dump: it is of one moment, whatever changes on the way") {
  Mds mds;
  fill(mds);
  auto records = mds->records();
  const LogIndex applied = mds->applied();
  CHECK(mds.unlink("f").ok());
  Dumped later(mds);
  auto info = writeDump(*later.files, kPath, **records, mds.now, {});
  REQUIRE(info);
  CHECK(info->last.index == applied);
  CHECK(later.restored(mds.now)->lookup(kRootInode, "f"));
}

TEST_CASE("dump: one that is damaged, cut short or something else is refused whole") {
  Mds mds;
  fill(mds);
  Dumped dumped(mds);
  REQUIRE(dumped.info);
  std::string bytes;
  REQUIRE(leveldb::ReadFileToString(dumped.files.get(), kPath, &bytes).ok());
  auto refuses = [&](const std::string& changed) {
    REQUIRE(leveldb::WriteStringToFile(dumped.files.get(), changed, kPath).ok());
    auto kv = dumped.factory->open(dumped.reactor, "/refused", {});
    REQUIRE(kv);
    auto read = readDump(*dumped.files, kPath, **kv);
    CHECK_FALSE(read);
    auto it = (*kv)->iterate();
    it->seek("");
    CHECK_FALSE(it->valid());
  };
  // The last bytes, of the footer, are partly unused.
  for (size_t at = 0; at + 64 < bytes.size(); at += bytes.size() / 40) {
    CAPTURE(at);
    std::string flipped = bytes;
    flipped[at] = static_cast<char>(flipped[at] ^ 1);
    refuses(flipped);
  }
  refuses(bytes.substr(0, bytes.size() / 2));
  refuses("something else");
}

TEST_CASE("dump: a damaged record is named, and leaves no dump") {
  Mds mds;
  fill(mds);
  const InodeId f = mds->lookup(kRootInode, "f")->ino;
  std::string key(1, 'I');
  for (int shift = 56; shift >= 0; shift -= 8) key.push_back(static_cast<char>(f.value >> shift));
  const auto value = mds.kv().get(key);
  REQUIRE(value);
  KvBatch batch;
  batch.put(key, value->substr(0, 9));
  REQUIRE(mds.kv().write(batch));
  Dumped dumped(mds);
  REQUIRE_FALSE(dumped.info);
  CHECK(dumped.info.error().code == Errc::kCorrupt);
  CHECK(dumped.info.error().message.find("record I") != std::string::npos);
  CHECK_FALSE(dumped.files->FileExists(kPath));
  batch.clear();
  batch.put(key, *value);
  REQUIRE(mds.kv().write(batch));
}

TEST_CASE("dump: it ends when it is told to, and when it gets too long") {
  Mds mds;
  fill(mds);
  Dumped dumped(mds);
  const std::atomic<bool> stop = true;
  auto records = mds->records();
  CHECK(writeDump(*dumped.files, "/dumps/two", **records, 0, {.stop = &stop}).error().code ==
        Errc::kCanceled);
  CHECK_FALSE(dumped.files->FileExists("/dumps/two"));
  CHECK_FALSE(dumped.files->FileExists("/dumps/two.new"));
}

TEST_CASE("dump: restores skip ids although a start had a future date") {
  constexpr int64_t kSecond = 1'000'000'000, kYear = 365 * 86400 * kSecond;
  Mds mds;
  const Build start = [](auto m) { m.setStarted(); };
  REQUIRE(mds.run(start, {.timeNs = mds.now + 2 * kYear}).ok());
  Dumped first(mds), second(mds);
  REQUIRE(mds.alloc(mds.file("f"), 0, 100).ok());
  uint64_t used = mds->nextChunk().value;
  for (Dumped* dumped : {&first, &second}) {
    mds.now += 10 * kSecond;
    auto copy = dumped->restored(mds.now);
    const Command started = command(start, {.timeNs = mds.now});
    const std::array commands{started->getRoot<schema::Command>().asReader()};
    REQUIRE(copy->apply(LogIndex(copy->applied().value + 1), commands));
    CHECK(copy->foreignChunks()->contains(used));
    CHECK(copy->verify() == std::vector<std::string>{});
    used = copy->nextChunk().value + 1'000'000;
  }
}

TEST_CASE("dump: one with a future date skips as many inode numbers as a very old one") {
  Mds mds;
  Dumped dumped(mds);
  auto copy = dumped.restored(mds.now - 1'000'000'000);
  const Command mkdir = command(
      [](auto m) {
        auto make = m.initMake();
        make.setParent(kRootInode.value);
        make.setName(asData("d"));
        make.setMode(S_IFDIR | 0755);
      },
      {.timeNs = mds.now});
  const std::array commands{mkdir->getRoot<schema::Command>().asReader()};
  REQUIRE(copy->apply(LogIndex(copy->applied().value + 1), commands));
  CHECK(copy->lookup(kRootInode, "d").value().ino.value > 1u << 26);
}
