#include "common/base/snapshot_inodes.h"
#include "common/load/table.h"
#include "test/unit/mds/server/fixture.h"

namespace cairn::mds::test::load_watch_test {

struct Watched : Rig {
  Watched() { REQUIRE(client.openSession().code() == Errc::kOk); }
  schema::LoadPage::Reader poll(uint64_t from, InodeId pathOf = kRootInode) {
    last = admin.call([&](schema::MdsRequest::Builder b) {
      auto request = b.initLoad().initAs<schema::LoadRequest>();
      request.setFrom(from);
      request.initPathsOf(1).set(0, pathOf.value);
    });
    return last->reply().getLoad().getAs<schema::LoadPage>();
  }
  std::string path(InodeId ino) {
    const auto text = poll(0, ino).getPaths()[0].asChars();
    return {text.begin(), text.end()};
  }
  // Returns MapReply.wantsLoad.
  bool keepalive(const std::function<void(schema::Activity::Builder)>& fill = [](auto) {}) {
    const Got got = client.ask([&](auto b) { fill(b.initKeepalive().initActivity()); });
    return got.reply().getKeepalive().getWantsLoad();
  }
  Client client{world};
  Peer admin{world, "admin", {schema::Hello::Role::ADMIN, {}, 0}};
  std::optional<Got> last;
};

TEST_CASE_FIXTURE(Watched, "load: reports are wanted only while an administrator polls") {
  CHECK(client.ask([](auto b) { b.initLoad(); }).code() != Errc::kOk);
  CHECK(!keepalive());
  poll(0);
  for (int i = 0; i < 3; ++i) {
    CHECK(keepalive());
    world.run(4s);
  }
  CHECK(!keepalive());
}

TEST_CASE_FIXTURE(Watched, "load: the size, rate and age of reports are limited") {
  const uint64_t from = poll(0).getNext();
  LoadTable huge;
  for (uint64_t id = 0; id < 300; ++id) huge.add({.id = id, .name = std::string(999, 'x')}, {1e30});
  for (int i = 0; i < 3; ++i)
    keepalive([&](schema::Activity::Builder activity) {
      auto report = activity.initLoad().initAs<schema::LoadReport>();
      report.setPeriodMs(1);
      huge.write(report.initTables(50)[0]);
    });
  const auto reports = poll(from).getReports();
  REQUIRE(reports.size() == 1);
  CHECK(reports[0].getTable().getRows().size() == LoadTable::kReportedRows);
  CHECK(reports[0].getTable().getRows()[0].getName().size() == LoadKey::kLongestName);
  CHECK(poll(UINT64_MAX).getReports().size() == 0);
  world.run(6s);
  CHECK(poll(from).getReports().size() == 0);
}

TEST_CASE_FIXTURE(Watched, "load: a client without tables appears with its totals") {
  const uint64_t from = poll(0).getNext();
  for (uint64_t total : {1000, 1500})
    keepalive([&](auto activity) {
      activity.setClockMs(2 * total);
      activity.setOps(total);
    });
  const auto reports = poll(from).getReports();
  REQUIRE(reports.size() == 1);
  CHECK(!reports[0].getAttributed());
  CHECK(reports[0].getPeriodMs() == 1000);
  CHECK(reports[0].getTable().getOthers().getRequests() == 500);
}

TEST_CASE_FIXTURE(Watched, "load: paths follow renames and removals") {
  startOsds(3);
  const InodeId dir = inoOf(client.makeDirectory(kRootInode, "a"));
  const InodeId file = inoOf(client.create(dir, "f"));
  CHECK(path(kRootInode) == "/");
  CHECK(path(file) == "/a/f");
  client.rename(kRootInode, "a", "b");
  CHECK(path(file) == "/b/f");
  client.unlink(dir, "f");
  CHECK(path(file) == "#" + std::to_string(file.value));
  CHECK(path(InodeId{UINT64_MAX}).starts_with('#'));
}

TEST_CASE_FIXTURE(Watched, "load: a file in a snapshot has its path below .snap") {
  startOsds(3);
  const InodeId dir = inoOf(client.makeDirectory(kRootInode, "a"));
  const InodeId file = inoOf(client.create(dir, "f"));
  const InodeId snapshot = inoOf(client.makeDirectory(inView(kListView, kRootInode), "s"));
  client.rename(dir, "f", "g");
  CHECK(path(inView(viewOf(snapshot), file)) == "/.snap/s/a/f");
}

}  // namespace cairn::mds::test::load_watch_test
