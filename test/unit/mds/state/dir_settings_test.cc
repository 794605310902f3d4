// snapshots_test.cc checks the lifetime of the last settings under random changes.
#include "mds/state/dir_settings.h"

#include "test/unit/mds/state/fixture.h"

namespace cairn::mds::statetest {
namespace {

struct SettingsMds : Mds {
  const InodeId top = dir("top"), sub = dir("sub", top);

  uint64_t takeSnapshot(std::string_view name) {
    return run([&](auto m) {
             m.initSnapshotCreate().setDir(top.value);
             m.getSnapshotCreate().setName(asData(name));
           })
        .id();
  }
  void purgeSnapshot(std::string_view name, uint64_t number) {
    REQUIRE(run([&](auto m) {
              m.initSnapshotRemove().setDir(top.value);
              m.getSnapshotRemove().setName(asData(name));
            }).ok());
    REQUIRE(run([&](auto m) {
              m.initSnapshotPurge().setNumber(number);
              m.getSnapshotPurge().setLimit(1000);
            }).ok());
    for (const std::string& problem : (*this)->verify()) FAIL(problem);
  }
  void limit(uint64_t inodes, uint32_t user = 0) {
    REQUIRE(run([&](auto m) {
              auto set = m.initQuotaSet();
              set.setDir(sub.value);
              set.setHardInodes(inodes);
              if (user != 0) set.initOwner().setUser(user);
            }).ok());
  }
  void removeSub() { REQUIRE(remove(top, "sub", true).ok()); }
  void restoreSub() {
    const TrashEntry entry = (*this)->trash().removedFrom(top, 0, 1).value().at(0);
    const auto restore = [&](auto m) {
      auto r = m.initTrashRestore();
      r.setDir(top.value);
      r.setId(entry.ref.id);
      r.setName(asData("sub"));
    };
    REQUIRE(run(restore, {.uid = 0}).ok());
  }
  // 0 if the directory has no settings.
  uint64_t lastLimit() {
    const Answer answer = settingsOf(sub);
    const auto all = answer.reply().getDirSettings();
    return all.size() == 0 ? 0 : all[0].getQuota().getHardInodes();
  }
};

}  // namespace

TEST_CASE("last settings: the last removal counts if a directory came back from the trash") {
  for (bool newerGoesFirst : {false, true}) {
    SettingsMds mds;
    REQUIRE(mds.run([&](auto m) {
                 m.initTrashSet().setDir(mds.top.value);
                 m.getTrashSet().setKeepSec(600);
               })
                .ok());
    const uint64_t older = mds.takeSnapshot("older");
    for (uint64_t inodes : {5, 0, 6}) {
      if (inodes != 0) mds.limit(inodes);
      mds.removeSub();
      CHECK(mds.lastLimit() == inodes);
      mds.restoreSub();
    }
    const uint64_t newer = mds.takeSnapshot("newer");
    mds.limit(7);
    mds.removeSub();
    std::array order{std::pair{"older", older}, std::pair{"newer", newer}};
    if (newerGoesFirst) std::ranges::reverse(order);
    for (const auto& [name, number] : order) {
      CHECK(mds.lastLimit() == 7);
      mds.purgeSnapshot(name, number);
    }
    CHECK(mds.lastLimit() == 0);
  }
}

TEST_CASE("last settings: the quotas of many users come in pages") {
  SettingsMds mds;
  for (uint32_t user = 1; user <= kSettingsPerPage + 1; ++user) mds.limit(9, user);
  mds.takeSnapshot("s");
  mds.removeSub();
  CHECK(mds.settingsOf(mds.sub).reply().getDirSettings().size() == kSettingsPerPage);
  const Answer rest = mds.settingsOf(mds.sub, kSettingsPerPage);
  REQUIRE(rest.reply().getDirSettings().size() == 1);
  CHECK(rest.reply().getDirSettings()[0].getQuota().getOwner().getUser() == kSettingsPerPage + 1);
}

TEST_CASE("last settings: a command of an older release keeps none") {
  SettingsMds mds;
  mds.limit(5);
  mds.takeSnapshot("s");
  mds.rules = 34;
  mds.removeSub();
  CHECK(mds.lastLimit() == 0);
}

}  // namespace cairn::mds::statetest
