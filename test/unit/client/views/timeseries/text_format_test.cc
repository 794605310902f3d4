// Prometheus' text format: accepted input, and the reasons given for refused input.
#include "client/views/timeseries/text_format.h"

#include <doctest/doctest.h>

#include <cmath>
#include <cstring>
#include <limits>

using namespace cairn;
using namespace cairn::client::views::timeseries;

namespace {

constexpr int64_t kNow = 1'766'318'400'000;

struct Parsed {
  std::string series;  // with '|' for each zero byte
  int64_t timeMs = 0;
  double value = 0;
};

Parsed good(std::string_view line) {
  Batch batch;
  auto taken = parseLine(line, kNow, batch);
  REQUIRE_MESSAGE(taken, (taken ? "" : taken.error().message));
  REQUIRE(batch.samples().size() == 1);
  const auto& s = batch.samples().front();
  std::string name(batch.key(s));
  for (char& c : name)
    if (c == '\0') c = '|';
  return {name, s.timeMs, s.value};
}

std::string bad(std::string_view line) {
  Batch batch;
  auto taken = parseLine(line, kNow, batch);
  CHECK(batch.empty());
  REQUIRE_FALSE_MESSAGE(taken, line);
  return taken.error().message;
}

bool says(const std::string& message, std::string_view part) {
  return message.find(part) != std::string::npos;
}

}  // namespace

TEST_CASE("text: samples with and without labels and times") {
  auto p = good("cpu_load 0.5");
  CHECK(p.series == "cpu_load|");
  CHECK(p.value == 0.5);
  CHECK(p.timeMs == kNow);
  p = good("  cpu_load { zone = \"b\" , host=\"web1\", } 3 1766318400123  ");
  CHECK(p.series == "cpu_load|host|web1|zone|b|");
  CHECK(p.timeMs == 1'766'318'400'123);
  CHECK(good(R"(a{p="x\"y\\z\n"} 1)").series == "a|p|x\"y\\z\n|");
  CHECK(good(R"({"disk.used", host="a"} 1)").series == "disk.used|host|a|");
  CHECK(good(R"(a{empty=""} 1)").series == "a|");  // as if it were not there
  CHECK(good("a_bucket{le=\"1\"} 8 # {trace=\"x\"} 0.67").value == 8);
  CHECK(good("a 1\r").value == 1);
}

TEST_CASE("text: every form of a number") {
  CHECK(good("a +1.5e3").value == 1500);
  CHECK(good("a -0").value == 0);
  CHECK(std::signbit(good("a -0").value));
  CHECK(good("a +Inf").value == std::numeric_limits<double>::infinity());
  CHECK(good("a -Inf").value == -std::numeric_limits<double>::infinity());
  CHECK(std::isnan(good("a NaN").value));
  CHECK(good("a 1e999").value == std::numeric_limits<double>::infinity());
  CHECK(good("a 1e-999").value == 0);
  for (const char* word : {"1,5", "0x10", "1_000", "+-1", "--1", "nan(1)", "one", "+"})
    CHECK(says(bad(std::string("a ") + word), "is not a number"));
}

TEST_CASE("text: comments and blank lines add nothing") {
  Batch batch;
  for (const char* line : {"", "   ", "\r", "# HELP a b", "#", "  # EOF"})
    CHECK(parseLine(line, kNow, batch));
  CHECK(batch.empty());
}

TEST_CASE("text: what is wrong is named") {
  CHECK(says(bad("1cpu 3"), "begin with the name of a metric"));
  CHECK(says(bad("cpu"), "has no value"));
  CHECK(says(bad("cpu{a=\"b\"}"), "has no value"));
  CHECK(says(bad("cpu{a=b} 1"), "not in quotes"));
  CHECK(says(bad("cpu{a=\"b} 1"), "quote is not closed"));
  CHECK(says(bad("cpu{a=\"b\" c=\"d\"} 1"), "comma"));
  CHECK(says(bad("cpu{a=\"\\x\"} 1"), "in quotes"));
  CHECK(says(bad("cpu{a=\"1\",a=\"2\"} 1"), "twice"));
  CHECK(says(bad("cpu{a=\"\xff\"} 1"), "UTF-8"));
  CHECK(says(bad("cpu 1 1766318400"), "milliseconds, not seconds"));
  CHECK(says(bad("cpu 1 1766318400.5"), "number of milliseconds"));
  CHECK(says(bad("cpu 1 1766318400000000"), "after 2286"));
  CHECK(says(bad("cpu 1 1766318400000 x"), "text after the time"));
  CHECK(says(bad(std::string_view("c\0p\0u\0", 6)), "UTF-16"));
  CHECK(says(bad("cpu{a=\"" + std::string(kMaxLineBytes, 'x') + "\"} 1"), "more than 65536"));
  CHECK(says(bad("cpu{a=\"" + std::string(3000, 'x') + "\"} 1"), "more than 2048"));
  std::string many = "cpu{";
  for (int i = 0; i < 65; ++i) many += "l" + std::to_string(i) + "=\"v\",";
  CHECK(says(bad(many + "} 1"), "more than 64"));
}

TEST_CASE("text: good lines are taken from among bad ones") {
  Batch batch;
  Refusals refused;
  parseText("a 1\nb x\n\nc 3\n", kNow, batch, refused);
  CHECK(batch.samples().size() == 2);
  REQUIRE(refused.count == 1);
  CHECK(refused.first[0].line == "b x");
}

TEST_CASE("text: values are written so that they read back as the same bits") {
  for (double v : {0.0, -0.0, 0.1, 1.0 / 3, 1e300, -2.2250738585072014e-308, 123456789012.0,
                   std::numeric_limits<double>::infinity()}) {
    char text[32];
    const size_t n = writeValue(v, text);
    CHECK(n <= 24);
    const double back = good("a " + std::string(text, n)).value;
    CHECK(std::memcmp(&back, &v, sizeof v) == 0);
  }
}

TEST_CASE("text: a byte-order mark is skipped, and a comment does not hide lines that end in CR") {
  Batch batch;
  Refusals refused;
  parseText("\xEF\xBB\xBFup 1\n# HELP up\rup 2\r", kNow, batch, refused);
  CHECK(batch.samples().size() == 1);
  CHECK(refused.count == 1);
}

TEST_CASE("text: a formatted sample is the line that it was read from") {
  for (const std::string line :
       {"up 1 1766318400000", R"({"a.b","c d"="\"\\\n",e="f"} -Inf 1766318400000)"}) {
    Batch batch;
    REQUIRE(parseLine(line, kNow, batch));
    const Batch::Sample& sample = batch.samples().front();
    CHECK(formatSample(batch.key(sample), {sample.timeMs, sample.value}) == line);
  }
}
