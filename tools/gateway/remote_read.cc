#include "tools/gateway/remote_read.h"

#include <snappy.h>

#include <algorithm>

#include "tools/gateway/protobuf.h"

namespace cairn::gateway {

using timeseries::Label;
using timeseries::Matcher;
using timeseries::Point;

namespace {

constexpr size_t kMaxRequestBytes = 1 << 20;

Result<Matcher> readMatcher(protozero::pbf_reader message) {
  int32_t type = Matcher::kEqual;
  std::string name, value;
  while (message.next()) {
    switch (message.tag()) {
      case 1:
        type = message.get_enum();
        break;
      case 2:
        name = message.get_string();
        break;
      case 3:
        value = message.get_string();
        break;
      default:
        message.skip();
    }
  }
  if (type < Matcher::kEqual || type > Matcher::kMatchesNot)
    return fail(Errc::kInvalid, "a matcher has an unknown type");
  return Matcher::make(static_cast<Matcher::Type>(type), std::move(name), std::move(value));
}

Result<ReadQuery> readQuery(protozero::pbf_reader message) {
  ReadQuery query;
  while (message.next()) {
    switch (message.tag()) {
      case 1:
        query.range.fromMs = message.get_int64();
        break;
      case 2:
        query.range.toMs = message.get_int64();
        break;
      case 3: {
        auto matcher = readMatcher(message.get_message());
        TRY(matcher);
        query.selector.push_back(std::move(*matcher));
        break;
      }
      default:
        message.skip();  // hints
    }
  }
  return query;
}

// All labels, including the metric's name, sorted by label name.
std::vector<Label> allLabels(std::string_view series) {
  std::vector<Label> labels = timeseries::labelsOf(series);
  labels.push_back({timeseries::kMetricLabel, timeseries::metricOf(series)});
  std::ranges::sort(labels, {}, &Label::name);
  return labels;
}

void writeSeries(protozero::pbf_writer& result, const std::vector<Label>& labels,
                 const std::vector<Point>& points) {
  protozero::pbf_writer series(result, 1);
  for (const Label& l : labels) {
    protozero::pbf_writer label(series, 1);
    label.add_string(1, l.name.data(), l.name.size());
    label.add_string(2, l.value.data(), l.value.size());
  }
  for (const Point& p : points) {
    protozero::pbf_writer sample(series, 2);
    sample.add_double(1, p.value);
    sample.add_int64(2, p.timeMs);
  }
}

}  // namespace

Result<std::vector<ReadQuery>> readReadRequest(std::string_view body) {
  size_t length = 0;
  std::string message;
  if (!snappy::GetUncompressedLength(body.data(), body.size(), &length) ||
      length > kMaxRequestBytes || !snappy::Uncompress(body.data(), body.size(), &message))
    return fail(Errc::kInvalid, "the body is not a Snappy block of a read request");
  std::vector<ReadQuery> queries;
  try {
    protozero::pbf_reader request(message);
    while (request.next()) {
      if (request.tag() != 1) {
        request.skip();  // the accepted response types; samples are always accepted
        continue;
      }
      auto query = readQuery(request.get_message());
      TRY(query);
      queries.push_back(std::move(*query));
    }
  } catch (const protozero::exception&) {
    return fail(Errc::kInvalid, "the body is not a Prometheus ReadRequest");
  }
  return queries;
}

std::string writeReadResponse(std::vector<std::vector<timeseries::Selected>> results) {
  std::string message;
  protozero::pbf_writer response(message);
  for (const auto& selected : results) {
    struct Sorted {
      std::vector<Label> labels;
      const std::vector<Point>* points;
    };
    std::vector<Sorted> all;
    all.reserve(selected.size());
    for (const auto& s : selected) all.push_back({allLabels(s.series), &s.points});
    std::ranges::sort(all, [](const Sorted& a, const Sorted& b) {
      return std::ranges::lexicographical_compare(
          a.labels, b.labels, {}, [](const Label& l) { return std::pair(l.name, l.value); },
          [](const Label& l) { return std::pair(l.name, l.value); });
    });
    // Each query needs a result, even an empty one, but a pbf_writer omits empty messages.
    if (all.empty()) response.add_message(1, std::string());
    protozero::pbf_writer result(response, 1);
    for (const Sorted& s : all) writeSeries(result, s.labels, *s.points);
  }
  std::string out;
  snappy::Compress(message.data(), message.size(), &out);
  return out;
}

}  // namespace cairn::gateway
