#include "client/views/timeseries/store.h"

#include "client/views/timeseries/settings.h"
#include "common/logging/log.h"

namespace cairn::client::views::timeseries {

Store::Store(Env& env, Filesystem& fs, InodeId state, Maker owner, Geometry geometry)
    : geometry(geometry),
      files(env, fs, state, owner),
      manifest(files),
      log(files, manifest, geometry.logs),
      tables(files, Settings().cacheBytes),
      closing(env.reactor) {}

Result<void> Store::onManifest(const storage::ManifestPtr& next) {
  auto catalog = Catalog::fromManifest(*next);
  TRY(catalog);
  catalog_ = std::make_shared<Catalog>(std::move(*catalog));
  segments_.erase(segments_.begin(), segments_.lower_bound(next->firstLog));
  if (next->firstLog > 1) records_ = {};
  return {};
}

bool Store::onRecord(storage::LogPosition at, const storage::Record& record) {
  auto& segment = segments_[at.log];
  if (!segment) segment = std::make_shared<Segment>();
  return records_.apply(record, *segment);
}

Task<Result<void>> Store::prepareRetry(const Reader& failed, Error error) {
  if (error.code == Errc::kStale) {
    CO_TRY(co_await refresh());
    if (&failed.catalog() != catalog_.get()) co_return Result<void>{};
    error.code = Errc::kCorrupt;  // the manifest still names the table
  }
  if (error.code == Errc::kCorrupt)
    files.env.log.error("a time series view is damaged",
                        {{"inode", files.directory.value}, {"reason", error.message}});
  co_return fail(std::move(error));
}

}  // namespace cairn::client::views::timeseries
