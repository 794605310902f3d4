#include "client/views/timeseries/numbering.h"

#include "client/views/timeseries/names.h"

namespace cairn::client::views::timeseries {

Numbering::Numbering(Reader& reader, Settings settings)
    : reader_(reader),
      settings_(settings),
      existing_(reader.catalog().live.cardinality()),
      next_(reader.catalog().nextSeries) {
  for (const auto& [log, segment] : reader.segments()) {
    existing_ += segment->names().size();
    next_ = std::max(next_, segment->nextSeries());
  }
}

bool Numbering::isDefined(SeriesId series) const {
  return reader_.catalog().live.contains(series) ||
         std::ranges::any_of(reader_.segments(), [series](const auto& log) {
           return log.second->names().contains(series);
         });
}

Result<void> Numbering::checkLimits(const SeriesName& name) const {
  const auto above = [](const std::string& subject, uint64_t limit, const char* unit,
                        const char* key) {
    return fail(Errc::kInvalid, subject + " more than " + std::to_string(limit) + " " + unit +
                                    ": raise " + key + " in settings.json");
  };
  if (labelsOf(name).size() > settings_.maxLabels)
    return above("the series has", settings_.maxLabels, "labels", "max_labels");
  if (name.size() > settings_.maxNameBytes)
    return above("metric and labels have", settings_.maxNameBytes, "bytes", "max_name_bytes");
  if (existing_ + definitions_.size() >= settings_.maxSeries)
    return above("the view would have", settings_.maxSeries, "series", "max_series");
  if (next_ == UINT32_MAX)
    return fail(Errc::kInvalid, "the view has used all its numbers for series: create a new view");
  return {};
}

Task<Result<SeriesId>> Numbering::numberOf(SeriesName name) {
  if (const auto known = definitions_.find(name); known != definitions_.end())
    co_return known->second;
  auto found = co_await reader_.find(seriesPath(name));
  CO_TRY(found);
  if (*found && isDefined(**found)) co_return **found;
  CO_TRY(checkLimits(name));
  // A retired series keeps its number, but is defined again: the index may drop its name any time.
  co_return definitions_[std::move(name)] = *found ? **found : next_++;
}

}  // namespace cairn::client::views::timeseries
