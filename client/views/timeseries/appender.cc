#include "client/views/timeseries/appender.h"

#include "client/views/timeseries/names.h"
#include "client/views/timeseries/numbering.h"

namespace cairn::client::views::timeseries {

namespace {

constexpr const char* kSeriesLock = "series-lock";
// A definition takes about 400 bytes in the memory of each reader until its log is compacted.
constexpr size_t kMostDefinitionsInLog = 65'536;

void refuseSample(const Batch& batch, const Batch::Sample& sample, const std::string& reason,
                  Refusals& to) {
  const auto name = batch.name(sample);
  to.add(name ? formatSample(*name, {sample.timeMs, sample.value}) : "", reason);
}

}  // namespace

Appender::Appender(Store& store, OwnFiles& own, Maintenance& maintenance)
    : store_(store),
      own_(own),
      maintenance_(maintenance),
      writing_(store.files.env.reactor),
      numbers_(store.files.env.random.next()) {}

Appender::Part Appender::firstPart(const Batch& batch,
                                   std::span<const Batch::Sample> samples) const {
  Part part{batch, samples};
  const size_t limit = turnBytes();
  part.hashes.reserve(std::min(samples.size(), limit / kMaxLoggedSampleBytes));
  for (size_t i = 0; i < samples.size() && part.mostBytes < limit; ++i) {
    const bool same = i != 0 && samples[i].keyAt == samples[i - 1].keyAt;
    part.hashes.push_back(same ? part.hashes.back()
                               : numbers_.hash(batch.key(samples[i]), batch.encoded()));
    part.mostBytes += kMaxLoggedSampleBytes + (same ? 0 : samples[i].keySize);
  }
  part.samples = samples.first(part.hashes.size());
  return part;
}

Appender::Turn Appender::takeTurn() {
  Turn turn;
  for (size_t bytes = 0; !waiting_.empty() && bytes < turnBytes(); waiting_.pop_front()) {
    turn.push_back(waiting_.front());
    bytes += turn.back()->mostBytes;
  }
  return turn;
}

Task<Result<Refusals>> Appender::append(Batch batch) {
  Refusals refusals;
  for (std::span rest(batch.samples()); !rest.empty();) {
    Part part = firstPart(batch, rest);
    waiting_.push_back(&part);
    auto guard = co_await writing_.lock();
    while (!part.outcome) {
      const Turn turn = takeTurn();
      const auto outcome = co_await write(turn);
      for (Part* written : turn) written->outcome = outcome;
    }
    CO_TRY(*part.outcome);
    refusals.add(part.refusals);
    rest = rest.subspan(part.samples.size());
  }
  co_return refusals;
}

// A cached number is valid in a log if a catalog that was read after the log was opened has not
// retired it. See Catalog::retired.
Task<Result<void>> Appender::enterLog(uint64_t log) {
  CO_TRY(co_await store_.refresh());
  const Catalog& catalog = store_.catalog();
  if (std::exchange(retirements_, catalog.retirements) != catalog.retirements)
    numbers_.keepOnly(catalog.live);
  log_ = log;
  if (catalog.firstLog < log) maintenance_.wake();
  co_return Result<void>{};
}

Task<Result<void>> Appender::write(const Turn& turn) {
  maintenance_.schedule();
  while (true) {
    auto log = co_await maintenance_.openLog();
    CO_TRY(log);
    if (*log != log_) CO_TRY(co_await enterLog(*log));
    for (Part* part : turn) part->refusals = {};
    const std::string records = encodeFromCache(turn);
    auto attempt =
        records.empty() ? writeWithLookups(*log, turn) : store_.log.appendTo(*log, records);
    auto written = co_await std::move(attempt);
    CO_TRY(written);
    if (*written) co_return Result<void>{};
  }
}

TimeRange Appender::acceptedTimes() const {
  const int64_t nowMs = store_.files.env.reactor.wallNow() / 1'000'000;
  return {store_.catalog().firstOpenDay * kDayMs,
          nowMs + static_cast<int64_t>(own_.settings().maxFutureMs)};
}

std::string Appender::encodeFromCache(const Turn& turn) {
  const TimeRange accepted = acceptedTimes();
  samples_.clear();
  for (const Part* part : turn)
    for (size_t i = 0; i < part->samples.size(); ++i) {
      const SeriesId series = numbers_.find(part->hashes[i]);
      if (series == NumberCache::kUnknown || !accepted.contains(part->samples[i].timeMs)) return {};
      samples_.push_back({series, {part->samples[i].timeMs, part->samples[i].value}});
    }
  std::string records;
  putSamples(records, samples_);
  return records;
}

Task<Result<bool>> Appender::writeWithLookups(uint64_t log, const Turn& turn) {
  CO_TRY(co_await own_.reloadSettings());
  auto lock =
      co_await store_.files.lock(kSeriesLock, std::make_shared<LockWait>(store_.files.env.reactor));
  CO_TRY(lock);
  auto encoded =
      co_await store_.read([&](Reader& reader) { return encodeWithLookups(reader, turn); });
  CO_TRY(encoded);
  if (encoded->records.empty()) co_return true;
  if (const auto open = store_.segments().find(log);
      open != store_.segments().end() && open->second->names().size() >= kMostDefinitionsInLog)
    CO_TRY(co_await store_.log.seal(log));
  auto written = co_await store_.log.appendTo(log, encoded->records, (*lock)->handle);
  if (!written || !*written) co_return written;
  // A sender can encode one series in many ways.
  if (numbers_.size() >
      2 * std::max(own_.settings().maxSeries, store_.catalog().live.cardinality()))
    numbers_.keepOnly({});
  for (const auto& [hash, series] : encoded->learned) numbers_.insert(hash, series);
  co_return true;
}

Task<Result<Appender::Encoded>> Appender::encodeWithLookups(Reader& reader, const Turn& turn) {
  const TimeRange accepted = acceptedTimes();
  const std::string tooOld =
      "retention has closed the days before " + dayName(dayOf(accepted.fromMs));
  Numbering numbering(reader, own_.settings());
  Encoded encoded;
  samples_.clear();
  for (Part* part : turn) {
    part->refusals = {};
    for (size_t i = 0; i < part->samples.size(); ++i) {
      const Batch::Sample& sample = part->samples[i];
      const NumberCache::Hash hash = part->hashes[i];
      const bool justLearned = !encoded.learned.empty() && encoded.learned.back().first == hash;
      Result<SeriesId> series = justLearned ? encoded.learned.back().second : numbers_.find(hash);
      if (sample.timeMs > accepted.toMs) {
        series = fail(Errc::kInvalid, "the time is further ahead than max_future in settings.json");
      } else if (sample.timeMs < accepted.fromMs) {
        series = fail(Errc::kInvalid, tooOld);
      } else if (*series == NumberCache::kUnknown) {
        if (auto name = part->batch.name(sample))
          series = co_await numbering.numberOf(std::move(*name));
        else
          series = fail(name.error());
        if (series) encoded.learned.emplace_back(hash, *series);
      }
      if (series)
        samples_.push_back({*series, {sample.timeMs, sample.value}});
      else if (series.error().code == Errc::kInvalid)
        refuseSample(part->batch, sample, series.error().message, part->refusals);
      else
        co_return fail(series.error());
    }
  }
  if (!numbering.definitions().empty()) putDefinitions(encoded.records, numbering.definitions());
  if (!samples_.empty()) putSamples(encoded.records, samples_);
  co_return encoded;
}

Task<Result<void>> Appender::remove(SeriesId series, std::vector<Day> days) {
  maintenance_.schedule();
  std::string record;
  putDeletion(record, series, days);
  while (true) {
    CO_TRY(co_await maintenance_.openLog());
    auto done = co_await store_.log.append(record);
    if (done || done.error().code != Errc::kBusyTryLater) co_return done;
  }
}

}  // namespace cairn::client::views::timeseries
