#include "client/views/timeseries/series.h"

#include <algorithm>

namespace cairn::client::views::timeseries {

void putSet(std::string& to, SeriesSet set) {
  std::string bytes;
  if (!set.isEmpty()) {
    set.runOptimize();
    bytes.resize(set.getSizeInBytes());
    set.write(bytes.data());
  }
  storage::putString(to, bytes);
}

SeriesSet readSet(Decoder& in) {
  const std::string_view bytes = in.string();
  if (bytes.empty()) return {};
  if (roaring_bitmap_portable_deserialize_size(bytes.data(), bytes.size()) == bytes.size())
    if (auto* set = roaring_bitmap_portable_deserialize_safe(bytes.data(), bytes.size()))
      return set;
  in.reject();
  return {};
}

void normalize(Points& points) {
  const auto notBefore = [](const Point& a, const Point& b) { return a.timeMs >= b.timeMs; };
  if (std::adjacent_find(points.begin(), points.end(), notBefore) == points.end()) return;
  std::vector<std::pair<int64_t, size_t>> order(points.size());
  for (size_t i = 0; i < points.size(); ++i) order[i] = {points[i].timeMs, i};
  std::sort(order.begin(), order.end());
  Points sorted;
  sorted.reserve(points.size());
  for (size_t i = 0; i < order.size(); ++i)
    if (i + 1 == order.size() || order[i + 1].first != order[i].first)
      sorted.push_back(points[order[i].second]);
  points = std::move(sorted);
}

}  // namespace cairn::client::views::timeseries
