#include "client/views/documents/json_text.h"

#include <doctest/doctest.h>

namespace cairn::client::views::documents {

TEST_CASE("json text: a merge keeps the order of keys and the digits of numbers") {
  auto merged = [](const char* target, const char* patch) {
    return mergePatch(Json::parse(target)->root(), Json::parse(patch)->root());
  };
  CHECK(merged(R"({"z": 1.10, "n": 123456789012345678901234, "x": 1})",
               R"({"a": "{", "x": null})") == R"({"z":1.10,"n":123456789012345678901234,"a":"{"})");
  CHECK(merged(R"({"o": {"k": null, "l": [1, 2]}})", R"({"o": {"l": [null]}})") ==
        R"({"o":{"k":null,"l":[null]}})");
  CHECK(merged("[1]", R"({"new": {"gone": null}})") == R"({"new":{}})");
  CHECK(merged(R"({"k": 1})", "7") == "7");
}

TEST_CASE("json text: one line keeps the blanks in strings") {
  CHECK(asOneLine("[ \"a \\\" b\\\\\" ,\r\n\t\" \" ]\n") == "[\"a \\\" b\\\\\",\" \"]\n");
}

}  // namespace cairn::client::views::documents
