// Writes samples and deletions to the log of a time series view. While a write to the log is in
// progress, further batches may arrive. The next write then stores these batches together. The
// samples of one write are called a *turn*. One reactor thread.
#pragma once

#include <deque>

#include "client/views/timeseries/maintenance.h"
#include "client/views/timeseries/number_cache.h"

namespace cairn::client::views::timeseries {

class Appender {
 public:
  Appender(Store& store, OwnFiles& own, Maintenance& maintenance);

  // Returns the refused samples. All other samples of the batch are then durable. After an error,
  // some samples may already be stored; repeating the batch is harmless.
  Task<Result<Refusals>> append(Batch batch);
  // Durable when it completes.
  Task<Result<void>> remove(SeriesId series, std::vector<Day> days);

 private:
  // Consecutive samples of a batch that fit into one write to the log.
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
    // New entries for `numbers_`, the cache of SeriesIds. The entries become valid when `records`
    // is durable.
    std::vector<std::pair<NumberCache::Hash, SeriesId>> learned;
  };

  [[nodiscard]] size_t turnBytes() const { return store_.geometry.logs.logBytes / 8; }
  [[nodiscard]] Part firstPart(const Batch& batch, std::span<const Batch::Sample> samples) const;
  Turn takeTurn();
  Task<Result<void>> write(const Turn& turn);
  Task<Result<void>> enterLog(uint64_t log);
  [[nodiscard]] TimeRange acceptedTimes() const;
  // Encodes the turn's samples as log records. Returns an empty string if at least one sample has a
  // series that is not in `numbers_`, or a time outside acceptedTimes().
  [[nodiscard]] std::string encodeFromCache(const Turn& turn);
  Task<Result<bool>> writeWithLookups(uint64_t log, const Turn& turn);
  Task<Result<Encoded>> encodeWithLookups(Reader& reader, const Turn& turn);

  Store& store_;
  OwnFiles& own_;
  Maintenance& maintenance_;
  std::deque<Part*> waiting_;

  AsyncMutex writing_;
  NumberCache numbers_;
  // enterLog() saves the log's number in `log_`, and the counter Catalog::retirements in
  // `retirements_`. A series is *retired* when the last of its samples and roll-ups (aggregates of
  // samples) are deleted from the compacted data; the counter then grows. If enterLog() sees that
  // the counter has grown, it prunes `numbers_`, the cache of SeriesIds. Only the series that have
  // compacted data stay in the cache.
  uint64_t log_ = 0, retirements_ = 0;
  std::vector<Sample> samples_;
};

}  // namespace cairn::client::views::timeseries
