#include "client/views/kv/names.h"

#include <doctest/doctest.h>

namespace cairn::client::views::kv {

TEST_CASE("kv names: each key has exactly one file name") {
  using namespace std::string_literals;
  for (const auto& key : {"user:1"s, "100%"s, "a/b"s, ".."s, "%2F"s, "%%25/"s, "%2/"s, "a\0b"s}) {
    const std::string name = fileNameOf(key);
    CHECK(keyOf(name) == key);
    CHECK(name.find_first_of("/\0"s) == std::string::npos);
    CHECK_FALSE(name.starts_with('.'));
  }
  CHECK(fileNameOf("50% a.b") == "50% a.b");
  for (const char* name : {"", ".a", "a%2E", "%25"}) CHECK_FALSE(keyOf(name));
}

TEST_CASE("kv names: times to live") {
  CHECK(parseTtlMs("30") == 30'000u);
  CHECK(parseTtlMs("2d") == 172'800'000u);
  for (const char* text : {"", "0", "-1", "1.5h", "5m", "h", "99999999999999999d"})
    CHECK_FALSE(parseTtlMs(text));
}

}  // namespace cairn::client::views::kv
