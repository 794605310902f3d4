// While files are written, more OSDs are lost than the redundancy covers, and an administrator
// gives up the lost data. A read then returns the latest data or an error. It never returns stale
// data from an OSD that was away, or only a part of the data.
#include <doctest/doctest.h>
#include <fcntl.h>

#include <algorithm>
#include <cstring>

#include "test/sim/failures.h"
#include "test/sim/redundancy.h"
#include "test/sim/seeds.h"

namespace cairn::sim::test {
namespace {

constexpr size_t kFilesRewritten = 16;
constexpr uint64_t kHalfBytes = 96 * kKiB;

// A file that is rewritten as a whole repeatedly. Every word holds the number of the pass.
struct Rewritten {
  InodeId ino;
  uint64_t begun = 0, durable = 0;
  std::string failure;  // an unexpected error
  bool ended = false, lost = false;
};

bool saysLost(const Error& error) {
  return error.code == Errc::kIo || error.code == Errc::kCorrupt;
}

Buffer numbered(Env& env, uint64_t number) {
  Buffer data = env.buffers.get(kHalfBytes);
  for (size_t at = 0; at < data.size(); at += 8) std::memcpy(data.data() + at, &number, 8);
  return data;
}

Task<Result<void>> rewriteOnce(Env& env, client::Filesystem& fs, std::shared_ptr<client::Handle> h,
                               uint64_t number) {
  CO_TRY(co_await fs.write(h, 0, numbered(env, number)));
  // Sometimes the first half is stored long before the second.
  if (number % 3 == 0) co_await sleepFor(env.reactor, 400ms);
  CO_TRY(co_await fs.write(h, kHalfBytes, numbered(env, number)));
  co_return co_await fs.fsync(h);
}

Task<void> rewrite(Env& env, client::Filesystem& fs, std::string name, bool direct,
                   const bool& stop, Rewritten& file) {
  auto made = co_await fs.create(kRootInode, name, 0644, {},
                                 O_RDWR | O_CREAT | O_EXCL | (direct ? O_DIRECT : 0));
  if (!made) {
    file.failure = made.error().text();
  } else {
    file.ino = made->attr.ino;
    while (!stop && !file.lost && file.failure.empty()) {
      auto done = co_await rewriteOnce(env, fs, made->handle, ++file.begun);
      if (done)
        file.durable = file.begun;
      else if (saysLost(done.error()))
        file.lost = true;
      else
        file.failure = done.error().text();
      co_await sleepFor(env.reactor, 20ms);
    }
    co_await fs.release(made->handle);
  }
  file.ended = true;
}

Task<void> lookAtRewritten(client::Filesystem& fs, std::string name, Rewritten& file) {
  auto opened = co_await fs.open(file.ino, O_RDWR);
  if (!opened) {
    file.failure = opened.error().text();
    co_return;
  }
  auto parts = co_await fs.read(opened->handle, 0, 2 * kHalfBytes);
  if (!parts && !saysLost(parts.error())) file.failure = parts.error().text();
  file.lost = !parts;
  for (const Buffer& part : parts.value_or(std::vector<Buffer>{}))
    for (size_t at = 0; at < part.size(); at += 8) {
      uint64_t found = 0;
      std::memcpy(&found, part.data() + at, 8);
      if (found < file.durable || found > file.begun)
        file.failure = name + " holds " + std::to_string(found) + " where " +
                       std::to_string(file.durable) + " was durable";
    }
  co_await fs.release(opened->handle);
  if (!file.lost) co_return;
  if (auto gone = co_await fs.unlink(kRootInode, name); !gone) file.failure = gone.error().text();
}

void giveUp(SimCluster& c, OsdId osd) {
  c.administer([&](schema::Mutation::Builder m) {
    auto remove = m.initOsdRemove();
    remove.setId(osd.value);
    remove.setLoseData(true);
  });
}

}  // namespace

TEST_CASE("OSDs: what is lost with them gives errors once it is given up, and nothing older") {
  size_t lost = 0, kept = 0;
  forSeeds(6, [&](uint64_t seed) {
    SimCluster c(seed, copiesOrShards(seed, 2));
    SimWorld& world = c.world;
    for (size_t m = 0; m < c.options().clients; ++m) c.mount(m);
    bool stop = false;
    bool stopFirst = false;  // stops writing a third of the files before the loss
    std::vector<Rewritten> files(kFilesRewritten);
    const auto nameOf = [](size_t i) { return "rewritten" + std::to_string(i); };
    for (size_t i = 0; i < files.size(); ++i)
      c.clientNode(i % 2).spawn(rewrite(c.clientEnv(i % 2), c.fs(i % 2), nameOf(i), i % 4 < 2,
                                        i % 3 == 0 ? stopFirst : stop, files[i]));
    world.run(1s + upTo(world, 2s));

    const size_t width = c.options().width();
    const auto& striped = c.options().striped;
    const bool goesOn = !striped || striped->minSize < width;  // with one member missing
    const auto which = someOsds(c, 2 + width - (striped ? striped->data : 1));
    const std::vector<size_t> away(which.begin(), which.begin() + 1),
        gone(which.begin() + 1, which.end());
    std::vector<OsdId> ids;
    for (size_t osd : gone) ids.push_back(c.osd(osd).id());
    sendAway(c, away, [&] {
      world.run(3s + upTo(world, 3s));
      stopFirst = true;
      const auto ended = [&] {
        for (size_t i = 0; i < files.size(); i += 3)
          if (!files[i].ended) return false;
        return true;
      };
      if (goesOn) REQUIRE_MESSAGE(world.runUntil(ended, 30s), "writing does not go on without one");
      for (size_t osd : gone) {
        c.loseOsd(osd);
        world.run(upTo(world, 1s));
      }
    });
    const auto down = [&](OsdId id) { return !c.metadata().map().osd(id)->up; };
    REQUIRE_MESSAGE(world.runUntil([&] { return std::ranges::all_of(ids, down); }, 30s),
                    "the MDS does not see who is gone");
    for (size_t i = 0; i < gone.size(); ++i) {
      if (world.chance(0.5)) c.startOsd(gone[i]);  // with a new disk
      giveUp(c, ids[i]);
      world.run(upTo(world, 3s));
    }
    for (size_t osd : gone)
      if (!c.running(osd)) c.startOsd(osd);
    c.waitForService();
    world.run(1s);
    stop = true;
    REQUIRE_MESSAGE(
        world.runUntil([&] { return std::ranges::all_of(files, &Rewritten::ended); }, 60s),
        "somebody waits for what is given up");

    for (size_t i = 0; i < files.size(); ++i) {
      REQUIRE_MESSAGE(files[i].failure.empty(), files[i].failure);
      REQUIRE(world.await(c.clientNode(1 - i % 2),
                          lookAtRewritten(c.fs(1 - i % 2), nameOf(i), files[i])));
      REQUIRE_MESSAGE(files[i].failure.empty(), files[i].failure);
      ++(files[i].lost ? lost : kept);
    }
    for (size_t m = 0; m < c.options().clients; ++m) c.unmount(m);
    checkDrained(c);
    checkState(c);
    checkReplicas(c, Equality::kBelowSize);
    checkStores(c);
  });
  CHECK(lost > 0);
  CHECK(kept > 0);
}

}  // namespace cairn::sim::test
