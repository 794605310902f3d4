// One change of a view's *catalog*, which lists the table files that hold the view's compacted
// data. flushLog() and run() write new tables; publish() then makes them visible in one step. If
// run() fails, it has changed nothing. If flushLog() fails, discard this object. One reactor
// thread.
// Requires: the compaction lock is held, and Store::refresh() was called after taking it.
#pragma once

#include "client/views/timeseries/compaction_plan.h"
#include "client/views/timeseries/store.h"

namespace cairn::client::views::timeseries {

class Compaction {
 public:
  Compaction(Store& store, std::shared_ptr<Handle> lock);

  // The catalog with all changes so far, published or not.
  [[nodiscard]] const Catalog& catalog() const { return catalog_; }
  // Turns the oldest uncompacted log (Catalog::firstLog) into tables of samples (Block in
  // catalog.h). If the log changes the index of series, also writes one table for that index.
  // Requires: that log is sealed, that is, closed to further writes.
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
