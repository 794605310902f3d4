// A mount passes its state to a successor. test/system/test_reload.py has the cases with a kernel.
#include "client/core/succession.h"

#include <capnp/message.h>
#include <fcntl.h>

#include <doctest/doctest.h>

#include "test/unit/client/core/fake_cluster.h"

using namespace cairn;
using namespace cairn::client;
using namespace cairn::client::test;

namespace {

Task<void> handOver(FakeCluster& c, capnp::MessageBuilder& state, Handles handles) {
  c.fs->succession().save(state.initRoot<schema::Handover>(), handles);
  co_await c.fs->abandon();
}

// Inodes that the successor makes the kernel forget are added to `forgotten`, if that is given.
Task<Handles> takeOver(FakeCluster& c, capnp::MessageBuilder& state,
                       std::vector<InodeId>* forgotten = nullptr) {
  Options options = c.options;
  options.resumes = true;
  c.fs = *co_await Filesystem::mount(c.env, options, {"/mnt", "client", 1});
  if (forgotten != nullptr)
    c.kernelCache().onForget = [forgotten](InodeId ino, KernelCache::Cached) -> Task<void> {
      forgotten->push_back(ino);
      co_return;
    };
  co_return c.fs->succession().restore(state.getRoot<schema::Handover>().asReader());
}

Handles reloaded(FakeCluster& c, Handles handles) {
  REQUIRE(c.world.runUntil([&] { return c.fs->succession().settle().has_value(); }, 5s));
  capnp::MallocMessageBuilder state;
  c.run(handOver(c, state, std::move(handles)));
  return c.run(takeOver(c, state));
}

}  // namespace

TEST_CASE("succession: buffered data is stored first, and the handle goes on") {
  FakeCluster c;
  auto h = c.create("f");
  c.holdWrites();
  REQUIRE(c.write(h, 0, "before"));
  CHECK(c.fs->succession().settle().error().code == Errc::kBusyTryLater);
  c.world.run(1s);
  CHECK_FALSE(c.fs->succession().settle());
  c.letWrites();
  h = reloaded(c, {std::move(h)}).at(0);
  CHECK(c.stored("f") == "before");
  REQUIRE(c.write(h, 6, ", after"));
  REQUIRE(c.run(c.fs->fsync(h)));
  CHECK(c.stored("f") == "before, after");
}

TEST_CASE("succession: an error is still reported once on each handle") {
  FakeCluster c;
  auto told = c.create("f"), untold = c.open("f"), closed = c.create("closed");
  c.eachOsd([](FakeOsd& o) {
    o.refuse = [](schema::OsdRequest::Reader r) {
      return r.isWrite() ? Errc::kNoSpace : Errc::kOk;
    };
  });
  REQUIRE(c.write(closed, 0, "lost"));
  c.run(c.fs->release(std::move(closed)));
  REQUIRE(c.write(told, 0, "lost"));
  REQUIRE_FALSE(c.run(c.fs->fsync(told)));
  const Handles handles = reloaded(c, {std::move(told), std::move(untold)});
  CHECK(c.run(c.fs->fsync(handles[0])));
  CHECK(c.run(c.fs->fsync(handles[1])).error().code == Errc::kNoSpace);
  CHECK(c.run(c.fs->fsync(handles[1])));
  CHECK(c.run(c.fs->sync()).error().code == Errc::kNoSpace);  // of the closed file
  CHECK(c.run(c.fs->sync()));
}

TEST_CASE("succession: leases that run out in the gap make the kernel drop its pages") {
  FakeCluster c;
  auto h = c.create("f");
  const InodeId ino = inoOf(c, "f");
  std::vector<InodeId> forgotten;
  capnp::MallocMessageBuilder state;
  c.run(handOver(c, state, {std::move(h)}));
  c.world.run(60s);
  c.run(takeOver(c, state, &forgotten));
  c.world.runUntil([&] { return !forgotten.empty(); }, 10ms);
  CHECK(forgotten == std::vector{ino});
  c.kernelCache().onForget = {};
}
