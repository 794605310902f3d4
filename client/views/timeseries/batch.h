// Batches of samples to be written to a view, and the names of series.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/result.h"

namespace cairn::client::views::timeseries {

// The identity of a series: its metric, followed by the name and value of each label. The labels
// are sorted by name. Each of these strings ends with a zero byte. For example, up{job="db"} is
// "up\0job\0db\0".
using SeriesName = std::string;

struct Point {
  int64_t timeMs = 0;
  double value = 0;
  bool operator==(const Point&) const = default;
};

struct Label {
  std::string_view name, value;
};

// Limits on the series and times that a view accepts.
inline constexpr size_t kMaxLabels = 64;
inline constexpr size_t kMaxSeriesNameBytes = 2048;  // the longest SeriesName
// A date in 1973. A smaller timestamp is probably in seconds.
inline constexpr int64_t kMinTimeMs = 100'000'000'000;
// A date in 2286. A larger timestamp cannot be in milliseconds.
inline constexpr int64_t kMaxTimeMs = 9'999'999'999'999;

// Builds the SeriesName in `out`. Sorts `labels`, and removes the labels whose value is empty.
// Errors: kInvalid, with the reason in the message.
Result<void> makeSeriesName(std::string_view metric, std::vector<Label>& labels, SeriesName& out);
std::string_view metricOf(std::string_view series);
std::vector<Label> labelsOf(std::string_view series);
Result<void> checkTime(int64_t timeMs);
// True if `bytes` is valid UTF-8 without zero bytes.
bool isText(std::string_view bytes);

// Each sample names its series by a key. A key is either a SeriesName or an *encoded* key. An
// encoded key holds the series' labels in the wire format of the protocol that delivered the
// sample. A writer decodes and checks an encoded key only the first time it sees that key.
class Batch {
 public:
  struct Sample {
    uint32_t keyAt = 0, keySize = 0;
    int64_t timeMs = 0;  // has passed checkTime()
    double value = 0;
  };
  // Converts an encoded key to a SeriesName. The SeriesName is never longer than the key. Errors:
  // kInvalid; the message gives the series and the reason.
  using KeyDecoder = Result<SeriesName> (*)(std::string_view key);

  Batch() = default;
  // Each sample's `keyAt` and `keySize` locate its key in `message`.
  Batch(std::string message, std::vector<Sample> samples, KeyDecoder decoder)
      : keys_(std::move(message)), samples_(std::move(samples)), decoder_(decoder) {}

  // Requires: not encoded().
  void add(std::string_view series, int64_t timeMs, double value) {
    // Samples of one series often come one after the other.
    if (samples_.empty() || key(samples_.back()) != series) keys_.append(series);
    samples_.push_back({static_cast<uint32_t>(keys_.size() - series.size()),
                        static_cast<uint32_t>(series.size()), timeMs, value});
  }
  [[nodiscard]] const std::vector<Sample>& samples() const { return samples_; }
  [[nodiscard]] bool empty() const { return samples_.empty(); }
  [[nodiscard]] bool encoded() const { return decoder_ != nullptr; }
  [[nodiscard]] std::string_view key(const Sample& s) const {
    return {keys_.data() + s.keyAt, s.keySize};
  }
  [[nodiscard]] Result<SeriesName> name(const Sample& s) const {
    return encoded() ? decoder_(key(s)) : SeriesName(key(s));
  }

 private:
  std::string keys_;
  std::vector<Sample> samples_;
  KeyDecoder decoder_ = nullptr;
};

// The lines or samples of an input that were refused, and so were not stored.
struct Refusals {
  struct Entry {
    std::string line, reason;
  };
  size_t count = 0;
  std::vector<Entry> first;  // the first 100 refusals, each with up to 200 bytes of its line

  static Refusals one(std::string line, std::string reason) {
    return {1, {{std::move(line), std::move(reason)}}};
  }
  void add(std::string_view line, std::string_view reason);
  void add(const Refusals& more);
};

}  // namespace cairn::client::views::timeseries
