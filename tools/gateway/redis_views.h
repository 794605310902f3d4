// The key-value views that the gateway serves. Each view appears as one Redis database. One reactor
// thread. Call close() before the object is destroyed.
#pragma once

#include <deque>

#include "client/views/kv/database.h"
#include "tools/gateway/served_view.h"

namespace cairn::gateway {

class RedisViews {
 public:
  // If `generation` differs between two steps on one database, they may have seen different views.
  using Step = std::function<Task<Result<void>>(client::views::kv::Keys&, uint64_t generation)>;

  // `env` and `fs` must outlive this object.
  RedisViews(Env& env, client::Filesystem& fs) : env_(env), fs_(fs) {}

  // `paths`: "PATH[,PATH...]". The first view becomes database 0, the second database 1, and so on.
  // Each path starts at the root of the Cairn filesystem.
  Task<Result<void>> open(std::string paths);
  [[nodiscard]] size_t size() const { return views_.size(); }
  // Runs `step` on the view that the path of database `number` names now. Set `writes` if `step`
  // may change keys.
  Task<Result<void>> run(size_t number, bool writes, Step step);
  Task<void> close();

 private:
  Env& env_;
  client::Filesystem& fs_;
  std::deque<ServedView<client::views::kv::Database>> views_;
};

}  // namespace cairn::gateway
