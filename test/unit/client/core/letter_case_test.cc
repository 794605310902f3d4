#include "client/core/letter_case.h"

#include <doctest/doctest.h>

namespace cairn::client {

TEST_CASE("letter case: only the two cases of one letter match") {
  const auto match = [](const char* a, const char* b) { return foldCase(a) == foldCase(b); };
  CHECK(match("ReadMe.txt", "README.TXT"));
  CHECK(match("Été Привет", "éTÉ пРИВЕТ"));
  CHECK(match("οδος", "ΟΔΟΣ"));
  CHECK(match("a\n\xff", "A\n\xff"));
  CHECK_FALSE(match("sır", "sir"));
  CHECK_FALSE(match("Maße", "MASSE"));
  CHECK_FALSE(match("\xe9", "\xc9"));  // é and É in Latin-1
  CHECK_FALSE(match("\xc9", "É"));
}

TEST_CASE("letter case: the exact name wins, and otherwise the first in byte order") {
  const auto choose = [](const char* name) {
    SpellingChoice choice(name);
    for (const char* entry : {"ab", "Ab", "aB", "A"}) choice.consider(entry);
    return choice.best();
  };
  CHECK(choose("ab") == "ab");
  CHECK(choose("aB") == "aB");
  CHECK(choose("AB") == "Ab");
  CHECK(choose("b").empty());
}

}  // namespace cairn::client
