// cairn-tierd: moves chunks between pools by the rules of `cairn tier`. See cairn-tierd(8).
#include <unistd.h>

#include "common/daemon/daemon.h"
#include "tools/tierd/service.h"

namespace cairn::tiering {
namespace {

Task<void> stopWhenRemoved(std::string file, Event& stop) {
  while (!co_await stop.waitFor(2s))
    if (::access(file.c_str(), F_OK) != 0 && errno == ENOENT) stop.set();
}

Task<Result<int>> serve(Daemon& daemon) {
  const Config& config = daemon.config();
  auto mds = parseEndpoints(config.text("tierd.mds"));
  CO_TRY(mds);
  Service service(daemon.env(), daemon.stopping(),
                  {.mds = std::move(*mds),
                   .interval = config.duration("tierd.interval"),
                   .sharePercent = static_cast<unsigned>(config.integer("tierd.share")),
                   .host = Daemon::hostName(),
                   .pid = Daemon::pid()});
  daemon.setHealth([&service] { return service.health(); });
  daemon.ready(config.text("tierd.mds"));
  TaskScope scope(daemon.env().reactor);
  if (config.isSet("tierd.while_exists"))
    scope.spawn(stopWhenRemoved(config.text("tierd.while_exists"), daemon.stopping()));
  co_await service.run();
  co_await scope.join();
  daemon.setHealth({});
  co_return 0;
}

}  // namespace
}  // namespace cairn::tiering

int main(int argc, char** argv) {
  using namespace cairn;
  DaemonSpec spec;
  spec.program = "cairn-tierd";
  spec.description =
      "Moves the files of a Cairn cluster between pools, by age, free space and read frequency.";
  spec.section = "tierd";
  spec.settings = tierdSettings();
  return runDaemon(argc, argv, spec, tiering::serve);
}
