// Which series a view has.
#include "client/views/timeseries/reader.h"

namespace cairn::client::views::timeseries {

namespace {

// Adds the metric of a path, and returns the least path behind all paths of that metric.
std::string noteMetric(const std::string& path, std::set<std::string>& metrics) {
  return *metrics.insert(path.substr(0, path.find('/'))).first + static_cast<char>('/' + 1);
}

}  // namespace

Reader::Reader(storage::Tables& tables, std::shared_ptr<const Catalog> catalog, Segments segments,
               Pacer pacer)
    : catalog_(std::move(catalog)),
      segments_(std::move(segments)),
      index_{tables, catalog_->index},
      pacer_(pacer) {}

Task<Result<std::optional<SeriesId>>> Reader::find(std::string path) {
  if (pacer_.spent()) CO_TRY(co_await pacer_.pause());
  for (const auto& [log, segment] : segments_)
    if (auto found = segment->paths().find(path); found != segment->paths().end())
      co_return found->second;
  co_return co_await index_.find(std::move(path));
}

Task<Result<SeriesName>> Reader::nameOf(SeriesId series) {
  if (pacer_.spent()) CO_TRY(co_await pacer_.pause());
  for (const auto& [log, segment] : segments_)
    if (auto found = segment->names().find(series); found != segment->names().end())
      co_return found->second;
  co_return co_await index_.nameOf(series);
}

Task<Result<bool>> Reader::hasData(SeriesId series) {
  if (pacer_.spent()) CO_TRY(co_await pacer_.pause());
  bool written = catalog_->live.contains(series), deleted = false;
  for (const auto& [log, segment] : segments_) {
    written = written || segment->sampled().contains(series);
    deleted = deleted || segment->deletions().contains(series);
  }
  if (!deleted) co_return written;
  auto left = co_await days(series);
  CO_TRY(left);
  co_return !left->empty();
}

Task<Result<std::set<std::string>>> Reader::seriesOf(std::string metric, size_t most) {
  constexpr size_t kPathsAtOnce = 64;
  const std::string prefix = metric + "/";
  std::set<std::string> found;
  for (const auto& [log, segment] : segments_)
    for (auto at = segment->paths().lower_bound(prefix);
         found.size() < most && at != segment->paths().end() && at->first.starts_with(prefix); ++at)
      CO_TRY(co_await addWithData({*at}, most, found));
  for (std::string from = prefix; found.size() < most;) {
    auto paths = co_await index_.paths(prefix, from, kPathsAtOnce);
    CO_TRY(paths);
    if (paths->empty()) break;
    from = paths->back().first + '\0';
    CO_TRY(co_await addWithData(std::move(*paths), most, found));
  }
  co_return found;
}

Task<Result<void>> Reader::addWithData(SeriesIndex::Paths paths, size_t most,
                                       std::set<std::string>& to) {
  for (const auto& [path, series] : paths) {
    auto shown = co_await hasData(series);
    CO_TRY(shown);
    if (*shown) to.insert(to.end(), path.substr(path.find('/') + 1));
    if (to.size() == most) break;
  }
  co_return Result<void>{};
}

Task<Result<std::set<std::string>>> Reader::metrics() {
  std::set<std::string> named, found;
  for (const auto& [log, segment] : segments_)
    for (auto at = segment->paths().begin(); at != segment->paths().end();)
      at = segment->paths().lower_bound(noteMetric(at->first, named));
  for (std::string from;;) {
    auto next = co_await index_.paths("", from, 1);
    CO_TRY(next);
    if (next->empty()) break;
    from = noteMetric(next->front().first, named);
  }
  for (const std::string& metric : named) {
    auto any = co_await seriesOf(metric, 1);
    CO_TRY(any);
    if (!any->empty()) found.insert(metric);
  }
  co_return found;
}

Task<Result<SeriesSet>> Reader::select(const Selector& selector) {
  SeriesSet found = catalog_->live;
  for (const auto& [log, segment] : segments_) found |= segment->sampled();
  CO_TRY(co_await index_.filter(selector, found, pacer_));
  for (const auto& [log, segment] : segments_)
    for (const auto& [series, name] : segment->names()) {
      if (selects(selector, name))
        found.add(series);
      else
        found.remove(series);
      if (pacer_.spent()) CO_TRY(co_await pacer_.pause());
    }
  co_return found;
}

}  // namespace cairn::client::views::timeseries
