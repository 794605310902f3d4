// The state of one Redis connection: authentication, database, MULTI and WATCH. One reactor thread.
#pragma once

#include "common/metrics/metrics.h"
#include "tools/gateway/redis_commands.h"
#include "tools/gateway/redis_views.h"

namespace cairn::gateway {

class RedisSession {
 public:
  // `env`, `views` and `token` must outlive the session.
  RedisSession(Env& env, RedisViews& views, std::string_view token)
      : clock_(env.reactor.clock()),
        commands_(env.metrics.op("redis")),
        views_(views),
        token_(token) {}

  // Removes complete requests from the front of `in`, executes them, and returns their replies. One
  // call takes a limited number of requests, so some may remain in `in`. The requests' changes are
  // durable when the call completes. Within one call, consecutive commands that read or change keys
  // (such as GET and SET) share one transaction.
  Task<std::string> answer(std::string_view& in);

  [[nodiscard]] bool authenticated() const { return authenticated_; }
  // True after QUIT or a protocol error.
  [[nodiscard]] bool ended() const { return ended_; }

 private:
  using Keys = client::views::kv::Keys;
  struct Call {
    const RedisCommand* command;
    RedisWords words;
  };
  struct Multi {
    std::vector<Call> calls;
    size_t bytes;
    bool refused;
  };
  // A version counts only within one view, so a watch also notes the view's generation.
  struct Watch {
    uint64_t generation;
    client::views::kv::KeyInfo info;
  };

  Task<void> runPending();
  Task<Result<void>> runCalls(std::span<const Call> calls, bool exec);
  Task<Result<void>> step(Keys& keys, uint64_t generation, std::span<const Call> calls, bool exec,
                          RedisReplies& out);
  // On failure, the next five functions return an error text, which the caller must send. On
  // success they return "", and all except authenticate() add their reply to `out_`.
  Task<std::string> control(RedisWords words);
  Task<std::string> inMulti(RedisWords words);
  std::string authenticate(std::string_view user, const std::string& password);
  std::string hello(const RedisWords& words);
  std::string describeServer(const RedisWords& words);
  Task<Result<void>> watch(Keys& keys, uint64_t generation, const RedisWords& words);

  Clock& clock_;
  OpMetrics& commands_;
  RedisViews& views_;
  const std::string_view token_;
  bool authenticated_ = false, ended_ = false;
  size_t database_ = 0;
  RedisReplies out_;
  std::vector<Call> pending_;
  std::optional<Multi> multi_;
  std::map<std::string, Watch> watched_;
};

}  // namespace cairn::gateway
