#include "tools/cairn/cluster_change.h"

#include <iostream>

namespace cairn::tools {
namespace {

Task<Result<void>> mutateMds(Env& env, std::vector<Endpoint> servers, FillMutation fill,
                             Duration timeout) {
  MdsConnection connection(env, std::move(servers));
  auto reply = co_await connection.ask(
      [&](schema::MdsRequest::Builder request) { fill(request.initMutate()); }, timeout);
  co_await connection.close();
  CO_TRY(reply);
  co_return Result<void>{};
}

}  // namespace

int changeCluster(const Target& target, const FillMutation& fill, const std::string& done,
                  Duration timeout) {
  auto servers = target.endpoints();
  if (!servers) {
    printError(servers.error());
    return 1;
  }
  const int code =
      runInWorld([&](Env& env, UringReactor&) { return mutateMds(env, *servers, fill, timeout); },
                 target.keyFile());
  if (code == 0 && !done.empty()) std::cout << done << "\n";
  return code;
}

}  // namespace cairn::tools
