#include "client/views/timeseries/value_codec.h"

#include <doctest/doctest.h>

#include <cmath>

#include "client/views/timeseries/integer_codec.h"
#include "common/reactor/clock.h"

namespace cairn::client::views::timeseries {

namespace {

std::string roundTrip(const std::vector<uint64_t>& values, auto put, auto read) {
  std::string bytes;
  put(bytes, values);
  storage::Decoder in(bytes);
  std::vector<uint64_t> back(values.size());
  read(in, back);
  REQUIRE((in.good() && in.atEnd() && back == values));
  return bytes;
}

void checkCodec(ValueCodec codec, double mostBitsEach, const std::function<double(int)>& valueAt) {
  constexpr int kCount = 480;
  std::vector<uint64_t> values;
  for (int i = 0; i < kCount; ++i) values.push_back(std::bit_cast<uint64_t>(valueAt(i)));
  const std::string bytes = roundTrip(values, putValues, readValues);
  CHECK(int{bytes.front()} == static_cast<int>(codec));
  CHECK(bytes.size() * 8.0 / kCount <= mostBitsEach);
}

}  // namespace

TEST_CASE("values: each kind of series gets the codec that suits it") {
  SeededRandom random(1);
  const auto below = [&](uint64_t bound) { return static_cast<double>(random.below(bound)); };
  double sum = 0;
  checkCodec(ValueCodec::kConstant, 0.1, [](int) { return 1; });
  checkCodec(ValueCodec::kDecimal, 0.3, [](int i) { return 1e12 + 15 * i; });
  checkCodec(ValueCodec::kDecimal, 0.3, [](int i) { return i * i; });
  checkCodec(ValueCodec::kDecimal, 9.2, [&](int) { return 1e9 + 4096 * below(256); });
  checkCodec(ValueCodec::kDecimal, 8, [&](int) { return below(100) / 100; });
  checkCodec(ValueCodec::kNearDecimal, 3, [&](int) { return sum += 0.1; });
  checkCodec(ValueCodec::kDictionary, 4, [&](int) { return std::sqrt(below(4) + 2); });
  checkCodec(ValueCodec::kXor, 13,
             [&](int i) { return i == 0 ? 1e-70 : std::ldexp(1024 + below(1024), -200); });
  checkCodec(ValueCodec::kRaw, 64.1, [&](int) { return std::bit_cast<double>(random.next()); });
}

TEST_CASE("values and integers: every bit comes back") {
  // 0, -0, the smallest number, infinity, the end mark of Prometheus, other NaNs, 2^62, 2^63, 0.1
  constexpr uint64_t kEdges[] = {0,
                                 1ull << 63,
                                 1,
                                 0x7ffull << 52,
                                 0x7ff0000000000002,
                                 INT64_MAX,
                                 UINT64_MAX,
                                 0x43dull << 52,
                                 0x43eull << 52,
                                 0x3fb999999999999a};
  SeededRandom random(2);
  for (int round = 0; round < 1000; ++round) {
    std::vector<uint64_t> values(1 + random.below(70));
    const uint64_t shift = random.below(64), edges = random.below(4), changes = random.below(8),
                   kinds = 1 + random.below(std::size(kEdges));
    uint64_t last = 0;
    for (uint64_t& value : values) {
      if (random.chance(changes, 7)) last = random.next() >> shift;
      value = round % 2 == 0 ? last : std::bit_cast<uint64_t>(static_cast<double>(last) / -1000);
      if (random.chance(edges, 3)) value = kEdges[random.below(kinds)];
    }
    roundTrip(values, putValues, readValues);
    roundTrip(values, putIntegers, readIntegers);
  }
}

}  // namespace cairn::client::views::timeseries
