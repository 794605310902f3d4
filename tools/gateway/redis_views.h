// The key-value views that the gateway serves, by the number of a Redis database. One reactor
// thread. Call close() before the object is destroyed.
#pragma once

#include "client/views/kv/database.h"

namespace cairn::gateway {

class RedisViews {
 public:
  // `env` and `fs` must outlive this object.
  RedisViews(Env& env, client::Filesystem& fs) : env_(env), fs_(fs) {}

  // `paths`: "PATH[,PATH...]", from the root of the filesystem.
  Task<Result<void>> open(std::string paths);
  [[nodiscard]] size_t size() const { return views_.size(); }
  // Runs `step` on the view of database `number`. After kStale, the next call opens the view again.
  // So if a view was removed and recreated, that call uses the new one.
  Task<Result<void>> run(size_t number, bool writes, client::views::kv::Database::Step step);
  Task<void> close();

 private:
  struct View {
    std::string path;
    std::shared_ptr<client::views::kv::Database> database;  // null: to be opened
  };
  Env& env_;
  client::Filesystem& fs_;
  std::vector<View> views_;
};

}  // namespace cairn::gateway
