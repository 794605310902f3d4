// The state of a time series view in one process. Writers append to log files, and compaction later
// turns the logs into table files. The state consists of the catalog, which describes the table
// files, and a *segment* for each uncompacted log. A segment is a copy of the log in memory.
// One reactor thread; call close() before the Store is destroyed.
#pragma once

#include "client/views/storage/shared_log.h"
#include "client/views/timeseries/log_format.h"
#include "client/views/timeseries/reader.h"

namespace cairn::client::views::timeseries {

// The size limits of logs and blocks. Here a *block* is one table file of compacted data, not a
// 4 KiB block of a chunk. Only tests change the defaults.
struct Geometry {
  storage::LogLimits logs;
  uint64_t blockBytes = 64 * kMiB;
};

class Store final : storage::LogFollower {
 public:
  // `state` is the inode of the view's directory `.cairn`.
  Store(Env& env, Filesystem& fs, InodeId state, Maker owner, Geometry geometry);

  const Geometry geometry;
  storage::Files files;
  storage::ManifestFile manifest;
  storage::SharedLog log;
  storage::Tables tables;
  Event closing;  // when set, long work ends at its next Pacer::pause()

  // Updates catalog() and segments() with all changes that were durable before the call.
  Task<Result<void>> refresh() { return log.follow(*this); }
  // The catalog as of the last refresh. Do not keep the reference across a co_await.
  [[nodiscard]] const Catalog& catalog() const { return *catalog_; }
  // The segments as of the last refresh. Do not keep the reference across a co_await.
  [[nodiscard]] const Segments& segments() const { return segments_; }

  // Calls refresh(), and then awaits `question(reader)` and returns its result. If compaction
  // removes a table that the reader needs, read() refreshes again and calls `question` with a new
  // Reader.
  template <class Question>
  std::invoke_result_t<Question, Reader&> read(Question question,
                                               TimePoint deadline = TimePoint::max()) {
    CO_TRY(co_await refresh());
    while (true) {
      Reader reader(tables, catalog_, segments_, Pacer(files.env.reactor, closing, deadline));
      auto answer = co_await question(reader);
      if (answer) co_return answer;
      CO_TRY(co_await prepareRetry(reader, answer.error()));
    }
  }

  Task<void> close() { return files.close(); }

 private:
  Result<void> onManifest(const storage::ManifestPtr& next) override;
  bool onRecord(storage::LogPosition at, const storage::Record& record) override;
  Task<Result<void>> prepareRetry(const Reader& failed, Error error);

  std::shared_ptr<const Catalog> catalog_ = std::make_shared<Catalog>();
  Segments segments_;
  RecordReader records_;
};

}  // namespace cairn::client::views::timeseries
