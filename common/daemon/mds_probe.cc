#include "common/daemon/mds_probe.h"

#include "common/schema/mds.capnp.h"

namespace cairn {

MdsProbe::MdsProbe(Env& env, const std::vector<Endpoint>& servers)
    : closed_(env.reactor), scope_(env.reactor) {
  for (const Endpoint& server : servers) {
    RpcClient::Options o;
    o.to = server;
    servers_.push_back(std::make_unique<RpcClient>(env, std::move(o)));
  }
}

Task<void> MdsProbe::run() {
  do health_ = co_await ask();
  while (!co_await closed_.waitFor(1s));
}

Task<Result<void>> MdsProbe::ask() {
  std::string why;
  for (const auto& server : servers_) {
    OutMessage request;
    request.body<schema::MdsRequest>().setMap(UINT64_MAX);  // no map is newer, so none is sent
    auto reply = co_await server->call(std::move(request), 5s);
    if (reply) co_return Result<void>{};
    why = reply.error().message;
  }
  co_return fail(Errc::kUnavailable, "no metadata server answers: " + why);
}

Task<void> MdsProbe::close() {
  closed_.set();
  for (const auto& server : servers_) co_await server->close();
  co_await scope_.join();
}

}  // namespace cairn
