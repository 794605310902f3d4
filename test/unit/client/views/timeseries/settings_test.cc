#include "client/views/timeseries/settings.h"

#include <doctest/doctest.h>

namespace cairn::client::views::timeseries {

TEST_CASE("settings: missing keys have their defaults") {
  CHECK(parseSettings(formatSettings({})).value() == Settings());
  CHECK(parseSettings("\xEF\xBB\xBF{\"retention\": \"2d\",\r\n\"max_size\": \"3GiB\"}").value() ==
        Settings{.retentionMs = 172'800'000, .maxBytes = 3 * kGiB});
}

TEST_CASE("settings: nothing is guessed") {
  for (const char* json :
       {R"({"retention": 30})", R"({"retention": "600m"})", R"({"retention": "0d"})",
        R"({"retention": "1.5d"})", R"({"retention": "-1d"})", R"({"retention": "999999999999y"})",
        R"({"retention": null})", R"({"retension": "1d"})",
        R"({"retention": "1y", "retention": "1d"})"}) {
    const auto parsed = parseSettings(json);
    REQUIRE_FALSE_MESSAGE(parsed, json);
    CHECK(parsed.error().message.contains("retention"));
  }
  for (const char* json : {"", "[]", "{", "{} {}", "\xff\xfe{", R"({"max_series": "unlimited"})"})
    CHECK_FALSE(parseSettings(json));
}

}  // namespace cairn::client::views::timeseries
