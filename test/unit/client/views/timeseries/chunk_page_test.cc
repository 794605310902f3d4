#include "client/views/timeseries/chunk_page.h"

#include <doctest/doctest.h>

namespace cairn::client::views::timeseries {

TEST_CASE("chunk page: columns are found, and damage behind the checksum stays in bounds") {
  Points points;
  for (int i = 0; i < 40; ++i) points.push_back({kMinTimeMs + i * 15'000 + i % 3, i * 0.1});
  ChunkPageBuilder builder;
  builder.add(2, std::span(points).first(20));
  builder.add(7, std::span(points).first(20));
  builder.add(7, std::span(points).last(20));
  const std::string page = builder.take();

  ChunkPageReader reader(page);
  Points found;
  REQUIRE(reader.read(5, found));
  CHECK(found.empty());
  REQUIRE(reader.read(7, found));
  CHECK(found == points);
  CHECK(reader.exhausted());

  for (size_t bit = 0; bit < page.size() * 8; ++bit) {
    CHECK_FALSE(ChunkPageReader(page.substr(0, bit / 8)).read(7, found));
    std::string damaged = page;
    damaged[bit / 8] ^= static_cast<char>(1 << bit % 8);
    found.clear();
    if (ChunkPageReader(damaged).read(7, found)) CHECK(found.size() <= 3 * kMaxChunkPoints);
  }
}

}  // namespace cairn::client::views::timeseries
