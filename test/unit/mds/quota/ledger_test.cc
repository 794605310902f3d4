#include "mds/quota/ledger.h"

#include <cstdio>

#include "common/reactor/clock.h"
#include "test/unit/mds/state/fixture.h"

namespace cairn::mds::statetest {
namespace {

constexpr QuotaCount k16EiB = QuotaCount{1} << 64;

struct QuotaMds : Mds {
  Errc limit(InodeId dir, uint64_t bytes, uint64_t inodes, uint64_t softInodes = 0) {
    return run([&](auto m) {
             auto q = m.initQuotaSet();
             q.setDir(dir.value);
             q.setHardBytes(bytes);
             q.setHardInodes(inodes);
             q.setSoftInodes(softInodes);
           })
        .code();
  }
  Errc limitSubdirs(InodeId dir, uint64_t inodes) {
    return run([&](auto m) {
             auto q = m.initQuotaSet();
             q.setDir(dir.value);
             q.setSubdirs(true);
             q.setHardInodes(inodes);
           })
        .code();
  }
  Errc lift(InodeId dir, bool subdirs = false) {
    return run([&](auto m) {
             m.initQuotaRemove().setDir(dir.value);
             m.getQuotaRemove().setSubdirs(subdirs);
           })
        .code();
  }
  InodeId limited(std::string_view name, uint64_t bytes, uint64_t inodes, InodeId in = kRootInode) {
    const InodeId made = dir(name, in);
    REQUIRE(limit(made, bytes, inodes) == Errc::kOk);
    return made;
  }
  InodeId sized(std::string_view name, InodeId in, uint64_t size) {
    const InodeId made = file(name, in);
    REQUIRE(commit(made, size).ok());
    return made;
  }
  // Adds more entries than one command recounts.
  void crowd(InodeId dir) {
    for (size_t i = 0; i <= QuotaLedger::kEntriesAtOnce; ++i) file("n" + std::to_string(i), dir);
  }
  // Adds files of 16 EiB in all.
  void fillWithHoles(InodeId dir) {
    for (QuotaCount i = 0; i < k16EiB / kMaxFileSize; ++i)
      sized("h" + std::to_string(saturated(i)), dir, kMaxFileSize);
  }
  bool counting() { return !(*this)->quotas().queue().empty(); }
  void step() {
    REQUIRE(run([](auto m) { m.setQuotaRecount(); }).ok());
  }
  void settle() {
    while (counting()) step();
    for (const std::string& problem : (*this)->verify()) FAIL(problem);
  }
  QuotaCount bytes(InodeId dir) { return (*this)->quotas().all().at(dir).bytes.used; }
  QuotaCount inodes(InodeId dir) { return (*this)->quotas().all().at(dir).inodes.used; }
};

}  // namespace

TEST_CASE("quota: an outer limit holds for inner quotas, and a refusal changes nothing") {
  QuotaMds mds;
  const auto outer = mds.limited("outer", 0, 2), inner = mds.limited("inner", 0, 100, outer);
  mds.sized("f", inner, 1);
  CHECK(mds.bytes(outer) == kBlockSize);
  mds.file("g");
  const std::string before = mds.records();
  CHECK(mds.make(inner, "g", S_IFREG).code() == Errc::kQuota);
  CHECK(mds.rename(kRootInode, "g", inner, "g").code() == Errc::kQuota);
  CHECK(mds.rename(inner, "f", inner, "h", RENAME_WHITEOUT).code() == Errc::kQuota);
  CHECK(mds.records() == before);
  CHECK(mds.rename(kRootInode, "g", inner, "f").ok());
  CHECK(mds.bytes(outer) == 0);
}

TEST_CASE("quota: above the limit, files can be committed, renamed and removed") {
  QuotaMds mds;
  const auto q = mds.limited("q", kMiB, 0), inner = mds.limited("inner", 0, 0, q);
  mds.sized("f", q, 2 * kMiB);
  CHECK(mds.rename(q, "f", inner, "f").ok());
  CHECK(mds.rename(q, "inner", kRootInode, "inner").ok());
  CHECK(mds.bytes(q) == 0);
  CHECK(mds.rename(kRootInode, "inner", q, "inner").code() == Errc::kQuota);
}

TEST_CASE("quota: the count of bytes passes 16 EiB") {
  QuotaMds mds;
  const auto free = mds.limited("free", 0, 0), q = mds.limited("q", kGiB, 0);
  const auto holes = mds.limited("holes", 0, 0, free);
  mds.fillWithHoles(holes);
  mds.sized("f", kRootInode, kMiB);
  CHECK(mds.rename(kRootInode, "f", holes, "f").ok());
  CHECK(mds.rename(free, "holes", q, "holes").code() == Errc::kQuota);
  REQUIRE(mds.limit(free, kGiB, 0) == Errc::kOk);
  mds.reopen();
  CHECK(mds.bytes(free) == k16EiB + kMiB);
  CHECK(mds->quotas().all().at(free).exceeded());
  CHECK(mds->quotas().all().at(free).bytes.left(mds.now) == 0);
  CHECK(mds->quotas().all().at(holes).bytes.left(mds.now) == QuotaMeter::kUnlimited);
  mds.settle();
}

TEST_CASE("quota: a count that an older release has wrapped is right again below 16 EiB") {
  QuotaMds mds;
  const auto q = mds.limited("q", kGiB, 0);
  mds.rules = 35;
  mds.fillWithHoles(q);
  CHECK(mds.bytes(q) == 0);
  mds.rules = kCommandRules;
  CHECK(mds.remove(q, "h0", false).ok());
  CHECK(mds.bytes(q) == k16EiB - kMaxFileSize);
  mds.settle();
}

TEST_CASE("quota: a file with several names counts once, where it has a name") {
  QuotaMds mds;
  const auto a = mds.limited("a", 0, 0), b = mds.limited("b", 1, 0);
  const auto f = mds.sized("f", a, kMiB);
  for (InodeId dir : {a, b, kRootInode}) CHECK(mds.link(f, dir, "g").ok());
  CHECK(mds.remove(a, "f", false).ok());
  CHECK(mds.bytes(a) == kMiB);
  CHECK(mds.bytes(b) == 0);
  CHECK(mds.remove(a, "g", false).ok());  // although it takes `b` over its limit
  CHECK(mds.bytes(a) == 0);
  CHECK(mds.bytes(b) == kMiB);
  CHECK(mds.remove(b, "g", false).ok());
  CHECK(mds.bytes(b) == 0);
  CHECK(mds.link(f, b, "g").code() == Errc::kQuota);
}

TEST_CASE("quota: an unlinked file counts until it is closed, even after its directory is gone") {
  QuotaMds mds;
  const auto outer = mds.limited("outer", 0, 0), inner = mds.limited("inner", 0, 0, outer);
  const auto f = mds.sized("f", inner, kMiB);
  const uint64_t session = mds.session();
  CHECK(mds.remove(inner, "f", false, {.openBy = {session}}).ok());
  CHECK(mds.remove(outer, "inner", true).ok());
  CHECK(mds.bytes(outer) == kMiB);
  CHECK(mds.inodes(outer) == 0);
  CHECK(mds.releaseOrphan(f, session).ok());
  CHECK(mds.bytes(outer) == 0);
  CHECK(mds->quotas().all().size() == 1);
}

TEST_CASE("quota: a file that fills the quota can be replaced while it is open") {
  QuotaMds mds;
  const auto q = mds.limited("q", kMiB, 1);
  for (InodeId dir : {q, kRootInode}) mds.sized("f", dir, kMiB);
  CHECK(mds.rename(kRootInode, "f", q, "f", 0, {.openBy = {mds.session()}}).ok());
  CHECK(mds.bytes(q) == 2 * kMiB);
}

TEST_CASE("quota: an O_TMPFILE file that is counted already can be linked above the limit") {
  QuotaMds mds;
  const auto q = mds.limited("q", kMiB, 0);
  const auto f =
      mds.make(q, "", S_IFREG, {.open = true, .unnamed = true}, {.session = mds.session()}).ino();
  REQUIRE(mds.commit(f, 2 * kMiB).ok());
  CHECK(mds.link(f, q, "f").ok());
}

TEST_CASE("quota: a soft limit binds after the grace period, until the usage is back") {
  QuotaMds mds;
  const auto q = mds.dir("q");
  CHECK(mds.limit(q, 0, 1, 2) == Errc::kInvalid);
  CHECK(mds.limit(q, 0, 0, 1) == Errc::kOk);
  for (const char* name : {"a", "b", "c"}) mds.file(name, q);
  mds.reopen();
  mds.now += Duration(7 * 24h).count();
  for (const char* name : {"a", "b"}) {
    CHECK(mds.make(q, "d", S_IFREG).code() == Errc::kQuota);
    CHECK(mds.remove(q, name, false).ok());
  }
  CHECK(mds.make(q, "d", S_IFREG).ok());
}

TEST_CASE("quota: two quotas can swap their nesting during a recount and a restart") {
  QuotaMds mds;
  const auto a = mds.limited("a", 0, 0), top = mds.dir("top", a);
  const auto b = mds.limited("b", 0, 0, mds.dir("older", top));
  mds.crowd(mds.dir("newer", top));
  CHECK(mds.rename(a, "top", kRootInode, "top").ok());
  REQUIRE(mds->quotas().find(b)->outer == a);
  CHECK(mds.rename(kRootInode, "a", b, "a").ok());
  mds.reopen();
  REQUIRE(mds.counting());
  mds.settle();
  CHECK(mds.inodes(a) == 0);
  CHECK(mds.inodes(b) == 1);
}

TEST_CASE("quota: a default reaches old, new and moved subdirectories, but no deeper ones") {
  QuotaMds mds;
  const auto home = mds.dir("home"), old = mds.dir("old", home), moved = mds.dir("moved");
  const auto own = mds.limited("own", 0, 5, home), deep = mds.dir("deep", old);
  REQUIRE(mds.limitSubdirs(home, 1) == Errc::kOk);
  const auto fresh = mds.dir("new", home), work = mds.dir(".cairn-s3", home);
  for (InodeId dir : {fresh, moved, own, work}) mds.file("a", dir);
  for (InodeId dir : {moved, own, work}) mds.file("b", dir);
  CHECK(mds.rename(kRootInode, "moved", home, "moved").ok());
  CHECK(mds.lift(own) == Errc::kOk);
  CHECK(mds.lift(own) == Errc::kNotFound);
  mds.reopen();
  for (InodeId dir : {deep, fresh, moved, own})
    CHECK(mds.make(dir, "c", S_IFREG).code() == Errc::kQuota);
  CHECK(mds->quotas().find(deep) == nullptr);
  CHECK(mds.rename(home, "moved", kRootInode, "moved").ok());
  REQUIRE(mds.limitSubdirs(home, 2) == Errc::kOk);
  for (InodeId dir : {deep, fresh, moved}) CHECK(mds.make(dir, "c", S_IFREG).ok());
  mds.settle();
  CHECK(mds.lift(home, true) == Errc::kOk);
  CHECK(mds->quotas().all().empty());
}

TEST_CASE("quota: a default for many subdirectories is applied in steps, across a restart") {
  QuotaMds mds;
  constexpr size_t kMany = QuotaLedger::kEntriesAtOnce + 100;
  for (size_t i = 0; i < kMany; ++i) mds.dir(std::to_string(i));
  REQUIRE(mds.limitSubdirs(kRootInode, 1) == Errc::kOk);
  mds.reopen();
  REQUIRE(mds.counting());
  mds.settle();
  CHECK(mds->quotas().all().size() == kMany + 1);
  CHECK(mds.lift(kRootInode, true) == Errc::kOk);
  mds.settle();
  CHECK(mds->quotas().all().empty());
}

TEST_CASE("quota: the usage stays exact under random changes, also during recounts") {
  QuotaMds mds;
  SeededRandom random(1);
  std::vector<InodeId> dirs{kRootInode};
  for (int i = 0; i < 7; ++i) dirs.push_back(mds.dir("d" + std::to_string(i + 1)));
  mds.crowd(dirs.back());
  auto anyDir = [&] { return dirs[random.below(dirs.size())]; };
  auto anyName = [&] { return std::to_string(random.below(3)); };
  int duringRecounts = 0;
  for (int i = 1; i <= 1500; ++i) {
    const InodeId from = anyDir(), to = anyDir();
    const std::string name = anyName(), newName = anyName();
    const auto file = mds->lookup(from, name);
    duringRecounts += mds.counting();
    const uint64_t kind = random.below(23);
    if (kind == 20) {
      mds.limitSubdirs(from, random.below(3) * 2000);
    } else if (kind > 20) {
      mds.lift(from, true);
    } else if (kind == 0) {
      mds.limit(from, random.below(2) * 2 * kMiB, 0);
    } else if (kind == 1) {
      mds.lift(from);
    } else if (kind == 2) {
      mds.step();
    } else if (kind < 6) {
      const std::string own = "d" + std::to_string(std::ranges::find(dirs, from) - dirs.begin());
      mds.rename(mds.inode(from).parent, own, to, own);
    } else if (!file) {
      if (kind < 10) mds.sized(name, from, random.below(kMiB));
    } else if (kind < 13) {
      mds.link(file->ino, to, newName);
    } else if (kind < 17) {
      mds.rename(from, name, to, newName, kind == 13 ? RENAME_EXCHANGE : 0);
    } else {
      CHECK(mds.remove(from, name, false).ok());
    }
    if (i % 100 == 0) mds.settle();
  }
  CHECK(duringRecounts > 100);
  for (InodeId dir : dirs)
    for (bool subdirs : {false, true}) mds.lift(dir, subdirs);
  mds.settle();
  CHECK(mds->quotas().all().empty());
}

}  // namespace cairn::mds::statetest
