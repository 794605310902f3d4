// One change of a view's *catalog*, which lists the table files that hold the view's compacted
// data. flushLog() and run() write new tables; publish() then makes all these tables visible in one
// step. A failed run() leaves catalog() unchanged. After a failed flushLog(), discard this object.
// One reactor thread.
// Requires: the caller has taken the compaction lock (`.cairn/lock`), has then called
// Store::refresh(), and still holds the lock.
#pragma once

#include "client/views/timeseries/compaction_plan.h"
#include "client/views/timeseries/store.h"

namespace cairn::client::views::timeseries {

class Compaction {
 public:
  Compaction(Store& store, std::shared_ptr<Handle> lock);

  // The catalog with all changes so far, published or not.
  [[nodiscard]] const Catalog& catalog() const { return catalog_; }
  // Writers append samples to numbered log files. This call turns the oldest uncompacted log
  // (Catalog::firstLog) into tables of samples (Block in catalog.h). If the log changes the index
  // of series, the call also writes one table for that index.
  // Requires: the log is sealed, that is, closed to further writes.
  Task<Result<void>> flushLog();
  Task<Result<void>> run(Job job);
  // The changes are durable when the call completes.
  Task<Result<void>> publish();

 private:
  using DaySets = std::map<Day, SeriesSet>;
  [[nodiscard]] SeriesIndex index() const { return {store_.tables, catalog_.index}; }

  // compaction_flush.cc
  DaySets hideDeleted(const Segment& segment);
  Task<Result<DaySets>> writeRuns(Segment& segment);
  Task<Result<void>> extendIndex(const Segment& segment, DaySets added, DaySets deleted);

  Task<Result<void>> mergeWindow(Job job);
  Task<Result<void>> rollUpDay(Day day);
  Task<Result<void>> mergeIndex(size_t first);
  void drop(Day day, bool withRollups);
  Task<Result<void>> retireSeries();

  Store& store_;
  const std::shared_ptr<Handle> lock_;
  Pacer pacer_;
  Catalog catalog_;
  bool mayHaveEmptySeries_ = false;  // true if `catalog_.live` may list series that have no data
};

}  // namespace cairn::client::views::timeseries
