#include "client/views/timeseries/tree.h"

#include <charconv>

#include "client/views/timeseries/names.h"
#include "client/views/timeseries/text_format.h"

namespace cairn::client::views::timeseries {

namespace {

constexpr std::string_view kLatestName = "latest", kRollupsName = "1h";
// A time takes up to 13 bytes, a value 24 and a count 7.
constexpr size_t kSampleLineBytes = 40, kRollupLineBytes = 100;

std::string_view nextName(std::string_view& path) {
  const std::string_view name = path.substr(0, path.find('/'));
  path.remove_prefix(std::min(name.size() + 1, path.size()));
  return name;
}

Task<Result<SeriesId>> seriesAt(Reader& reader, const TreePath& path) {
  auto series = co_await reader.find(path.owner);
  CO_TRY(series);
  if (!*series) co_return fail(Errc::kNotFound);
  auto shown = co_await reader.hasData(**series);
  CO_TRY(shown);
  if (!*shown) co_return fail(Errc::kNotFound);
  co_return **series;
}

}  // namespace

Result<TreePath> TreePath::parse(std::string_view text) {
  const std::string metric(nextName(text)), series(nextName(text)), leaf(nextName(text)),
      year(text);
  if (metric.contains('.')) return fail(Errc::kNotFound);  // see metricDirectory()
  if (series.empty()) return TreePath{metric.empty() ? kRoot : kMetric, metric};
  const std::string owner = metric + '/' + series;
  if (leaf.empty()) return TreePath{kSeries, owner};
  if (leaf == kLatestName) return TreePath{kLatest, owner};
  if (const auto day = parseDay(leaf)) return TreePath{kDay, owner, *day, *day};
  if (leaf != kRollupsName) return fail(Errc::kNotFound);
  if (year.empty()) return TreePath{kRollups, owner};
  const auto first = parseDay(year + "-01-01"), last = parseDay(year + "-12-31");
  if (!first || !last) return fail(Errc::kNotFound);
  return TreePath{kYear, owner, *first, *last};
}

uint64_t Lines::sizeBytes() const {
  return points.size() * kSampleLineBytes + rollups.size() * kRollupLineBytes;
}

std::string Lines::render(uint64_t offset, uint64_t length) const {
  if (offset >= sizeBytes()) return {};
  const size_t width = rollups.empty() ? kSampleLineBytes : kRollupLineBytes;
  const size_t first = offset / width,
               end = roundUp(std::min(offset + length, sizeBytes()), width) / width;
  std::string text((end - first) * width, ' ');
  for (size_t i = first; i < end; ++i) {
    char* at = text.data() + (i - first) * width;
    char* const newline = at + width - 1;
    *newline = '\n';
    at = std::to_chars(at, newline, rollups.empty() ? points[i].timeMs : rollups[i].timeMs).ptr + 1;
    if (rollups.empty())
      writeValue(points[i].value, at);
    else
      for (const double figure : rollups[i].figures) at += writeValue(figure, at) + 1;
  }
  return text.substr(offset % width, length);
}

Task<Result<Lines>> linesOf(Reader& reader, const TreePath& file, size_t part) {
  auto found = co_await reader.find(file.owner);
  CO_TRY(found);
  if (!*found) co_return fail(Errc::kNotFound);
  const SeriesId series = **found;
  Lines lines;
  if (file.kind == TreePath::kDay) {
    const Window window = file.firstDay * kWindowsPerDay + static_cast<Window>(part);
    auto points = co_await reader.samples(series, TimeRange::ofWindow(window));
    CO_TRY(points);
    lines.points = std::move(*points);
  } else if (file.kind == TreePath::kYear) {
    auto rollups = co_await reader.rollups(series, file.firstDay, file.lastDay);
    CO_TRY(rollups);
    lines.rollups = std::move(*rollups);
  } else {
    auto latest = co_await reader.latest(SeriesSet(1, &series), {});
    CO_TRY(latest);
    if (!latest->empty()) lines.points = {latest->begin()->second};
  }
  co_return lines;
}

Task<Result<Item>> itemOf(Reader& reader, const TreePath& path) {
  if (path.kind == TreePath::kRoot) co_return Item{.directory = true};
  if (path.kind == TreePath::kMetric) {
    auto any = co_await reader.seriesOf(path.owner, 1);
    CO_TRY(any);
    if (any->empty()) co_return fail(Errc::kNotFound);
    co_return Item{.directory = true};
  }
  auto series = co_await seriesAt(reader, path);
  CO_TRY(series);
  if (path.isDirectory()) co_return Item{.directory = true};
  Item item;
  int64_t lastMs = 0;
  for (size_t part = 0; part < path.parts(); ++part) {
    auto lines = co_await linesOf(reader, path, part);
    CO_TRY(lines);
    item.size += lines->sizeBytes();
    if (!lines->points.empty()) lastMs = lines->points.back().timeMs;
    if (!lines->rollups.empty()) lastMs = lines->rollups.back().timeMs;
  }
  item.mtimeNs = std::min(lastMs, INT64_MAX / 1'000'000) * 1'000'000;
  if (item.size != 0 || path.kind == TreePath::kLatest) co_return item;
  if (path.kind == TreePath::kYear) {  // a year whose samples are all NaN is empty
    auto days = co_await reader.days(*series);
    CO_TRY(days);
    if (days->lower_bound(path.firstDay) != days->upper_bound(path.lastDay)) co_return item;
  }
  co_return fail(Errc::kNotFound);
}

Task<Result<std::vector<Listed>>> entriesOf(Reader& reader, const TreePath& directory) {
  std::vector<Listed> entries;
  if (directory.kind <= TreePath::kMetric) {
    auto listing = directory.kind == TreePath::kRoot ? reader.metrics()
                                                     : reader.seriesOf(directory.owner, SIZE_MAX);
    auto names = co_await std::move(listing);
    CO_TRY(names);
    while (!names->empty())
      entries.push_back({std::move(names->extract(names->begin()).value()), true});
    co_return entries;
  }
  auto series = co_await seriesAt(reader, directory);
  CO_TRY(series);
  auto days = co_await reader.days(*series);
  CO_TRY(days);
  for (const Day day : *days) {
    Listed entry{dayName(day), false};
    // Roll-ups are listed only if they hold data that the days do not. Otherwise `grep -r` and
    // `cp -a` would read the samples twice.
    if (directory.kind == TreePath::kRollups)
      entry.name.resize(entry.name.find('-'));
    else if (day < reader.catalog().firstRawDay)
      entry = {std::string(kRollupsName), true};
    if (entries.empty() || entries.back().name != entry.name) entries.push_back(std::move(entry));
  }
  if (directory.kind == TreePath::kSeries) entries.push_back({std::string(kLatestName), false});
  co_return entries;
}

Task<Result<Deletion>> deletionOf(Reader& reader, const TreePath& path) {
  if (path.kind <= TreePath::kSeries) {
    CO_TRY(co_await itemOf(reader, path));
    co_return fail(Errc::kNotEmpty);
  }
  auto series = co_await seriesAt(reader, path);
  CO_TRY(series);
  if (path.kind == TreePath::kDay) co_return Deletion{*series, {path.firstDay}};
  auto days = co_await reader.days(*series);
  CO_TRY(days);
  // `latest`, and the roll-ups of days that have samples, go with those samples.
  days->erase(days->lower_bound(reader.catalog().firstRawDay), days->end());
  if (path.kind == TreePath::kRollups && !days->empty()) co_return fail(Errc::kNotEmpty);
  co_return Deletion{*series, {days->lower_bound(path.firstDay), days->upper_bound(path.lastDay)}};
}

}  // namespace cairn::client::views::timeseries
