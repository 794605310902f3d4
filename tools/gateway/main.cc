// cairn-gateway: views over HTTP and for Redis clients. See cairn-gateway(8).
#include "common/daemon/daemon.h"
#include "common/logging/log.h"
#include "tools/gateway/last_session.h"
#include "tools/gateway/redis_server.h"
#include "tools/gateway/service.h"
#include "tools/gateway/token.h"

namespace cairn::gateway {
namespace {

// A protocol without views is not served.
struct Plan {
  Endpoint httpAt, redisAt;
  std::map<std::string, std::string> httpViews;
  std::string redisViews, token;
};

Result<Plan> readPlan(const Config& config) {
  TRY(config.require("gateway.mds"));
  Plan plan;
  plan.redisViews = config.text("gateway.redis_views");
  if (plan.redisViews.empty()) {
    if (auto set = config.require("gateway.views"); !set)
      return fail(Errc::kInvalid, set.error().message + "; or set gateway.redis_views");
  } else if (auto at = parseLoopback(config.text("gateway.redis_listen"))) {
    plan.redisAt = *at;
  } else {
    return fail(Errc::kInvalid,
                "gateway.redis_listen: use 127.0.0.1:PORT, and an encrypting proxy in front for "
                "other machines");
  }
  if (config.isSet("gateway.views")) {
    auto at = parseLoopback(config.text("gateway.listen"));
    TRY(at);
    auto views = parseViews(config.text("gateway.views"));
    TRY(views);
    plan.httpAt = *at;
    plan.httpViews = std::move(*views);
  }
  TRY(config.require("gateway.token"));
  auto token = loadToken(config.text("gateway.token"));
  TRY(token);
  plan.token = std::move(*token);
  return plan;
}

// Returns the addresses that are served, the one of HTTP first.
Task<Result<std::string>> start(const Plan& plan, Service& service, HttpServer& http,
                                RedisServer& redis) {
  std::string addresses;
  if (!plan.httpViews.empty()) {
    CO_TRY(co_await service.open());
    CO_TRY(http.start());
    addresses = Endpoint{plan.httpAt.host, http.port()}.text();
  }
  if (!plan.redisViews.empty()) {
    auto at = co_await redis.start(plan.redisAt, plan.redisViews);
    CO_TRY(at);
    addresses += (addresses.empty() ? "" : " ") + at->text();
  }
  co_return addresses;
}

Task<Result<int>> serve(Daemon& daemon, client::Filesystem& fs, Plan plan) {
  Service service(daemon.env(), fs, plan.httpViews, plan.token);
  HttpServer http(daemon.env(), plan.httpAt,
                  {.admit = [&service](const HttpHead& head) { return service.admit(head); },
                   .answer =
                       [&service](HttpHead head, std::string body) {
                         return service.answer(std::move(head), std::move(body));
                       }});
  RedisServer redis(daemon.env(), fs, plan.token);
  auto addresses = co_await start(plan, service, http, redis);
  if (addresses) {
    daemon.setHealth([&fs] { return fs.health(); });
    daemon.ready(*addresses);
    co_await daemon.stopping().wait();
    daemon.setHealth({});
  }
  co_await redis.close();
  co_await http.close();
  co_await service.close();
  CO_TRY(addresses);
  co_return 0;
}

Task<Result<int>> run(Daemon& daemon) {
  auto plan = readPlan(daemon.config());
  CO_TRY(plan);
  auto servers = parseEndpoints(daemon.config().text("gateway.mds"));
  CO_TRY(servers);
  client::Options options;
  // The engines have caches of their own.
  options.cacheBytes = options.writeBufferBytes = 32 * kMiB;
  options.readaheadBytes = 2 * kMiB;
  options.mds = *servers;
  options.access.when = client::AccessPolicy::When::kNever;
  auto last = LastSession::open(daemon.config().text("gateway.token") + ".session");
  if (last) {
    options.replaces = (*last)->predecessor();
    options.onSession = [&last](SessionId id) { (*last)->record(id, Daemon::pid()); };
  } else {
    daemon.env().log.info("a restart after a crash will wait for the old session to expire",
                          {{"reason", last.error().text()}});
  }
  auto fs = co_await client::Filesystem::mount(
      daemon.env(), options,
      {.mountPoint = "cairn-gateway", .host = Daemon::hostName(), .pid = Daemon::pid()});
  CO_TRY(fs);
  auto served = co_await serve(daemon, **fs, std::move(*plan));
  auto flushed = co_await (*fs)->unmount();
  CO_TRY(served);
  CO_TRY(flushed);
  co_return served;
}

}  // namespace
}  // namespace cairn::gateway

int main(int argc, char** argv) {
  using namespace cairn;
  DaemonSpec spec;
  spec.program = "cairn-gateway";
  spec.description = "Serves time series views over HTTP, and key-value views to Redis clients.";
  spec.section = "gateway";
  spec.settings = gatewaySettings();
  return runDaemon(argc, argv, spec, gateway::run);
}
