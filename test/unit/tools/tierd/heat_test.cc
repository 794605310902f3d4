#include "tools/tierd/heat.h"

#include <doctest/doctest.h>

namespace cairn::tiering {

TEST_CASE("heat: many reads in one period count once, and old periods drop out") {
  ReadHistory history;
  CHECK(history.note(ChunkId(1), 100) == 1);
  CHECK(history.note(ChunkId(1), 100) == 0);
  CHECK(history.note(ChunkId(2), 101) == 1);
  CHECK(history.note(ChunkId(1), 163) == 2);
  CHECK(history.note(ChunkId(1), 164) == 2);
  CHECK(history.note(ChunkId(1), 228) == 1);
}

TEST_CASE("heat: a full history keeps the newest reads") {
  ReadHistory history;
  history.note(ChunkId(1), 100);
  history.note(ChunkId(2), 120);
  history.trim(120, 1);
  CHECK(history.note(ChunkId(1), 121) == 1);
  CHECK(history.note(ChunkId(2), 121) == 2);
}

}  // namespace cairn::tiering
