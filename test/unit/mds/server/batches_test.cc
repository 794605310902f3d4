// The MDS's guards and waits for batches. test/sim/batch_sim_test.cc tests them with real clients.
#include "mds/state/versions.h"
#include "test/unit/mds/server/lease_client.h"

using namespace cairn;
using namespace cairn::mds::test;

namespace {

struct BatchRig {
  struct Item {
    Change change;
    InodeId ino = {}, victim = {};
  };
  BatchRig() {
    rig.startOsds(3);
    for (LeaseClient* c : {&holder, &other}) REQUIRE(c->openSession().code() == Errc::kOk);
    file = inoOf(holder.create(kRootInode, "f"));
    fresh = InodeId{holder.mutate([](auto m) { m.setReserveInodes(1); }).reply().getId()};
    holder.answers = false;
  }
  bool delegateRoot() {
    const Got got = holder.ask([](auto r) { r.initDelegate(1).set(0, kRootInode.value); });
    return got.reply().getDelegated().size() == 1;
  }
  Client::Slot start(const std::vector<Item>& items) {
    const uint64_t seq = std::exchange(holder.nextSeq, holder.nextSeq + items.size());
    const auto fill = [&](schema::MdsRequest::Builder request) {
      request.setSeq(seq);
      auto list = request.initBatch(static_cast<uint32_t>(items.size()));
      for (uint32_t i = 0; i < list.size(); ++i) {
        list[i].setSession(holder.session);
        items[i].change(list[i].initMutate());
        list[i].initBatched().setTimeNs(1);
        list[i].getBatched().setIno(items[i].ino.value);
        list[i].getBatched().setVictim(items[i].victim.value);
      }
    };
    return holder.startAsk(fill);
  }
  Errc outcome(const Client::Slot& request) {
    REQUIRE(rig.until([&] { return request->has_value(); }, 2s));
    return (*request)->code();
  }
  Errc send(const std::vector<Item>& items) { return outcome(start(items)); }
  // Waits until the holder's latest recall is for `ino`, and returns its serial.
  uint64_t recallOf(InodeId ino) {
    const auto& recalls = holder.recalls;
    REQUIRE(rig.until([&] { return !recalls.empty() && recalls.back().ino == ino; }, 2s));
    return recalls.back().serial;
  }

  Rig rig;
  LeaseClient holder{rig.world, "holder"}, other{rig.world, "other"};
  InodeId file, fresh;
};

}  // namespace

TEST_CASE_FIXTURE(BatchRig,
                  "a batch needs leases and reserved numbers, and ends at a refused change") {
  const Item make{changes::makeDirectory(kRootInode, "d"), fresh};
  const Item unlink{changes::unlink(kRootInode, "f"), {}, file};
  CHECK(send({make}) == Errc::kLeaseLost);
  REQUIRE(delegateRoot());
  CHECK(send({{make.change, InodeId{fresh.value + 1}}}) == Errc::kLeaseLost);
  CHECK(send({{make.change, file}}) == Errc::kInvalid);
  CHECK(send({{changes::truncate(file, 0)}}) == Errc::kInvalid);
  CHECK(send({{unlink.change}}) == Errc::kBusy);
  CHECK(send({make, {changes::link(file, kRootInode, "d")}, unlink, unlink}) == Errc::kExists);
  CHECK(rig.state().lookup(kRootInode, "d")->ino == fresh);
  CHECK(rig.state().lookup(kRootInode, "f"));
  CHECK(send({{changes::makeDirectory(kRootInode, "again"), fresh}}) == Errc::kInvalid);
  CHECK(rig.state().verify().empty());
}

TEST_CASE_FIXTURE(BatchRig,
                  "a waiting removal recalls the file to which a batch has given the name") {
  REQUIRE(delegateRoot());
  const auto removal = other.startMutate(changes::unlink(kRootInode, "new"));
  REQUIRE(rig.until([&] { return holder.recalls.size() == 1; }));
  REQUIRE(send({{changes::create(kRootInode, "new"), fresh}}) == Errc::kOk);
  holder.giveBackAs(kRootInode, holder.recalls[0].serial);
  REQUIRE(rig.until([&] { return holder.recalls.size() == 2; }));
  CHECK(!removal->has_value());
  holder.giveBackAs(fresh, holder.recalls[1].serial);
  CHECK(outcome(removal) == Errc::kOk);
  CHECK(holder.getattr(fresh).code() == Errc::kOk);  // it is still open
}

TEST_CASE_FIXTURE(BatchRig, "a directory that is delegated again does not starve a lookup") {
  REQUIRE(delegateRoot());
  Client::Slot query;
  SUBCASE("of a name") {
    query = other.startAsk([](auto r) {
      r.initLookup().setParent(kRootInode.value);
      r.getLookup().setName(kj::StringPtr("f").asBytes());
    });
  }
  SUBCASE("of a path") {
    query = other.startAsk([](auto r) { r.setResolve("/f"); });
  }
  holder.giveBackAs(kRootInode, recallOf(kRootInode));
  const uint64_t serial = recallOf(file);
  REQUIRE(delegateRoot());
  holder.giveBackAs(file, serial);
  CHECK(outcome(query) == Errc::kOk);
  CHECK(holder.recalls.size() == 2);
}

// A file with more names than its inode records counts as part of every snapshot.
TEST_CASE_FIXTURE(BatchRig, "a snapshot recalls a file to which a batch gives one name too many") {
  for (size_t i = 1; i < mds::Inode::kMaxLinkDirs; ++i)
    REQUIRE(holder.mutate(changes::link(file, kRootInode, std::to_string(i))).code() == Errc::kOk);
  const InodeId dir = inoOf(holder.makeDirectory(kRootInode, "d"));
  const Change take = changes::makeDirectory(inView(kListView, dir), "s");
  const Item link{changes::link(file, kRootInode, "g")};
  Client::Slot snapshot;
  SUBCASE("the batch is still waiting for the log") {
    REQUIRE(delegateRoot());
    start({link});
    snapshot = holder.startMutate(take);  // the same connection keeps the order
  }
  SUBCASE("the snapshot has made its recalls, and waits for the OSDs to fence a client") {
    REQUIRE(other.lookup(kRootInode, "absent").code() != Errc::kTimeout);
    other.die();
    for (auto& osd : rig.osds) osd->takesMaps = false;
    const auto expiring = holder.startMutate(changes::makeDirectory(kRootInode, "e"));
    REQUIRE(rig.until([&] { return expiring->has_value(); }));
    REQUIRE(delegateRoot());
    snapshot = holder.startMutate(take);
    rig.world.run(10ms);
    REQUIRE(send({link}) == Errc::kOk);
    for (auto& osd : rig.osds) osd->takesMaps = true;
  }
  const uint64_t serial = recallOf(file);
  CHECK(rig.state().snapshots().empty());
  holder.giveBackAs(file, serial);
  CHECK(outcome(snapshot) == Errc::kOk);
}
