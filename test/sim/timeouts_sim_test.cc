// A request that a mount has given up can still take effect. That must not lose later writes.
#include <doctest/doctest.h>
#include <fcntl.h>

#include "test/sim/tiering.h"

namespace cairn::sim::test {
namespace {

TEST_CASE("timeouts: a removal of chunks that arrives late takes no later write with it") {
  SimCluster c(1, {.osds = 1, .replicas = 1, .clients = 2, .requestTimeout = 1s});
  c.mount(0);
  c.mount(1);
  const auto must = [&](size_t i, auto task) {
    return succeeded(c.clientNode(i), std::move(task));
  };
  const auto fails = [&](auto task) { return !*c.world.await(c.clientNode(0), std::move(task)); };
  const auto block = [&](uint8_t byte) {
    return c.clientEnv(0).buffers.copyOf(std::vector<uint8_t>(kBlockSize, byte));
  };
  client::Filesystem& fs = c.fs(0);
  const InodeId file = must(0, fs.mknod(kRootInode, "file", S_IFREG | 0644, 0, {})).ino;
  const auto writer = must(0, fs.open(file, O_RDWR)).handle;
  for (const uint64_t at : {0, 1}) must(0, fs.write(writer, at * kBlockSize, block('a')));
  must(0, fs.fsync(writer));
  CHECK(must(0, fs.read(writer, kBlockSize, 1)).at(0).data()[0] == 'a');

  c.world.pause(c.mdsNode());
  client::AttrChange empty;
  empty.size = 0;
  SUBCASE("a truncation") {
    REQUIRE(fails(fs.setattr(file, empty)));
  }
  SUBCASE("a punched hole") {
    REQUIRE(fails(fs.fallocate(writer, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, kChunkSize)));
  }
  c.world.resume(c.mdsNode());
  c.world.run(10ms);
  must(0, fs.write(writer, 0, block('b')));
  must(0, fs.fsync(writer));
  const auto contents = [&](size_t i, std::shared_ptr<client::Handle> handle) {
    std::string bytes;
    for (const Buffer& part : must(i, c.fs(i).read(handle, 0, 2 * kBlockSize)))
      bytes.append(part.data(), part.data() + part.size());
    return bytes;
  };
  const std::string own = contents(0, writer);
  c.world.run(10s);  // the removed chunk is deleted
  const std::string stored = contents(1, must(1, c.fs(1).open(file, O_RDONLY)).handle);
  CHECK(stored.starts_with('b'));
  CHECK((own == stored));
}

TEST_CASE("timeouts: a write that waits behind a late truncation does not bring back its bytes") {
  SimCluster c(1, {.osds = 1, .replicas = 1, .clients = 1, .requestTimeout = 1s});
  c.mount(0);
  const auto must = [&](auto task) { return succeeded(c.clientNode(0), std::move(task)); };
  const auto block = [&] {
    return c.clientEnv(0).buffers.copyOf(std::vector<uint8_t>(kBlockSize, 'a'));
  };
  client::Filesystem& fs = c.fs(0);
  const InodeId file = must(fs.mknod(kRootInode, "file", S_IFREG | 0644, 0, {})).ino;
  const auto writer = must(fs.open(file, O_RDWR)).handle;
  for (const uint64_t at : {0, 1}) must(fs.write(writer, at * kBlockSize, block()));
  must(fs.fsync(writer));

  c.world.pause(c.mdsNode());
  client::AttrChange shorter;
  shorter.size = 100;
  std::optional<Result<client::Attr>> truncated;
  std::optional<Result<void>> written;
  c.clientNode(0).spawn(cairn::detail::storeResult(fs.setattr(file, shorter), truncated));
  c.world.run(10ms);
  c.clientNode(0).spawn(cairn::detail::storeResult(fs.write(writer, kBlockSize, block()), written));
  REQUIRE(c.world.runUntil([&] { return truncated.has_value(); }, 5s));
  REQUIRE(!*truncated);
  c.world.resume(c.mdsNode());
  REQUIRE(c.world.runUntil([&] { return written.has_value(); }, 5s));
  REQUIRE(*written);
  must(fs.fsync(writer));
  CHECK(must(fs.read(writer, 200, 1)).at(0).data()[0] == 0);
}

}  // namespace
}  // namespace cairn::sim::test
