#include "tools/gateway/remote_write.h"

#include <snappy.h>

#include <cctype>

#include "client/views/timeseries/matcher.h"
#include "client/views/timeseries/text_format.h"
#include "tools/gateway/http_server.h"
#include "tools/gateway/protobuf.h"

namespace cairn::gateway {

using timeseries::Batch;
using timeseries::Label;
using timeseries::Point;
using timeseries::Refusals;
using timeseries::SeriesName;

namespace {

constexpr size_t kMaxMessageBytes = 4 * kMaxBodyBytes;

std::string_view view(protozero::data_view data) {
  return {data.data(), data.size()};
}

Label readLabel(protozero::pbf_reader message) {
  Label label;
  while (message.next()) {
    if (message.tag() == 1)
      label.name = view(message.get_view());
    else if (message.tag() == 2)
      label.value = view(message.get_view());
    else
      message.skip();
  }
  return label;
}

Point readSample(protozero::pbf_reader message) {
  Point point;
  while (message.next()) {
    if (message.tag() == 1)
      point.value = message.get_double();
    else if (message.tag() == 2)
      point.timeMs = message.get_int64();
    else
      message.skip();
  }
  return point;
}

enum SeriesField : protozero::pbf_tag_type {
  kLabelField = 1,
  kSampleField = 2,
  kHistogramField = 4
};

// `key`: a TimeSeries message up to the end of its last label.
Result<SeriesName> decodeKey(std::string_view key) {
  constexpr size_t kShownBytes = 300;
  std::string_view metric;
  std::vector<Label> labels;
  try {
    for (protozero::pbf_reader series(key.data(), key.size()); series.next(kLabelField);) {
      const Label label = readLabel(series.get_message());
      if (label.name != timeseries::kMetricLabel)
        labels.push_back(label);
      else if (!std::exchange(metric, label.value).empty())
        return fail(Errc::kInvalid,
                    std::string(metric.substr(0, kShownBytes)) + ": label __name__ occurs twice");
    }
  } catch (const protozero::exception&) {
    return fail(Errc::kInvalid, "a label is not a protobuf message");
  }
  SeriesName name;
  const auto made = timeseries::makeSeriesName(metric, labels, name);
  if (made) return name;
  return fail(Errc::kInvalid, timeseries::formatSeries(metric, labels).substr(0, kShownBytes) +
                                  ": " + made.error().message);
}

struct SeriesReader {
  std::string_view message;
  std::vector<Batch::Sample> samples = {};
  Refusals refusals = {};

  void read(std::string_view series) {
    const auto keyAt = static_cast<uint32_t>(series.data() - message.data());
    const size_t first = samples.size();
    uint32_t keySize = 0;
    std::string shown;  // for refusals
    for (protozero::pbf_reader fields(series.data(), series.size()); fields.next();) {
      if (fields.tag() == kLabelField) {
        keySize = static_cast<uint32_t>(view(fields.get_view()).end() - series.begin());
      } else if (fields.tag() == kSampleField) {
        const Point point = readSample(fields.get_message());
        if (auto good = timeseries::checkTime(point.timeMs))
          samples.push_back({keyAt, 0, point.timeMs, point.value});
        else
          refuse(series, shown, good.error().message);
      } else {
        if (fields.tag() == kHistogramField)
          refuse(series, shown, "native histograms are not stored");
        fields.skip();  // exemplars too
      }
    }
    for (size_t i = first; i < samples.size(); ++i) samples[i].keySize = keySize;
  }

  void refuse(std::string_view series, std::string& shown, std::string_view reason) {
    if (shown.empty()) {
      const auto name = decodeKey(series);
      shown =
          name ? timeseries::formatSeries(timeseries::metricOf(*name), timeseries::labelsOf(*name))
               : name.error().message;
    }
    refusals.add(shown, reason);
  }
};

}  // namespace

bool namesOtherMessage(std::string_view contentType) {
  std::string plain;
  for (const unsigned char c : contentType)
    if (c != ' ' && c != '\t' && c != '"') plain.push_back(static_cast<char>(std::tolower(c)));
  plain.push_back(';');
  return plain.contains(";proto=") && !plain.contains(";proto=prometheus.writerequest;");
}

Result<Refusals> readWriteRequest(std::string_view body, Batch& to) {
  size_t length = 0;
  if (!snappy::GetUncompressedLength(body.data(), body.size(), &length))
    return fail(Errc::kInvalid, "the body is not a Snappy block");
  if (length > kMaxMessageBytes)
    return fail(Errc::kInvalid, "the message has " + std::to_string(length) + " bytes, more than " +
                                    std::to_string(kMaxMessageBytes));
  std::string message;
  message.resize_and_overwrite(length, [length](char*, size_t) { return length; });
  if (!snappy::RawUncompress(body.data(), body.size(), message.data()))
    return fail(Errc::kInvalid, "the body is a damaged Snappy block");
  SeriesReader reader{message};
  try {
    protozero::pbf_reader request(message);
    while (request.next()) {
      if (request.tag() == 1)
        reader.read(view(request.get_view()));
      else if (request.tag() == 4 || request.tag() == 5)  // the symbols and series of version 2.0
        return fail(Errc::kInvalid, kOnlyRemoteWrite1);
      else
        request.skip();  // metadata
    }
  } catch (const protozero::exception&) {
    return fail(Errc::kInvalid, "the body is not a WriteRequest of remote write 1.0");
  }
  to = Batch(std::move(message), std::move(reader.samples), decodeKey);
  return std::move(reader.refusals);
}

}  // namespace cairn::gateway
