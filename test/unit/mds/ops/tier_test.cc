#include "common/schema/tiering.capnp.h"
#include "mds/ops/chunk_map.h"
#include "test/unit/mds/state/fixture.h"

namespace cairn::mds::statetest {

TEST_CASE("moves: a redone switch of a condemned chunk serves the snapshot, and not the file") {
  Mds mds;
  const auto f = mds.file("f");
  for (uint32_t at = 0; at <= ops::kMaxDiscards; at += 1024) REQUIRE(mds.alloc(f, at, 1024).ok());
  REQUIRE(mds.commit(f, (ops::kMaxDiscards + 1024) * kChunkSize).ok());
  const Chunk source = mds->chunks(f, ops::kMaxDiscards + 500, 1)->at(0);
  const auto snapshot = [](schema::Mutation::Builder m) {
    m.initSnapshotCreate().setDir(kRootInode.value);
    m.getSnapshotCreate().setName(asData("s"));
  };
  REQUIRE(mds.run(snapshot).ok());
  REQUIRE(mds.truncate(f, 0).ok());

  const ChunkId moved(source.id.value + 100'000'000);
  const auto redo = [&](schema::Mutation::Builder m) {
    auto one = m.initTier().initAs<schema::TierCommand>().initRedo(1)[0];
    one.setIno(f.value);
    auto copy = one.initCopies(1)[0];
    copy.initFrom().setIndex(source.index);
    copy.getFrom().setChunk(source.id.value);
    copy.initTo().setChunk(moved.value);
    copy.getTo().setPool(source.pool.value);
  };
  REQUIRE(mds.run(redo, {.rules = 24}).ok());
  CHECK(mds.garbage().empty());
  REQUIRE(mds.run(redo).ok());
  REQUIRE(mds.purge(f).ok());
  CHECK(mds.inode(f).chunkCount == 0);
  CHECK(mds->keptChunks(f, source.index - 1, 1)->at(0).chunk.id == moved);
  CHECK(mds.garbage().at(0).chunk == source.id);
  CHECK(mds->verify().empty());
}

}  // namespace cairn::mds::statetest
