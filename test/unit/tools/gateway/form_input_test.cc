#include <doctest/doctest.h>

#include "test/unit/tools/gateway/read_form.h"

using namespace cairn;

namespace {

std::string formPart(const std::string& name, const std::string& value) {
  return "--B\r\nContent-Disposition: form-data; filename=\"C:\\d\\a\\\";b\"; name=\"" + name +
         "\"\r\nContent-Type: text/plain\r\n\r\n" + value + "\r\n";
}

}  // namespace

TEST_CASE("forms: the file arrives whole however the body is cut, or not at all") {
  for (const std::string file : {"", "\r", "\r\n\r\n--A\r\n-\r\n--\n--B and more text\r\n--"}) {
    const std::string body =
        formPart("Key", "k\r\n") + formPart("file", file) + formPart("submit", "") + "--B--";
    for (size_t bytes = 1; bytes <= body.size(); ++bytes) {
      const auto form = test::readForm(body, bytes);
      REQUIRE(form);
      CHECK(form->file == file);
      CHECK(form->head.fileName == "a\";b");
      CHECK(gateway::valueOf(form->head.fields, "key") == "k\r\n");
      CHECK_FALSE(test::readForm(body.substr(0, bytes - 1), 64));
    }
  }
}

TEST_CASE("forms: an ambiguous or oversized body is refused") {
  const std::string file = formPart("file", "x"), large = formPart("a", std::string(70'000, 'a'));
  for (const std::string& parts :
       {formPart("key", "a") + formPart("KEY", "b") + file, file + file, large + file, file + large,
        formPart("key", "a"), formPart("file", "x\r\n--B--\r\ny"), formPart("file", "x\r\n--Bc")})
    CHECK_FALSE(test::readForm(parts + "--B--\r\n", 4096));
}
