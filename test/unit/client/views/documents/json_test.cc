#include "client/views/documents/json.h"

#include <doctest/doctest.h>

namespace cairn::client::views::documents {

TEST_CASE("json: each beginning of a valid text is incomplete, not wrong") {
  const std::string text = R"( {"a": [1, -2.5e+3, true, null], "é\n": "\ud83d\ude00", "b": {}})";
  CHECK(Json::parse(text));
  for (size_t size = 0; size < text.size(); ++size) {
    CAPTURE(size);
    const auto part = Json::parse(text.substr(0, size));
    REQUIRE_FALSE(part);
    CHECK(part.error().incomplete);
  }
}

TEST_CASE("json: a refusal names its cause") {
  using namespace std::string_literals;
  const std::pair<std::string, const char*> cases[] = {
      {"{\0}\0"s, "UTF-16"},
      {"\0{\0}"s, "UTF-16"},
      {"\xEF\xBB\xBF{}", "byte-order mark"},
      {"{}\0junk"s, "zero byte"},
      {"[\"caf\xE9\"]", "UTF-8"},
      {R"([{"a": 1, "\u0061": 2}])", "duplicate key 'a'"},
      {"{\n\"a\": 1,\n}", "line 3"},
      {"{} {}", "expected end of input"},
      {"[1e999]", "overflow"},
      {std::string(100'000, '['), "100 levels"}};
  for (const auto& [text, cause] : cases) {
    const auto json = Json::parse(text);
    REQUIRE_FALSE(json);
    CHECK_FALSE(json.error().incomplete);
    CHECK_MESSAGE(json.error().reason.contains(cause), json.error().reason);
  }
}

}  // namespace cairn::client::views::documents
