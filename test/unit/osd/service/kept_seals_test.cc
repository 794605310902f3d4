#include "osd/service/kept_seals.h"

#include <doctest/doctest.h>

#include "common/audit/seal.h"

namespace cairn::osd {

TEST_CASE("kept seals: only its successor replaces a seal") {
  auto after = [](const std::string& previous, uint64_t number) {
    return audit::Seal{.cluster = {}, .number = number, .previous = audit::sha256(previous)}
        .encode();
  };
  const std::string first = after("", 1), second = after(first, 2), fork = after(first, 3);
  CHECK(withSeal("", first) == first);
  CHECK(withSeal(first, first) == first);
  CHECK(withSeal(first, "no seal") == first);
  CHECK(withSeal(first, second) == second);
  CHECK(withSeal(second, fork) == second + fork);
  CHECK(withSeal(second + fork, after(fork, 4)) == second + after(fork, 4));
}

}  // namespace cairn::osd
