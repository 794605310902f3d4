#include "client/views/timeseries/series_index.h"

namespace cairn::client::views::timeseries {

namespace {

// The first byte of a key.
constexpr char kDayKey = 'd', kLabelKey = 'l', kNameKey = 'n', kPathKey = 'p';

std::string numberKey(char kind, uint32_t number) {
  std::string key(1, kind);
  storage::putOrdered(key, number);
  return key;
}

std::string labelKey(std::string_view name, std::string_view value) {
  return std::string(1, kLabelKey).append(name).append(1, '\0').append(value);
}

std::string setValue(SeriesSet set) {
  std::string value;
  putSet(value, std::move(set));
  return value;
}

SeriesId seriesIn(std::string_view value) {
  return static_cast<SeriesId>(Decoder(value).varint());
}

Result<void> addSet(std::string_view value, SeriesSet& to) {
  Decoder in(value);
  to |= readSet(in);
  if (!in.good()) return fail(Errc::kCorrupt, "a set of series in the index is malformed");
  return {};
}

Task<Result<std::optional<std::string>>> newestValue(SeriesIndex index, std::string key) {
  for (size_t i = index.ids.size(); i-- > 0;)
    if (auto value = co_await index.tables.get(index.ids[i], key); !value || *value)
      co_return value;
  co_return std::nullopt;
}

Task<Result<void>> addEntry(storage::TableBuilder& table, std::string_view key,
                            std::string_view value, Pacer& pacer) {
  table.add(key, value, key.front() != kLabelKey);
  if (table.full()) CO_TRY(co_await table.drain());
  if (pacer.spent()) CO_TRY(co_await pacer.pause());
  co_return Result<void>{};
}

}  // namespace

Task<Result<std::optional<SeriesId>>> SeriesIndex::find(std::string path) const {
  auto value = co_await newestValue(*this, kPathKey + path);
  CO_TRY(value);
  co_return value->transform(seriesIn);
}

Task<Result<SeriesName>> SeriesIndex::nameOf(SeriesId series) const {
  auto value = co_await newestValue(*this, numberKey(kNameKey, series));
  CO_TRY(value);
  co_return std::move(*value).value_or("");
}

Task<Result<SeriesSet>> SeriesIndex::seriesOfDay(Day day) const {
  auto value = co_await newestValue(*this, numberKey(kDayKey, day));
  CO_TRY(value);
  SeriesSet series;
  if (*value) CO_TRY(addSet(**value, series));
  co_return series;
}

Task<Result<void>> SeriesIndex::filter(const Selector& selector, SeriesSet& series,
                                       Pacer& pacer) const {
  for (const Matcher& matcher : selector) {
    // Collect the series for which the matcher decides otherwise than for a missing label.
    const bool acceptsMissing = matcher.accepts("");
    const bool oneValue = !matcher.pattern && !matcher.value.empty();
    const std::string prefix = labelKey(matcher.label, "");
    SeriesSet exceptions;
    storage::MergedCursor cursor(tables, ids);
    CO_TRY(co_await cursor.seek(oneValue ? prefix + matcher.value : prefix));
    while (cursor.valid() && cursor.key().starts_with(prefix)) {
      if (matcher.accepts(cursor.key().substr(prefix.size())) != acceptsMissing)
        for (const auto* version : cursor.versions()) CO_TRY(addSet(version->value(), exceptions));
      if (oneValue) break;
      if (pacer.spent()) CO_TRY(co_await pacer.pause());
      CO_TRY(co_await cursor.next());
    }
    series = acceptsMissing ? series - exceptions : series & exceptions;
  }
  co_return Result<void>{};
}

Task<Result<SeriesIndex::Paths>> SeriesIndex::paths(std::string prefix, std::string from,
                                                    size_t most) const {
  Paths found;
  prefix.insert(0, 1, kPathKey);
  storage::MergedCursor cursor(tables, ids);
  CO_TRY(co_await cursor.seek(kPathKey + from));
  while (found.size() < most && cursor.valid() && cursor.key().starts_with(prefix)) {
    found.emplace_back(cursor.key().substr(1), seriesIn(cursor.value()));
    CO_TRY(co_await cursor.next());
  }
  co_return found;
}

Task<Result<void>> SeriesIndex::mergeInto(storage::TableBuilder& table, const SeriesSet& keep,
                                          Day firstDay, Pacer& pacer) const {
  storage::MergedCursor cursor(tables, ids);
  CO_TRY(co_await cursor.seek(""));
  while (cursor.valid()) {
    Decoder key(cursor.key());
    const char kind = key.fixed<char>();
    if (kind == kLabelKey) {
      SeriesSet series;
      for (const auto* version : cursor.versions()) CO_TRY(addSet(version->value(), series));
      series &= keep;
      if (!series.isEmpty())
        CO_TRY(co_await addEntry(table, cursor.key(), setValue(std::move(series)), pacer));
    } else if ((kind == kDayKey && key.ordered<Day>() >= firstDay) ||
               (kind == kNameKey && keep.contains(key.ordered<SeriesId>())) ||
               (kind == kPathKey && keep.contains(seriesIn(cursor.value())))) {
      CO_TRY(co_await addEntry(table, cursor.key(), cursor.value(), pacer));
    }
    CO_TRY(co_await cursor.next());
  }
  co_return co_await table.finish();
}

Task<Result<void>> writeIndex(storage::TableBuilder& table, const Segment& segment,
                              const std::map<Day, SeriesSet>& days, Pacer& pacer) {
  for (const auto& [day, series] : days)
    CO_TRY(co_await addEntry(table, numberKey(kDayKey, day), setValue(series), pacer));
  std::map<std::string, std::vector<SeriesId>> byLabel;
  for (const auto& [series, name] : segment.names()) {
    byLabel[labelKey(kMetricLabel, metricOf(name))].push_back(series);
    for (const Label& label : labelsOf(name))
      byLabel[labelKey(label.name, label.value)].push_back(series);
    if (pacer.spent()) CO_TRY(co_await pacer.pause());
  }
  for (const auto& [key, series] : byLabel)
    CO_TRY(co_await addEntry(table, key, setValue({series.size(), series.data()}), pacer));
  for (const auto& [series, name] : segment.names())
    CO_TRY(co_await addEntry(table, numberKey(kNameKey, series), name, pacer));
  for (const auto& [path, series] : segment.paths()) {
    std::string value;
    storage::putVarint(value, series);
    CO_TRY(co_await addEntry(table, kPathKey + path, value, pacer));
  }
  co_return co_await table.finish();
}

}  // namespace cairn::client::views::timeseries
