#include "mds/log/log_file.h"

#include <doctest/doctest.h>

#include "common/sim/sim_world.h"

using namespace cairn;

TEST_CASE("log file: one copy of the key header is enough, and restores the other") {
  sim::SimWorld world(1);
  {
    sim::SimNode& node = world.addNode("host", {.diskKeys = "a"});
    Env env = node.env();
    const auto file = world.await(node, mds::createLogFile(env, "/mds/log", kMiB)).value();
    const Buffer block = env.buffers.zeroed(kBlockSize);
    block.data()[0] = 42;
    REQUIRE(world.await(node, file.value()->write({block}, 0, true)).value());
  }
  const auto openWith = [&](const char* keys) {
    sim::SimNode& node = world.addNode("host", {.diskKeys = keys});
    Env env = node.env();
    const auto file = world.await(node, mds::openLogFile(env, "/mds/log")).value();
    if (!file) return file.error().code;
    CHECK((*file)->size() == kMiB);
    const Buffer block = env.buffers.get(kBlockSize);
    REQUIRE(world.await(node, (*file)->read(block, 0)).value());
    CHECK(block.data()[0] == 42);
    return Errc::kOk;
  };
  const auto damage = [&](uint64_t copy) {
    world.machine("host").disk.find("/mds/log")->flipBit(kMiB + copy * kBlockSize + 9, 0);
  };
  CHECK(openWith("b") == Errc::kInvalid);
  for (uint64_t copy : {0, 1, 0}) {
    damage(copy);
    CHECK(openWith(copy == 0 ? "ba" : "b") == Errc::kOk);
  }
  damage(0);
  damage(1);
  CHECK(openWith("b") == Errc::kCorrupt);
}
