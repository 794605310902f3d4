#include "tools/nbd/credentials.h"

#include <doctest/doctest.h>

TEST_CASE("nbd: a file of keys has several users, blank lines, and perhaps no last line end") {
  const auto keys = cairn::nbd::parseKeys("\nqemu:" + std::string(64, 'a') +
                                          "\n \t\nhv2:" + std::string(32, 'F'));
  REQUIRE(keys.has_value());
  CHECK(keys->size() == 2);
  CHECK(keys->at("qemu") == std::string(32, '\xaa'));
  CHECK(keys->at("hv2") == std::string(16, '\xff'));
}

TEST_CASE("nbd: a wrong line of keys is refused with its number and cause, but without the key") {
  const std::string key(32, 'c');
  const std::pair<std::string, const char*> wrong[] = {
      {"b:" + key + "\r", "CR LF"},
      {"\xEF\xBB\xBF" + ("b:" + key), "byte order mark"},
      {key, "not USER:KEY"},
      {":" + key, "not USER:KEY"},
      {"#b:" + key, "no comments"},
      {" b:" + key, "invalid user"},
      {std::string(129, 'b') + ":" + key, "invalid user"},
      {"b:" + key + "c", "invalid key"},
      {"b:" + key + " x", "invalid key"},
      {"b:" + key.substr(2), "invalid key"},
      {"b:" + std::string(514, 'c'), "invalid key"},
      {"a:" + key, "repeats the user a"}};
  for (const auto& [line, cause] : wrong) {
    const auto keys = cairn::nbd::parseKeys("a:" + key + "\n\n" + line + "\n");
    REQUIRE_FALSE(keys.has_value());
    const std::string& message = keys.error().message;
    CAPTURE(message);
    CHECK(message.starts_with("line 3 "));
    CHECK(message.contains(cause));
    CHECK_FALSE(message.contains("cccc"));
  }
}
