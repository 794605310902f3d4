// Writes to chunks that a snapshot holds are as durable as other writes.
#include <fcntl.h>

#include "client/core/kernel_cache.h"
#include "client/core/mds_ops.h"
#include "test/sim/seeds.h"
#include "test/sim/tiering.h"

namespace cairn::sim::test {
namespace {

constexpr uint64_t kMarkAt = 100;

// Writes `byte` at the offset kMarkAt of each chunk, and syncs. Leaves the file open.
Task<Result<void>> markChunks(Env& env, client::Filesystem& fs, InodeId ino, uint32_t chunks,
                              uint8_t byte) {
  auto opened = co_await fs.open(ino, O_WRONLY);
  CO_TRY(opened);
  for (uint64_t index = 0; index < chunks; ++index)
    CO_TRY(co_await fs.write(opened->handle, index * kChunkSize + kMarkAt,
                             env.buffers.copyOf({&byte, 1})));
  co_return co_await fs.fsync(opened->handle);
}

// Leaves other mounts with at most a read lease.
Task<void> recall(client::Filesystem& fs, InodeId ino) {
  (void)co_await fs.getattr(ino);
}

// One file on one mount.
struct Image {
  SimCluster c;
  InodeId file;

  explicit Image(ClusterOptions options = {.osds = 1, .replicas = 1, .storeBytes = 48 * kMiB})
      : c(1, options) {
    c.mount(0);
    file = must(c.fs(0).mknod(kRootInode, "image", S_IFREG | 0644, 0, {})).ino;
  }
  template <class T>
  T must(Task<Result<T>> task) {
    return succeeded(c.clientNode(0), std::move(task));
  }
  void mark(uint32_t chunks, uint8_t byte) {
    must(markChunks(c.clientEnv(0), c.fs(0), file, chunks, byte));
  }
  void snapshot() {
    must(c.fs(0).mkdir(must(c.fs(0).lookup(kRootInode, ".snap")).ino, "before", 0755, {}));
  }
  void truncate(uint64_t size) {
    client::AttrChange change;
    change.size = size;
    must(c.fs(0).setattr(file, change));
  }
  void crash() {
    c.killMount(0);
    c.mount(0);
  }
  uint8_t markOf(uint32_t index) {
    const auto reader = must(c.fs(0).open(file, O_RDONLY | O_DIRECT)).handle;
    return must(c.fs(0).read(reader, index * kChunkSize + kMarkAt, 1)).at(0).data()[0];
  }
};

TEST_CASE_FIXTURE(Image, "snapshots: fsync covers more replaced chunks than fit into one commit") {
  constexpr uint32_t kChunks = client::kMaxChunksPerCall + 1;
  mark(kChunks, 'a');
  snapshot();
  mark(kChunks, 'b');
  crash();
  CHECK(markOf(kChunks - 1) == 'b');
}

TEST_CASE_FIXTURE(Image, "snapshots: bytes that a truncation cut off stay gone after crashes") {
  mark(1, 'a');
  snapshot();
  truncate(kMarkAt / 2);
  crash();
  truncate(2 * kMarkAt);
  crash();
  CHECK(markOf(0) == 0);
}

TEST_CASE("snapshots: a write is durable after an earlier commit of its chunk has timed out") {
  Image image({.osds = 1, .replicas = 1, .storeBytes = 48 * kMiB, .requestTimeout = 1s});
  SimCluster& c = image.c;
  image.mark(1, 'a');
  image.snapshot();
  const auto writer = image.must(c.fs(0).open(image.file, O_WRONLY)).handle;
  auto write = [&](uint8_t byte) {
    image.must(c.fs(0).write(writer, kMarkAt, c.clientEnv(0).buffers.copyOf({&byte, 1})));
  };
  write('b');
  c.world.pause(c.osdNode(0));  // the spare is allocated, and its copy waits
  c.world.run(500ms);
  c.endMds();
  c.world.resume(c.osdNode(0));
  CHECK_FALSE(c.world.await(c.clientNode(0), c.fs(0).fsync(writer))->has_value());
  c.startMds();
  c.world.run(1s);
  write('c');
  (void)c.world.await(c.clientNode(0), c.fs(0).fsync(writer));  // may report the old error
  image.must(c.fs(0).fsync(writer));
  c.unmount(0);
  c.mount(0);
  CHECK(image.markOf(0) == 'c');
}

TEST_CASE("snapshots: the kernel drops the pages of a spare that is given up at a recall") {
  bool dropped = false;
  Image image({.osds = 1, .replicas = 1, .storeBytes = 48 * kMiB, .requestTimeout = 1s});
  SimCluster& c = image.c;
  c.mount(1);
  image.mark(1, 'a');
  image.snapshot();
  const auto writer = image.must(c.fs(0).open(image.file, O_WRONLY)).handle;
  const uint8_t byte = 'b';
  image.must(c.fs(0).write(writer, kMarkAt, c.clientEnv(0).buffers.copyOf({&byte, 1})));
  REQUIRE(image.markOf(0) == 'b');
  c.fs(0).kernelCache().files().onDataChanged = [&](InodeId) { dropped = true; };
  c.world.pause(c.osdNode(0));  // the recall waits for the copy into the spare
  c.clientNode(1).spawn(recall(c.fs(1), image.file));
  c.world.run(200ms);
  c.endMds();
  c.world.resume(c.osdNode(0));
  c.world.run(2s);  // longer than the timeout, shorter than the lease
  CHECK(dropped);
  c.startMds();
  c.world.run(1s);
  CHECK(image.markOf(0) == 'a');
}

TEST_CASE("snapshots: an emptied chunk can be written when its spare is in another group") {
  Image image({.osds = 2, .replicas = 1, .storeBytes = 48 * kMiB});
  SimCluster& c = image.c;
  image.mark(1, 'a');
  image.truncate(kBlockSize);
  const auto writer = image.must(c.fs(0).open(image.file, O_WRONLY)).handle;
  image.must(c.fs(0).zeroRange(writer, 0, kBlockSize, false));
  image.snapshot();
  const mds::Chunk frozen = c.metadata().chunks(image.file, 0, 1)->at(0);
  const Pool& pool = *c.metadata().map().pool(frozen.pool);
  const size_t osd = pool.pgs[pool.pgOf(frozen.id).value].osds[0] == c.osd(0).id() ? 0 : 1;
  c.endOsd(osd);
  c.world.run(5s);
  const uint8_t byte = 'b';
  image.must(c.fs(0).write(writer, kMarkAt, c.clientEnv(0).buffers.copyOf({&byte, 1})));
  c.world.run(1s);
  c.startOsd(osd);
  image.must(c.fs(0).fsync(writer));
  CHECK(image.markOf(0) == 'b');
}

}  // namespace
}  // namespace cairn::sim::test
