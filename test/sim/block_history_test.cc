// Tests the linearizability checker itself, with histories that it must accept or reject.
#include "test/sim/block_history.h"

#include <doctest/doctest.h>

namespace cairn::sim::test {
namespace {

using Content = BlockHistory::Content;
using Kind = BlockHistory::Kind;

constexpr uint8_t kAll = 0x0f, kFirst = 0x01, kSecond = 0x02, kTarget = 0xf0;

Content of(uint64_t a, uint64_t b = 0) {
  return {a, b};
}

BlockHistory::Id write(BlockHistory& h, uint8_t cells, uint64_t number) {
  return h.begin({Kind::kWrite, cells, number}, "writes " + std::to_string(number));
}

bool reads(BlockHistory& h, uint8_t cells, const Content& found) {
  h.endRead(h.begin({Kind::kRead, cells, 0}, "reads"), found);
  return h.check().empty();
}

}  // namespace

TEST_CASE("block history: writes at once may come in any order, but in one") {
  BlockHistory h;
  const auto a = write(h, kFirst, 1), b = write(h, kFirst, 2);
  SUBCASE("while they are under way") {
    CHECK(reads(h, kFirst, of(0)));
    CHECK(reads(h, kFirst, of(2)));
    CHECK(reads(h, kFirst, of(1)));
    CHECK_FALSE(reads(h, kFirst, of(2)));  // 2 has been overwritten
  }
  SUBCASE("when they have ended") {
    h.end(a);
    h.end(b);
    CHECK(reads(h, kFirst, of(1)));
    CHECK_FALSE(reads(h, kFirst, of(2)));
  }
  SUBCASE("none of them is nothing") {
    h.end(a);
    CHECK_FALSE(reads(h, kFirst, of(0)));
  }
}

TEST_CASE("block history: a read that runs beside a write may show it or not") {
  BlockHistory h;
  h.end(write(h, kFirst, 1));
  const auto r = h.begin({Kind::kRead, kFirst, 0}, "reads long");
  h.end(write(h, kFirst, 2));
  h.end(write(h, kFirst, 3));
  SUBCASE("old") {
    h.endRead(r, of(1));
  }
  SUBCASE("between") {
    h.endRead(r, of(2));
  }
  SUBCASE("new") {
    h.endRead(r, of(3));
  }
  CHECK(h.check().empty());
}

TEST_CASE("block history: a block changes as a whole") {
  BlockHistory h;
  (void)write(h, kFirst | kSecond, 1);
  CHECK_FALSE(reads(h, kFirst | kSecond, of(1, 0)));
}

TEST_CASE("block history: what nobody heard the end of may come late, once") {
  BlockHistory h;
  (void)write(h, kFirst, 1);
  h.end(write(h, kFirst, 2));
  CHECK(reads(h, kFirst, of(2)));
  CHECK(reads(h, kFirst, of(1)));
  h.end(write(h, kFirst, 3));
  CHECK_FALSE(reads(h, kFirst, of(1)));
}

TEST_CASE(
    "block history: what nobody heard the end of may have ended with the file, if it had an end") {
  BlockHistory h;
  (void)write(h, kAll | kTarget, 1);
  CHECK(reads(h, kTarget, {0, 0, 0, 0, 1, 1, 0, 0}));
  CHECK_FALSE(reads(h, kTarget, {0, 0, 0, 0, 0, 1, 0, 0}));
}

TEST_CASE("block history: what was refused was done by then, or never") {
  BlockHistory h;
  h.refuse(write(h, kFirst, 1));
  SUBCASE("done") {
    CHECK(reads(h, kFirst, of(1)));
  }
  SUBCASE("never") {
    CHECK(reads(h, kFirst, of(0)));
    CHECK_FALSE(reads(h, kFirst, of(1)));
  }
}

TEST_CASE("block history: a copy writes what it has read, and both happen while it runs") {
  BlockHistory h;
  h.end(write(h, kAll, 1));
  const auto copy = h.begin({Kind::kCopy, kTarget, 0}, "copies");
  h.end(write(h, kAll, 2));
  h.end(copy);
  h.end(write(h, kAll, 3));
  SUBCASE("before") {
    CHECK(reads(h, kTarget, {3, 3, 3, 3, 1, 1, 1, 1}));
  }
  SUBCASE("after") {
    CHECK(reads(h, kTarget, {3, 3, 3, 3, 2, 2, 2, 2}));
  }
  SUBCASE("too late") {
    CHECK_FALSE(reads(h, kTarget, {3, 3, 3, 3, 3, 3, 3, 3}));
  }
  SUBCASE("in parts") {
    CHECK_FALSE(reads(h, kTarget, {3, 3, 3, 3, 1, 1, 2, 2}));
  }
}

TEST_CASE("block history: a crash may take what is not durable, and nothing else") {
  BlockHistory h;
  const auto a = write(h, kFirst, 1);
  h.end(a);
  h.durable(a);
  const auto b = write(h, kFirst, 2);
  SUBCASE("under way") {
    SUBCASE("not done") {
      CHECK(h.crashed(of(1)).empty());
    }
    SUBCASE("done") {
      CHECK(h.crashed(of(2)).empty());
    }
    SUBCASE("lost") {
      CHECK_FALSE(h.crashed(of(0)).empty());
    }
  }
  SUBCASE("buffered") {
    h.end(b);
    h.end(write(h, kFirst, 3));
    SUBCASE("all gone") {
      CHECK(h.crashed(of(1)).empty());
    }
    SUBCASE("in part") {
      CHECK(h.crashed(of(2)).empty());
    }
    SUBCASE("lost") {
      CHECK_FALSE(h.crashed(of(0)).empty());
    }
  }
  SUBCASE("durable") {
    h.end(b);
    h.durable(b);
    SUBCASE("there") {
      CHECK(h.crashed(of(2)).empty());
      CHECK(reads(h, kFirst, of(2)));
      CHECK_FALSE(reads(h, kFirst, of(1)));
    }
    SUBCASE("lost") {
      CHECK_FALSE(h.crashed(of(1)).empty());
    }
  }
}

}  // namespace cairn::sim::test
