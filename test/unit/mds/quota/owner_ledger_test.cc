#include "mds/quota/owner_ledger.h"

#include "common/base/units.h"
#include "common/reactor/clock.h"
#include "mds/state/keys.h"
#include "mds/trash/table.h"
#include "test/unit/mds/state/fixture.h"

namespace cairn::mds::statetest {
namespace {

constexpr QuotaOwner kAnn{QuotaOwner::Kind::kUser, 1000}, kTeam{QuotaOwner::Kind::kGroup, 50};

struct OwnerMds : Mds {
  Errc limit(QuotaOwner owner, uint64_t bytes, uint64_t inodes, uint64_t softInodes = 0) {
    return run([&](auto m) {
             auto q = m.initQuotaSet();
             owner.write(q.initOwner());
             q.setHardBytes(bytes);
             q.setHardInodes(inodes);
             q.setSoftInodes(softInodes);
           })
        .code();
  }
  Errc lift(QuotaOwner owner) {
    return run([&](auto m) { owner.write(m.initQuotaRemove().initOwner()); }).code();
  }
  // The number of files that the user can still make, up to 10.
  int room(uint32_t uid) {
    int made = 0;
    while (made < 10 && make(kRootInode, std::to_string(now), S_IFREG, {.uid = uid}).ok()) ++made;
    return made;
  }
  Errc chgrp(InodeId ino, uint32_t gid, uint32_t caller, int64_t heldNs = 0) {
    auto change = [&](auto s) {
      s.setSetGid(true);
      s.setGid(gid);
      s.setHeldNs(heldNs);
    };
    return setattr(ino, change, {.uid = caller}).code();
  }
  OwnerQuota of(QuotaOwner owner) { return (*this)->owners().of(owner); }
};

}  // namespace

TEST_CASE("owner quota: the default limits each user without a quota, except root") {
  OwnerMds mds;
  mds.file("earlier");
  CHECK(mds.limit(QuotaOwner::user(0), 0, 1) == Errc::kInvalid);
  REQUIRE(mds.limit(kAnn.defaults(), 0, 2) == Errc::kOk);
  CHECK(mds.room(kAnn.id) == 1);
  CHECK(mds.room(7) == 2);
  CHECK(mds.room(0) == 10);
  REQUIRE(mds.limit(kAnn, 0, 3) == Errc::kOk);
  REQUIRE(mds.limit(kAnn.defaults(), 0, 6) == Errc::kOk);
  CHECK(mds.room(kAnn.id) == 1);
  CHECK(mds.room(7) == 4);
  CHECK(mds.lift(kAnn) == Errc::kOk);
  CHECK(mds.lift(kAnn) == Errc::kNotFound);
  CHECK(mds.room(kAnn.id) == 3);
  REQUIRE(mds.limit(kTeam, 0, 1) == Errc::kOk);
  CHECK(mds.lift(kAnn.defaults()) == Errc::kOk);
  CHECK(mds.room(kAnn.id) == 10);
}

TEST_CASE("owner quota: a refused first quota and a removed last one leave no trace") {
  OwnerMds mds;
  mds.file("f");
  auto stored = [&] { return mds.records() + mds.kv().get(keys::counters())->substr(0, 2); };
  const std::string before = stored();
  CHECK(mds.limit(kAnn, 0, 1, 2) == Errc::kInvalid);
  CHECK(stored() == before);
  CHECK(mds.limit(kAnn, 0, 1) == Errc::kOk);
  CHECK(mds.lift(kAnn) == Errc::kOk);
  CHECK(stored() == before);
}

TEST_CASE("owner quota: a chgrp must fit, unless root makes it or a mount has accepted it") {
  OwnerMds mds;
  const auto f = mds.file("f");
  REQUIRE(mds.limit(kTeam, kMiB, 0) == Errc::kOk);
  REQUIRE(mds.commit(f, 2 * kMiB).ok());
  SUBCASE("with a name") {}
  SUBCASE("without a name") {
    REQUIRE(mds.unlink("f", {.openBy = {mds.session()}}).ok());
  }
  CHECK(mds.chgrp(f, kTeam.id, kAnn.id) == Errc::kQuota);
  CHECK(mds.chgrp(f, kTeam.id, 0) == Errc::kOk);
  CHECK(mds.commit(f, 3 * kMiB).ok());
  CHECK(mds.of(kTeam).bytes.used == 3 * kMiB);
  CHECK(mds.chgrp(f, 1000, kAnn.id) == Errc::kOk);
  CHECK(mds.of(kTeam).bytes.used == 0);
  CHECK(mds.chgrp(f, kTeam.id, kAnn.id, mds.now) == Errc::kOk);
}

TEST_CASE("owner quota: files without a name must fit their new group together") {
  OwnerMds mds;
  REQUIRE(mds.limit(kTeam, 2 * kMiB, 0) == Errc::kOk);
  for (Errc expected : {Errc::kOk, Errc::kOk, Errc::kQuota}) {
    const auto f = mds.file("f");
    REQUIRE(mds.commit(f, kMiB).ok());
    REQUIRE(mds.unlink("f", {.openBy = {mds.session()}}).ok());
    CHECK(mds.chgrp(f, kTeam.id, kAnn.id) == expected);
  }
}

TEST_CASE("owner quota: a file counts once, and until it is closed") {
  OwnerMds mds;
  REQUIRE(mds.limit(kAnn, 1, 1) == Errc::kOk);
  const auto f = mds.file("f");
  const uint64_t session = mds.session();
  REQUIRE(mds.commit(f, 1).ok());
  CHECK(mds.link(f, kRootInode, "g").ok());
  for (const char* name : {"f", "g"}) CHECK(mds.unlink(name, {.openBy = {session}}).ok());
  CHECK(mds.of(kAnn).bytes.used == kBlockSize);
  CHECK(mds.room(kAnn.id) == 1);
  CHECK(mds.releaseOrphan(f, session).ok());
  CHECK(mds.of(kAnn).bytes.used == 0);
}

TEST_CASE("owner quota: a restore must fit, even if the file is still open") {
  OwnerMds mds;
  REQUIRE(mds.limit(kAnn, kMiB, 0) == Errc::kOk);
  REQUIRE(mds.run([](auto m) {
               m.initTrashSet().setDir(kRootInode.value);
               m.getTrashSet().setKeepSec(60);
             })
              .ok());
  auto restoreOldest = [&] {
    const TrashEntry entry = mds->trash().removedFrom(kRootInode, 0, 1)->at(0);
    auto restore = [&](auto m) {
      auto r = m.initTrashRestore();
      r.setDir(kRootInode.value);
      r.setId(entry.ref.id);
      r.setName(asData(entry.name));
    };
    return mds.run(restore, {.uid = 0}).code();
  };
  REQUIRE(mds.commit(mds.file("closed"), kMiB).ok());
  REQUIRE(mds.unlink("closed").ok());
  REQUIRE(mds.commit(mds.file("open"), kMiB).ok());
  REQUIRE(mds.unlink("open", {.openBy = {mds.session()}}).ok());
  CHECK(restoreOldest() == Errc::kOk);
  CHECK(restoreOldest() == Errc::kQuota);
  REQUIRE(mds.unlink("closed").ok());
  CHECK(restoreOldest() == Errc::kOk);
}

TEST_CASE("owner quota: each user has their own grace period") {
  OwnerMds mds;
  REQUIRE(mds.limit(kAnn.defaults(), 0, 0, 1) == Errc::kOk);
  CHECK(mds.room(kAnn.id) == 10);
  mds.reopen();
  mds.now += Duration(7 * 24h).count();
  CHECK(mds.room(kAnn.id) == 0);
  CHECK(mds.room(7) == 10);
}

TEST_CASE("owner quota: the first count is exact despite changes and restarts") {
  OwnerMds mds;
  SeededRandom random(1);
  constexpr size_t kFiles = 2 * OwnerLedger::kInodesAtOnce + 300;
  for (size_t i = 0; i < kFiles; ++i) mds.file(std::to_string(i));
  REQUIRE(mds.limit(kTeam, 0, 0) == Errc::kOk);
  int steps = 0;
  for (; !mds->owners().uncounted().empty(); ++steps) {
    for (int i = 0; i < 300; ++i) {
      const std::string name = std::to_string(random.below(kFiles + 100));
      const auto file = mds->lookup(kRootInode, name);
      if (!file)
        mds.file(name);
      else if (i % 3 == 0)
        mds.unlink(name);
      else if (i % 3 == 1)
        mds.commit(file->ino, random.below(kMiB));
      else
        mds.chgrp(file->ino, kTeam.id, kAnn.id);
    }
    mds.reopen();
    for (const std::string& problem : mds->verify()) FAIL(problem);
    REQUIRE(mds.run([](auto m) { m.setQuotaRecount(); }).ok());
  }
  CHECK(steps == 2);
  CHECK(mds.of(kAnn).inodes.used == mds.inode(kRootInode).size);
}

}  // namespace cairn::mds::statetest
