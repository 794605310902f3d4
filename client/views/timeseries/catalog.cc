#include "client/views/timeseries/catalog.h"

#include <numeric>

namespace cairn::client::views::timeseries {

using storage::putVarint;

namespace {

// The body names no tables: it mentions them in the order of the manifest's list.
void putRun(storage::Manifest& to, const Run& run) {
  for (const uint64_t number : {run.level, run.lastLog, run.columns}) putVarint(to.body, number);
  putSet(to.body, run.deleted);
  putVarint(to.body, run.blocks.size());
  for (const Block& block : run.blocks) {
    to.tables.push_back(block.table);
    putVarint(to.body, block.sizeBytes);
    putVarint(to.body, block.lastColumn);
  }
}

struct CatalogReader {
  Decoder in;
  std::span<const TableId> tables;

  TableId table() {
    if (!tables.empty()) return std::exchange(tables, tables.subspan(1)).front();
    in.reject();
    return 0;
  }

  Run run() {
    Run run{{}, in.varint(), in.varint(), in.varint(), readSet(in)};
    for (size_t n = in.count(); n > 0; --n)
      run.blocks.push_back({table(), in.varint(), in.varint()});
    return run;
  }

  StoredDay day(Day number) {
    StoredDay day{{}, run(), in.upTo(1) != 0};
    for (size_t windows = in.count(); windows > 0; --windows) {
      const Window window =
          number * kWindowsPerDay + static_cast<Window>(in.upTo(kWindowsPerDay - 1));
      for (size_t runs = in.count(); runs > 0; --runs) day.windows[window].push_back(run());
    }
    return day;
  }
};

}  // namespace

uint64_t Run::sizeBytes() const {
  uint64_t sum = 0;
  for (const Block& block : blocks) sum += block.sizeBytes;
  return sum;
}

std::vector<TableId> StoredDay::blocksOf(SeriesId series, TimeRange range) const {
  std::vector<TableId> tables;
  for (const auto& [window, runs] : windows) {
    if (!range.overlaps(TimeRange::ofWindow(window))) continue;
    for (const Run& run : runs)
      if (auto block = std::ranges::lower_bound(run.blocks, series, {}, &Block::lastColumn);
          block != run.blocks.end())
        tables.push_back(block->table);
  }
  return tables;
}

uint64_t Catalog::sizeBytes() const {
  uint64_t sum = std::reduce(indexBytes.begin(), indexBytes.end());
  for (const auto& [number, day] : days) {
    sum += day.rollups.sizeBytes();
    for (const auto& [window, runs] : day.windows)
      for (const Run& run : runs) sum += run.sizeBytes();
  }
  return sum;
}

storage::Manifest Catalog::toManifest() const {
  storage::Manifest to{.firstLog = firstLog, .tables = index, .body = {}};
  putVarint(to.body, firstRawDay);
  putVarint(to.body, nextSeries);
  putVarint(to.body, retirements);
  putSet(to.body, live);
  putVarint(to.body, retired.size());
  for (const auto& [log, series] : retired) {
    putVarint(to.body, log);
    putSet(to.body, series);
  }
  putVarint(to.body, indexBytes.size());
  for (const uint64_t bytes : indexBytes) putVarint(to.body, bytes);
  putVarint(to.body, days.size());
  for (const auto& [number, day] : days) {
    putVarint(to.body, number);
    putRun(to, day.rollups);
    putVarint(to.body, day.rolledUp);
    putVarint(to.body, day.windows.size());
    for (const auto& [window, runs] : day.windows) {
      putVarint(to.body, window % kWindowsPerDay);
      putVarint(to.body, runs.size());
      for (const Run& run : runs) putRun(to, run);
    }
  }
  putVarint(to.body, firstOpenDay);
  return to;
}

Result<Catalog> Catalog::fromManifest(const storage::Manifest& manifest) {
  Catalog catalog;
  if (manifest.generation == 0) return catalog;
  CatalogReader reader{Decoder(manifest.body), manifest.tables};
  Decoder& in = reader.in;
  catalog.firstLog = manifest.firstLog;
  catalog.firstRawDay = static_cast<Day>(in.upTo(kLastDay));
  catalog.nextSeries = static_cast<SeriesId>(in.upTo(UINT32_MAX));
  catalog.retirements = in.varint();
  catalog.live = readSet(in);
  for (size_t n = in.count(); n > 0; --n) {
    const uint64_t log = in.varint();
    catalog.retired[log] = readSet(in);
  }
  for (size_t n = in.count(); n > 0; --n) {
    catalog.index.push_back(reader.table());
    catalog.indexBytes.push_back(in.varint());
  }
  for (size_t n = in.count(); n > 0; --n) {
    const auto number = static_cast<Day>(in.upTo(kLastDay));
    catalog.days[number] = reader.day(number);
  }
  catalog.firstOpenDay = in.atEnd() ? catalog.firstRawDay : static_cast<Day>(in.upTo(kLastDay));
  if (!in.good() || !in.atEnd() || !reader.tables.empty())
    return fail(Errc::kCorrupt, ".cairn/manifest is not the manifest of a time series view");
  return catalog;
}

}  // namespace cairn::client::views::timeseries
