#include "tools/gateway/redis_views.h"

namespace cairn::gateway {

using client::views::kv::Database;

Task<Result<void>> RedisViews::open(std::string paths) {
  for (size_t at = 0; at <= paths.size(); at += views_.back().path.size() + 1) {
    const std::string path = paths.substr(at, paths.find(',', at) - at);
    if (!path.starts_with('/'))
      co_return fail(Errc::kInvalid, "gateway.redis_views: '" + path +
                                         "' is not a path from the root of the filesystem");
    auto database = co_await Database::open(env_, fs_, path);
    CO_TRY(database);
    views_.push_back({path, std::move(*database)});
  }
  co_return {};
}

Task<Result<void>> RedisViews::run(size_t number, bool writes, Database::Step step) {
  View& view = views_[number];
  if (!view.database) {
    auto opened = co_await Database::open(env_, fs_, view.path);
    CO_TRY(opened);
    if (!view.database) view.database = std::move(*opened);  // an unused one needs no close()
  }
  const auto database = view.database;
  auto done =
      writes ? co_await database->write(std::move(step)) : co_await database->read(std::move(step));
  if (!done && done.error().code == Errc::kStale && view.database == database) {
    view.database.reset();
    co_await database->close();
  }
  co_return done;
}

Task<void> RedisViews::close() {
  for (const View& view : views_)
    if (view.database) co_await view.database->close();
}

}  // namespace cairn::gateway
