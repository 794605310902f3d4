// The key-value views that the gateway serves. Each view appears as one Redis database. One reactor
// thread. Call close() before the object is destroyed.
#pragma once

#include "client/views/kv/database.h"

namespace cairn::gateway {

class RedisViews {
 public:
  // `env` and `fs` must outlive this object.
  RedisViews(Env& env, client::Filesystem& fs) : env_(env), fs_(fs) {}

  // `paths`: "PATH[,PATH...]". The first view becomes database 0, the second database 1, and so on.
  // Each path starts at the root of the Cairn filesystem.
  Task<Result<void>> open(std::string paths);
  [[nodiscard]] size_t size() const { return views_.size(); }
  // Runs `step` on the view of database `number`. Set `writes` if `step` may change keys. After a
  // failure with kStale, the next call opens the view's path again. So a view that was removed and
  // recreated becomes usable again.
  Task<Result<void>> run(size_t number, bool writes, client::views::kv::Database::Step step);
  Task<void> close();

 private:
  struct View {
    std::string path;
    std::shared_ptr<client::views::kv::Database> database;  // null: run() must open it again
  };
  Env& env_;
  client::Filesystem& fs_;
  std::vector<View> views_;
};

}  // namespace cairn::gateway
