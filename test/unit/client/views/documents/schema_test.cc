#include "client/views/documents/schema.h"

#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>

#include "client/views/documents/json_text.h"
#include "client/views/documents/schema_reference.h"

namespace cairn::client::views::documents {
namespace {

std::string verdict(std::string_view schema, std::string_view document) {
  const auto compiled = Schema::compile(Json::parse(schema).value());
  if (!compiled) return "schema: " + compiled.error().message;
  return compiled->violation(Json::parse(document).value()).value_or("fits");
}

// From the Debian package json-schema-test-suite.
constexpr const char* kSuite = "/usr/share/json-schema-test-suite/tests/draft7";

TEST_CASE("schema: the test suite of draft 7 passes, except for references to other files" *
          doctest::skip(!std::filesystem::exists(kSuite))) {
  size_t passed = 0, unsupported = 0;
  for (const auto& file : std::filesystem::directory_iterator(kSuite)) {
    if (file.is_directory()) continue;  // the optional parts
    std::ifstream in(file.path());
    const Json groups = Json::parse(std::string(std::istreambuf_iterator(in), {})).value();
    for (const Json::Value group : groups.root()) {
      const std::string schema = serialize(*group.find("schema"));
      const bool remote = file.path().stem() == "refRemote" || schema.contains("json-schema.org");
      const Json::Value tests = *group.find("tests");
      for (const Json::Value test : tests) {
        const std::string data = serialize(*test.find("data")), found = verdict(schema, data);
        INFO(schema, " ", data, " ", found);
        if (remote)
          CHECK(found.contains("loads no other file"));
        else
          CHECK(found.starts_with(test.find("valid")->isTrue() ? "fits" : "at "));
        ++(remote ? unsupported : passed);
      }
    }
  }
  CHECK(passed >= 10 * unsupported);
  MESSAGE(passed, " cases checked, ", unsupported, " not supported");
}

TEST_CASE("schema: a violation names its place") {
  CHECK(verdict(R"({"properties": {"items": {"items": {"minimum": 1}}}})",
                R"({"items": [1, 0]})") == "at /items/1: the number must be at least 1");
}

TEST_CASE("schema: a wrong or unsupported keyword is refused") {
  for (const char* schema :
       {"3", R"({"required": "a"})", R"({"multipleOf": 0})", R"({"pattern": "(?=a)b"})",
        R"({"$ref": "#/none"})", R"({"maxItems": -1})", R"({"exclusiveMinimum": true})",
        R"({"$schema": "https://json-schema.org/draft/2020-12/schema"})"})
    CHECK_MESSAGE(verdict(schema, "1").starts_with("schema: "), schema);
}

TEST_CASE("schema: loops and exponential schemas end") {
  // Few rules apply here, but each of them reads the whole document.
  std::string choices = R"({"anyOf": [false)";
  for (int i = 0; i < 1000; ++i) choices += R"(, {"const": 1})";
  CHECK(verdict(choices + "]}", "[\"" + std::string(1000, 'x') + "\"]").contains("too many steps"));
  CHECK(verdict(R"({"not": {"$ref": "#"}})", "1").contains("too many steps"));
  const std::string deep = std::string(100, '[') + std::string(100, ']');
  CHECK(verdict(R"({"items": {"anyOf": [{"$ref": "#"}]}})", deep) == "fits");
  CHECK(verdict(R"({"items": {"allOf": [{"$ref": "#"}, {"$ref": "#"}]}})", deep)
            .contains("too many steps"));
  CHECK(verdict(R"({"pattern": "^(\\u0061+)+$"})", '"' + std::string(50'000, 'a') + "!\"")
            .contains("must match"));
}

TEST_CASE("schema: a reference is resolved against its base") {
  const std::string base = "https://example.org/shop/order/v1?draft";
  CHECK(resolveUri(base, "#/a/../b") == base + "#/a/../b");
  CHECK(resolveUri(base, "?final") == "https://example.org/shop/order/v1?final");
  CHECK(resolveUri(base, "./line#") == "https://example.org/shop/order/line");
  CHECK(resolveUri(base, "old/../../item#/x") == "https://example.org/shop/item#/x");
  CHECK(resolveUri(base, "../../../../item") == "https://example.org/item");
  CHECK(resolveUri(base, "..") == "https://example.org/shop/");
  CHECK(resolveUri(base, "/a/./b") == "https://example.org/a/b");
  CHECK(resolveUri(base, "//example.net/a") == "https://example.net/a");
  CHECK(resolveUri(base, "urn:shop:item") == "urn:shop:item");
  CHECK(resolveUri("https://example.org", "item") == "https://example.org/item");
  CHECK(resolveUri("", "a/../item") == "item");
  CHECK(resolveUri("", "../a/../../item") == "../../item");
}

}  // namespace
}  // namespace cairn::client::views::documents
