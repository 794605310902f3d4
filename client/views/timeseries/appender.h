// Writes samples and deletions to the log. Batches that arrive during an append are written
// together in the next append. One reactor thread.
#pragma once

#include <deque>

#include "client/views/timeseries/maintenance.h"
#include "client/views/timeseries/number_cache.h"

namespace cairn::client::views::timeseries {

class Appender {
 public:
  Appender(Store& store, OwnFiles& own, Maintenance& maintenance);

  // When append() completes, all samples that were not refused are durable. After an error, some
  // samples may be stored; repeating the batch is harmless.
  Task<Result<Refusals>> append(Batch batch);
  // Durable when it completes.
  Task<Result<void>> remove(SeriesId series, std::vector<Day> days);

 private:
  // A stretch of a batch that fits into one append.
  struct Part {
    const Batch& batch;
    std::span<const Batch::Sample> samples;
    size_t mostBytes = 0;  // an upper bound on the part's size in the log
    std::vector<NumberCache::Hash> hashes = {};
    Refusals refusals = {};
    std::optional<Result<void>> outcome = {};
  };
  using Turn = std::vector<Part*>;
  struct Encoded {
    std::string records;
    // New entries for `numbers_`. They are valid only once `records` is durable.
    std::vector<std::pair<NumberCache::Hash, SeriesId>> learned;
  };

  [[nodiscard]] size_t turnBytes() const { return store_.geometry.logs.logBytes / 8; }
  [[nodiscard]] Part firstPart(const Batch& batch, std::span<const Batch::Sample> samples) const;
  Turn takeTurn();
  Task<Result<void>> write(const Turn& turn);
  Task<Result<void>> enterLog(uint64_t log);
  [[nodiscard]] TimeRange acceptedTimes() const;
  // Returns an empty string if a series is not cached or a sample is refused.
  [[nodiscard]] std::string encodeFromCache(const Turn& turn);
  Task<Result<bool>> writeWithLookups(uint64_t log, const Turn& turn);
  Task<Result<Encoded>> encodeWithLookups(Reader& reader, const Turn& turn);

  Store& store_;
  OwnFiles& own_;
  Maintenance& maintenance_;
  std::deque<Part*> waiting_;

  AsyncMutex writing_;
  NumberCache numbers_;
  // The log number and the value of Catalog::retirements at the last call to enterLog(). That
  // function removes retired series from `numbers_`.
  uint64_t log_ = 0, retirements_ = 0;
  std::vector<Sample> samples_;
};

}  // namespace cairn::client::views::timeseries
