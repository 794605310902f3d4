#include "tools/gateway/redis_views.h"

#include "client/views/state_directory.h"
#include "client/views/views.h"

namespace cairn::gateway {

using client::views::kv::Database;

namespace {

Task<Result<std::unique_ptr<Database>>> openKeys(Env& env, client::Filesystem& fs,
                                                 client::Attr directory, std::string path) {
  Result<std::string> mark;
  if (directory.view) mark = co_await fs.getxattr(directory.ino, std::string(client::kViewMark));
  CO_TRY(mark);
  if (*mark != client::views::kKeyValueKind)
    co_return fail(Errc::kInvalid,
                   path + ": not a key-value view; make one with: cairn view create kv DIR");
  auto state = co_await client::views::stateDirectory(fs, directory);
  CO_TRY(state);
  co_return std::make_unique<Database>(env, fs, *state, client::views::ownerOf(directory));
}

}  // namespace

Task<Result<void>> RedisViews::open(std::string paths) {
  for (const std::string& path : split(paths, ',')) {
    if (!path.starts_with('/'))
      co_return fail(Errc::kInvalid, "gateway.redis_views: '" + path +
                                         "' is not a path from the root of the filesystem");
    CO_TRY(co_await views_.emplace_back(env_, fs_, path, openKeys).use());
  }
  co_return {};
}

Task<Result<void>> RedisViews::run(size_t number, bool writes, Step step) {
  const auto use = co_await views_[number].use();
  CO_TRY(use);
  Database& database = *(*use)->database;
  const auto onKeys = [&](client::views::kv::Keys& keys) { return step(keys, (*use)->generation); };
  auto done = writes ? co_await database.write(onKeys) : co_await database.read(onKeys);
  if (!done && done.error().code == Errc::kStale) views_[number].forget(*use);
  co_return done;
}

Task<void> RedisViews::close() {
  for (auto& view : views_) co_await view.close();
}

}  // namespace cairn::gateway
