#include "client/views/documents/rules.h"

#include <doctest/doctest.h>

namespace cairn::client::views::documents {

TEST_CASE("rules: the index follows dots and arrays") {
  Rules rules;
  REQUIRE(rules.load(kSettingsName, R"({"index": ["tags", "items.sku", "n", "object"]})"));
  const auto found = rules.examine(R"({"tags": ["a/b", "", "..", null], "n": 13.0, "nn": 1,
      "items": [{"sku": 1}, {"sku": [true]}, 5], "items.sku": "flat", "object": {"k": 1}})");
  CHECK(found->terms == Strings{"tags/a%2Fb", "tags/%25", "tags/%2E.", "tags/null", "n/13",
                                "items.sku/1", "items.sku/true", "items.sku/flat"});
  const std::string start = "\"" + std::string(300, 'x');
  const Strings cut = rules.examine("{\"n\": [" + start + "1\"," + start + "2\"]}")->terms;
  CHECK(cut.size() == 2);
  CHECK(cut.begin()->size() < 255);
}

TEST_CASE("rules: wrong settings are refused") {
  for (const char* text : {"[]", R"({"index": "a"})", R"({"index": ["a/b"]})", R"({"ttl": "5m"})",
                           R"({"ttl": -1})", R"({"strict": 1})", R"({"other": 1})"})
    CHECK_FALSE_MESSAGE(Rules().load(kSettingsName, text), text);
}

}  // namespace cairn::client::views::documents
