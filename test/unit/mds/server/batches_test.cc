// The MDS's guards and waits for batches. test/sim/batch_sim_test.cc tests them with real clients.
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
  Errc send(const std::vector<Item>& items) {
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
    return holder.ask(fill).code();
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
  REQUIRE(rig.until([&] { return removal->has_value(); }));
  CHECK((*removal)->code() == Errc::kOk);
  CHECK(holder.getattr(fresh).code() == Errc::kOk);  // it is still open
}
