// Prometheus' messages: round trips, and refusal of malformed input.
#include <doctest/doctest.h>
#include <snappy.h>

#include <limits>

#include "tools/gateway/protobuf.h"
#include "tools/gateway/remote_read.h"
#include "tools/gateway/remote_write.h"
#include "tools/gateway/service.h"

using namespace cairn;
using namespace cairn::gateway;
using timeseries::Batch;
using timeseries::Point;

namespace {

constexpr int64_t kTime = 1'766'318'400'000;
using Labels = std::vector<std::pair<std::string, std::string>>;

std::string packed(const std::string& message) {
  std::string out;
  snappy::Compress(message.data(), message.size(), &out);
  return out;
}

void addSeries(protozero::pbf_writer& request, const Labels& labels,
               const std::vector<Point>& points) {
  protozero::pbf_writer series(request, 1);
  for (const auto& [name, value] : labels) {
    protozero::pbf_writer label(series, 1);
    label.add_string(1, name);
    label.add_string(2, value);
  }
  for (const Point& p : points) {
    protozero::pbf_writer sample(series, 2);
    sample.add_double(1, p.value);
    sample.add_int64(2, p.timeMs);
  }
}

std::string seriesOf(std::string_view metric, std::vector<timeseries::Label> labels) {
  std::string name;
  REQUIRE(timeseries::makeSeriesName(metric, labels, name));
  return name;
}

std::string query(int32_t type, const std::string& name, const std::string& value) {
  std::string message;
  {
    protozero::pbf_writer request(message);
    protozero::pbf_writer q(request, 1);
    q.add_int64(1, kTime);
    q.add_int64(2, kTime + 5);
    protozero::pbf_writer matcher(q, 3);
    matcher.add_enum(1, type);
    matcher.add_string(2, name);
    matcher.add_string(3, value);
  }
  return packed(message);
}

bool takes(int32_t type, const std::string& name, const std::string& value) {
  auto queries = readReadRequest(query(type, name, value));
  REQUIRE_MESSAGE(queries, queries.error().message);
  REQUIRE(queries->size() == 1);
  return selects(queries->front().selector, seriesOf("cpu", {{"host", "web1"}}));
}

}  // namespace

TEST_CASE("remote write: samples are taken, and bad ones are named") {
  std::string message;
  protozero::pbf_writer request(message);
  addSeries(request, {{"__name__", "cpu"}, {"host", "web1"}}, {{kTime, 1.5}, {kTime + 1, 2}});
  addSeries(request, {{"host", "web1"}}, {{kTime, 1}});
  addSeries(request, {{"__name__", "up"}}, {{kTime / 1000, 1}, {kTime, 3}});
  Batch batch;
  auto refused = readWriteRequest(packed(message), batch);
  REQUIRE_MESSAGE(refused, refused.error().message);
  REQUIRE(refused->count == 1);
  CHECK(refused->first[0].line == "up");
  REQUIRE(batch.samples().size() == 4);
  CHECK(batch.name(batch.samples()[2]).error().message ==
        "{host=\"web1\"}: the metric has no name");
  CHECK(batch.name(batch.samples()[0]).value() == seriesOf("cpu", {{"host", "web1"}}));
  CHECK(batch.samples()[1].value == 2);
  CHECK(batch.samples()[3].timeMs == kTime);
}

TEST_CASE("remote write: what is no message is refused as a whole") {
  std::string message;
  protozero::pbf_writer request(message);
  addSeries(request, {{"__name__", "cpu"}}, {{kTime, 1.5}});
  const std::string whole = packed(message);
  for (size_t n = 0; n < whole.size(); ++n) {
    Batch batch;
    const auto got = readWriteRequest(whole.substr(0, n), batch);
    CHECK_FALSE(got);
    CHECK(batch.empty());
  }
  Batch batch;
  CHECK_FALSE(readWriteRequest(packed("no protobuf at all"), batch));
  // Claims 4 GiB.
  CHECK_FALSE(readWriteRequest("\xff\xff\xff\xff\x0f", batch));
}

TEST_CASE("remote write: a message of version 2.0 is refused, and metadata of 1.0 is not") {
  const auto readField = [](protozero::pbf_tag_type field) {
    std::string message;
    protozero::pbf_writer(message).add_string(field, "");
    Batch batch;
    return readWriteRequest(packed(message), batch);
  };
  CHECK(readField(3));
  for (const auto& refused : {readField(4), readField(5)}) {
    REQUIRE_FALSE(refused);
    CHECK(refused.error().message.contains("protobuf_message"));
  }
}

TEST_CASE("remote write: Content-Type may name the message") {
  for (const char* type :
       {"", "application/x-protobuf", "application/x-protobuf;proto=prometheus.WriteRequest",
        "application/x-protobuf; proto=\"prometheus.WriteRequest\"; a=b"})
    CHECK_FALSE(namesOtherMessage(type));
  CHECK(namesOtherMessage("application/x-protobuf;proto=io.prometheus.write.v2.Request"));
  CHECK(namesOtherMessage("application/x-protobuf; Proto=prometheus.WriteRequest2"));
}

TEST_CASE("remote: messages with flipped bits are refused, or are others") {
  std::string write;
  {
    protozero::pbf_writer request(write);
    addSeries(request, {{"__name__", "cpu"}, {"host", "web1"}}, {{kTime, 1.5}});
  }
  std::string read;
  const std::string whole = query(2, "host", "a.*");
  REQUIRE(snappy::Uncompress(whole.data(), whole.size(), &read));
  for (std::string* message : {&write, &read})
    for (size_t bit = 0; bit < message->size() * 8; ++bit) {
      std::string damaged = *message;
      damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ (1 << (bit % 8)));
      Batch batch;
      if (readWriteRequest(packed(damaged), batch))
        for (const auto& s : batch.samples()) CHECK(batch.name(s).value_or("").size() <= s.keySize);
      if (auto queries = readReadRequest(packed(damaged)))
        for (const auto& q : *queries) (void)selects(q.selector, seriesOf("cpu", {}));
    }
}

TEST_CASE("remote read: matchers, where a missing label is an empty one") {
  CHECK(takes(0, "__name__", "cpu"));
  CHECK_FALSE(takes(0, "host", "web"));
  CHECK(takes(1, "host", "web"));
  CHECK(takes(0, "zone", ""));
  CHECK(takes(2, "host", "web.|db"));
  CHECK_FALSE(takes(2, "host", "eb"));  // must match the whole value
  CHECK(takes(3, "host", "eb"));
  CHECK(takes(2, "zone", ".*"));
  auto bad = readReadRequest(query(2, "host", "("));
  REQUIRE_FALSE(bad);
  CHECK(bad.error().message.find("regular expression '('") == 0);
}

TEST_CASE("remote read: series come in the order of all their labels") {
  // "Z" is before "__name__", which is before "a".
  std::vector<timeseries::Selected> found = {
      {seriesOf("b", {}), {{kTime, 1}}},
      {seriesOf("a", {{"a", "2"}}), {{kTime, 2}}},
      {seriesOf("a", {}), {{kTime, 3}}},
      {seriesOf("c", {{"Z", "1"}}), {{kTime, 4}, {kTime + 1, 5}}},
  };
  const std::string body = writeReadResponse({found});
  std::string message;
  REQUIRE(snappy::Uncompress(body.data(), body.size(), &message));
  std::vector<double> values;
  protozero::pbf_reader response(message);
  REQUIRE(response.next(1));
  protozero::pbf_reader result = response.get_message();
  while (result.next(1)) {
    protozero::pbf_reader series = result.get_message();
    while (series.next()) {
      if (series.tag() != 2) {
        series.skip();
        continue;
      }
      protozero::pbf_reader sample = series.get_message();
      while (sample.next()) {
        if (sample.tag() == 1)
          values.push_back(sample.get_double());
        else
          sample.skip();
      }
    }
  }
  CHECK(values == std::vector<double>{4, 5, 3, 2, 1});
}

TEST_CASE("remote read: each query has a result, also an empty one") {
  const std::string body = writeReadResponse({{}, {{seriesOf("a", {}), {{kTime, 1}}}}, {}});
  std::string message;
  REQUIRE(snappy::Uncompress(body.data(), body.size(), &message));
  std::vector<bool> empty;
  for (protozero::pbf_reader response(message); response.next(1);)
    empty.push_back(response.get_view().empty());
  CHECK(empty == std::vector<bool>{true, false, true});
}

TEST_CASE("gateway.views") {
  auto views = parseViews("a=/x/y,b-2=/z");
  REQUIRE(views);
  CHECK(views->at("b-2") == "/z");
  for (const char* bad : {"", "a", "a=", "a=x", "=/x", "a/b=/x", "a=/x,", "a=/x,a=/y"})
    CHECK_FALSE(parseViews(bad));
}

TEST_CASE("gateway.listen: only addresses of the machine itself") {
  for (const char* good : {"127.0.0.1:7710", "127.1.2.3:1", "localhost:7710", "[::1]:7710"})
    CHECK_MESSAGE(parseLoopback(good), good);
  for (const char* bad : {"0.0.0.0:7710", "[::]:7710", "192.0.2.1:7710", "127.example:7710", ""})
    CHECK_FALSE(parseLoopback(bad));
}
