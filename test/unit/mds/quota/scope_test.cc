// Quotas of users and groups within one directory.
#include "common/base/units.h"
#include "common/reactor/clock.h"
#include "mds/quota/ledger.h"
#include "mds/quota/owner_table.h"
#include "test/unit/mds/state/fixture.h"

namespace cairn::mds::statetest {
namespace {

constexpr QuotaOwner kUser{QuotaOwner::Kind::kUser, 1000};

struct ScopeMds : Mds {
  // Without an owner, the limit is that of the directory itself.
  Errc limit(InodeId dir, std::optional<QuotaOwner> owner, uint64_t inodes) {
    return run([&](auto m) {
             auto q = m.initQuotaSet();
             q.setDir(dir.value);
             if (owner) owner->write(q.initOwner());
             q.setHardInodes(inodes);
           })
        .code();
  }
  Errc lift(InodeId dir, std::optional<QuotaOwner> owner) {
    return run([&](auto m) {
             auto q = m.initQuotaRemove();
             q.setDir(dir.value);
             if (owner) owner->write(q.initOwner());
           })
        .code();
  }
  // The number of files that the user can still make in `dir`, up to 10.
  int room(InodeId dir, uint32_t uid = kUser.id) {
    int made = 0;
    while (made < 10 && make(dir, std::to_string(now), S_IFREG, {.uid = uid}).ok()) ++made;
    return made;
  }
  QuotaCount inodes(InodeId scope) { return (*this)->owners().of({kUser, scope}).inodes.used; }
  bool counting() { return !(*this)->quotas().queue().empty(); }
  void step() {
    REQUIRE(run([](auto m) { m.setQuotaRecount(); }).ok());
  }
  void settle() {
    while (counting()) step();
    for (const std::string& problem : (*this)->verify()) FAIL(problem);
  }
};

}  // namespace

TEST_CASE("scope: each directory limits its users separately, beside the whole filesystem") {
  ScopeMds mds;
  const InodeId home = mds.dir("home"), scratch = mds.dir("scratch");
  const InodeId below = mds.dir("below", home);
  REQUIRE(mds.limit(home, kUser.defaults(), 3) == Errc::kOk);
  REQUIRE(mds.limit(scratch, kUser, 5) == Errc::kOk);
  CHECK(mds.room(below) == 2);
  CHECK(mds.room(home, 7) == 3);
  CHECK(mds.room(home, 0) == 10);
  CHECK(mds.room(scratch, 7) == 10);
  CHECK(!mds->owners().active());
  REQUIRE(mds.limit({}, kUser, 7) == Errc::kOk);
  CHECK(mds.room(scratch) == 2);
  CHECK(mds.lift(home, kUser) == Errc::kNotFound);
  REQUIRE(mds.lift({}, kUser) == Errc::kOk);
  mds.reopen();
  CHECK(mds.room(scratch) == 3);
  CHECK(mds.room(kRootInode) == 10);
}

TEST_CASE("scope: only the nearest one counts a file, also through other quotas") {
  ScopeMds mds;
  const InodeId outer = mds.dir("outer"), project = mds.dir("project", outer);
  const InodeId inner = mds.dir("inner", project);
  mds.file("f", inner);
  REQUIRE(mds.limit(project, {}, 100) == Errc::kOk);
  REQUIRE(mds.limit(outer, kUser, 3) == Errc::kOk);
  CHECK(mds.inodes(outer) == 3);
  REQUIRE(mds.limit(inner, kUser, 5) == Errc::kOk);
  CHECK(mds.inodes(outer) == 2);
  CHECK(mds.room(inner) == 4);
  REQUIRE(mds.lift(inner, kUser) == Errc::kOk);
  CHECK(mds.inodes(outer) == 7);
  CHECK(mds.room(inner) == 0);
}

TEST_CASE("scope: files and trees that enter must fit, but may move within it") {
  ScopeMds mds;
  const InodeId tree = mds.dir("tree"), scope = mds.dir("scope");
  const InodeId file = mds.file("f");
  mds.file("g", tree);
  REQUIRE(mds.limit(tree, {}, 100) == Errc::kOk);
  REQUIRE(mds.limit(scope, kUser, 1) == Errc::kOk);
  CHECK(mds.rename(kRootInode, "tree", scope, "tree").code() == Errc::kQuota);
  const InodeId sub = mds.dir("sub", scope);
  CHECK(mds.link(file, scope, "f").code() == Errc::kQuota);
  CHECK(mds.rename(kRootInode, "f", sub, "f").code() == Errc::kQuota);
  CHECK(mds.rename(scope, "sub", scope, "renamed").ok());
  REQUIRE(mds.limit(scope, kUser, 3) == Errc::kOk);
  CHECK(mds.rename(kRootInode, "tree", sub, "tree").ok());
  CHECK(mds.rename(tree, "g", scope, "g").ok());
  CHECK(mds.inodes(scope) == 3);
}

TEST_CASE("scope: a file from outside can replace an open file that fills the quota") {
  ScopeMds mds;
  const InodeId scope = mds.dir("scope");
  REQUIRE(mds.run([&](auto m) {
               auto q = m.initQuotaSet();
               q.setDir(scope.value);
               kUser.write(q.initOwner());
               q.setHardBytes(kMiB);
             })
              .ok());
  REQUIRE(mds.commit(mds.file("f", scope), kMiB).ok());
  const uint64_t session = mds.session();
  for (auto [size, expected] : {std::pair{kMiB, Errc::kOk}, {kMiB + 1, Errc::kQuota}}) {
    REQUIRE(mds.commit(mds.file("f"), size).ok());
    CHECK(mds.rename(kRootInode, "f", scope, "f", 0, {.openBy = {session}}).code() == expected);
  }
}

TEST_CASE("scope: the last limit or the directory takes all records with it") {
  ScopeMds mds;
  const InodeId dir = mds.dir("dir");
  mds.file("f", dir);
  const std::string before = mds.records();
  CHECK(mds.limit(dir, QuotaOwner::user(0), 1) == Errc::kInvalid);
  REQUIRE(mds.limit(dir, kUser, 1) == Errc::kOk);
  REQUIRE(mds.limit(dir, kUser.defaults(), 1) == Errc::kOk);
  CHECK(mds.lift(dir, {}) == Errc::kNotFound);
  REQUIRE(mds.lift(dir, kUser) == Errc::kOk);
  CHECK(mds.room(dir) == 0);
  REQUIRE(mds.lift(dir, kUser.defaults()) == Errc::kOk);
  CHECK(mds.records() == before);
  REQUIRE(mds.limit(dir, kUser, 1) == Errc::kOk);
  REQUIRE(mds.remove(dir, "f", false).ok());
  REQUIRE(mds.remove(kRootInode, "dir", true).ok());
  CHECK(mds->owners().all().empty());
  CHECK(mds->quotas().all().empty());
}

TEST_CASE("scope: the usage stays exact under random changes, also during recounts") {
  ScopeMds mds;
  SeededRandom random(1);
  std::vector<InodeId> dirs{kRootInode};
  for (int i = 1; i < 8; ++i) dirs.push_back(mds.dir("d" + std::to_string(i)));
  for (size_t i = 0; i <= QuotaLedger::kEntriesAtOnce; ++i)
    mds.file("n" + std::to_string(i), dirs.back());
  const std::vector<std::optional<QuotaOwner>> owners{std::nullopt, kUser, kUser.defaults()};
  auto any = [&](const auto& list) { return list[random.below(list.size())]; };
  int duringRecounts = 0;
  for (int i = 1; i <= 1000; ++i) {
    const InodeId from = any(dirs), to = any(dirs);
    const InodeId limited = from == kRootInode ? InodeId() : from;
    const std::string name = std::to_string(random.below(3));
    const auto file = mds->lookup(from, name);
    duringRecounts += mds.counting();
    const uint64_t kind = random.below(20);
    if (kind < 2) {
      const auto owner = any(owners);
      mds.limit(limited, owner, random.below(2) * 2000);
    } else if (kind < 6) {
      mds.lift(limited, any(owners));
    } else if (kind == 6) {
      mds.step();
    } else if (kind < 10) {
      const std::string own = "d" + std::to_string(std::ranges::find(dirs, from) - dirs.begin());
      mds.rename(mds.inode(from).parent, own, to, own);
    } else if (!file) {
      mds.make(from, name, S_IFREG, {.uid = kUser.id + static_cast<uint32_t>(kind % 2)});
    } else if (kind < 13) {
      mds.link(file->ino, to, "0");
    } else if (kind < 16) {
      mds.rename(from, name, to, "1", kind == 13 ? RENAME_EXCHANGE : 0);
    } else if (kind == 16) {
      mds.commit(file->ino, random.below(kMiB));
    } else {
      CHECK(mds.remove(from, name, false).ok());
    }
    if (i % 100 == 50) mds.reopen();
    if (i % 100 == 0) mds.settle();
  }
  CHECK(duringRecounts > 50);
  dirs[0] = {};
  for (InodeId dir : dirs)
    for (const auto& owner : owners) mds.lift(dir, owner);
  mds.settle();
  CHECK(mds->owners().all().empty());
  CHECK(mds->quotas().all().empty());
}

}  // namespace cairn::mds::statetest
