// A time series view as a database. This interface has two users: cairn-gateway, and the code that
// shows the view as files in a mount. README.md explains the parts. One reactor thread. Call
// close() after all other calls have completed.
#pragma once

#include "client/views/timeseries/appender.h"

namespace cairn::client::views::timeseries {

struct Selected {
  SeriesName series;
  Points points;
};

class Database {
 public:
  // `directory` is the view's directory, and `state` is its hidden subdirectory `.cairn`. New files
  // belong to `owner`.
  Database(Env& env, Filesystem& fs, InodeId directory, InodeId state, Maker owner,
           Geometry geometry = {});

  // append() and remove() are described in Appender, compact() in Maintenance. All three fail with
  // kStale if the view was removed.
  Task<Result<Refusals>> append(Batch batch);
  Task<Result<void>> remove(SeriesId series, std::vector<Day> days);
  Task<Result<void>> compact();
  // Makes this process take part in compaction and retention, even if it has written no samples.
  Task<Result<void>> startMaintenance();

  // Returns the series that match `selector` and have samples in `range`. Errors: kTooBig if the
  // call needs more than `mostBytes` of memory.
  Task<Result<std::vector<Selected>>> select(Selector selector, TimeRange range, size_t mostBytes);
  // Runs a query and returns the result as text. `name` is the text of the query, in the form of a
  // file name: a mount shows the same result in the view's file `.query/NAME`.
  // Errors: kInvalid; kTooBig if the query exceeds the limits in the view's settings.
  Task<Result<std::string>> query(std::string name);

  [[nodiscard]] Env& env() { return store_.files.env; }
  [[nodiscard]] Store& store() { return store_; }
  [[nodiscard]] OwnFiles& ownFiles() { return own_; }
  // May be called more than once.
  Task<void> close();

 private:
  Task<Result<void>> prepareChange();

  const InodeId directory_;
  Store store_;
  OwnFiles own_;
  Maintenance maintenance_;
  Appender appender_;
  bool markChecked_ = false;
};

}  // namespace cairn::client::views::timeseries
