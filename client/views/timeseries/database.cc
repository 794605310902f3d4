#include "client/views/timeseries/database.h"

#include "client/views/state_directory.h"
#include "client/views/timeseries/evaluate.h"
#include "client/views/views.h"

namespace cairn::client::views::timeseries {

namespace {

Task<Result<std::vector<Selected>>> selectWith(Reader& reader, const Selector& selector,
                                               TimeRange range, size_t mostBytes) {
  auto series = co_await reader.select(selector);
  CO_TRY(series);
  auto samples = co_await reader.samples(std::move(*series), range, mostBytes);
  CO_TRY(samples);
  std::vector<Selected> found;
  for (auto& [one, points] : *samples) {
    auto name = co_await reader.nameOf(one);
    CO_TRY(name);
    if (!name->empty()) found.push_back({std::move(*name), std::move(points)});
  }
  co_return found;
}

}  // namespace

Database::Database(Env& env, Filesystem& fs, InodeId directory, InodeId state, Maker owner,
                   Geometry geometry)
    : directory_(directory),
      store_(env, fs, state, owner, geometry),
      own_(store_, directory),
      maintenance_(store_, own_),
      appender_(store_, own_, maintenance_) {}

// A release that knows only version 1 must refuse the view before it has records of version 2.
Task<Result<void>> Database::prepareChange() {
  if (store_.closing.isSet()) co_return fail(Errc::kStale, "the view was removed");
  if (markChecked_) co_return Result<void>{};
  Filesystem& fs = store_.files.fs;
  auto mark = co_await fs.getxattr(directory_, std::string(kViewMark));
  if (!mark && mark.error().code == Errc::kNoAttribute)
    co_return fail(Errc::kStale, "the view was removed");
  CO_TRY(mark);
  if (*mark != kTimeSeriesKind && isTimeSeriesKind(*mark)) {
    CO_TRY(co_await own_.create());
    CO_TRY(co_await fs.setxattr(directory_, std::string(kViewMark), std::string(kTimeSeriesKind), 0,
                                false));
  }
  markChecked_ = true;
  co_return Result<void>{};
}

Task<Result<Refusals>> Database::append(Batch batch) {
  CO_TRY(co_await prepareChange());
  co_return co_await appender_.append(std::move(batch));
}

Task<Result<void>> Database::remove(SeriesId series, std::vector<Day> days) {
  CO_TRY(co_await prepareChange());
  co_return co_await appender_.remove(series, std::move(days));
}

Task<Result<void>> Database::compact() {
  CO_TRY(co_await prepareChange());
  co_return co_await maintenance_.compact();
}

Task<Result<void>> Database::startMaintenance() {
  CO_TRY(co_await prepareChange());
  maintenance_.schedule();
  co_return Result<void>{};
}

Task<Result<std::vector<Selected>>> Database::select(Selector selector, TimeRange range,
                                                     size_t mostBytes) {
  co_return co_await store_.read(
      [&](Reader& reader) { return selectWith(reader, selector, range, mostBytes); });
}

Task<Result<std::string>> Database::query(std::string name) {
  auto parsed = parseQuery(name);
  CO_TRY(parsed);
  CO_TRY(co_await own_.reloadSettings());
  CO_TRY(co_await store_.refresh());  // the replay does not count against the timeout
  const Settings settings = own_.settings();
  const int64_t nowMs = env().reactor.wallNow() / 1'000'000;
  co_return co_await store_.read(
      [&](Reader& reader) { return evaluate(reader, *parsed, nowMs, settings.queryBytes); },
      env().reactor.now() + std::chrono::milliseconds(settings.queryTimeoutMs));
}

Task<void> Database::close() {
  store_.closing.set();
  co_await maintenance_.stop();
  co_await own_.close();
  co_await store_.close();
}

}  // namespace cairn::client::views::timeseries
