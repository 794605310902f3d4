#include "client/views/documents/decimal.h"

#include <doctest/doctest.h>

namespace cairn::client::views::documents {

TEST_CASE("decimal: order and multiples are exact") {
  const char* ascending[] = {
      "-1e300",          "-10", "-9.5", "-0", "1e-300", "0.02", "0.1", "13", "9007199254740992",
      "9007199254740993"};
  for (size_t i = 1; i < std::size(ascending); ++i) {
    CHECK(Decimal(ascending[i - 1]) < Decimal(ascending[i]));
    CHECK(Decimal(Decimal(ascending[i]).text()) == Decimal(ascending[i]));
  }
  CHECK(Decimal("1.30E+1").text() == "13");
  CHECK(Decimal("19.99").isMultipleOf(Decimal("0.01")));
  CHECK(Decimal("1e300").isMultipleOf(Decimal("1024")));
  CHECK_FALSE(Decimal("1e300").isMultipleOf(Decimal("3")));
  CHECK_FALSE(Decimal("0.015").isMultipleOf(Decimal("0.01")));
}

}  // namespace cairn::client::views::documents
