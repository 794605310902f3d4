#include "common/daemon/daemon.h"

#include <doctest/doctest.h>

#include "common/sim/sim_world.h"

namespace cairn::daemon_test {

TEST_CASE("a daemon is not healthy while it starts or stops") {
  sim::SimWorld world(1);
  Env env = world.addNode("server").env();
  const auto config = Config::load({}, std::nullopt);
  DaemonSpec spec;
  spec.section = "test";
  Daemon daemon(env, *config, spec, -1);
  auto health = [&] { return daemon.health() ? "ok" : daemon.health().error().message; };
  const auto fine = [] { return Result<void>{}; };
  CHECK(health() == "starting");
  daemon.setHealth(fine);
  daemon.ready("server:1");
  CHECK(health() == "ok");
  daemon.setHealth({});  // as after a failure
  CHECK(health() == "stopping");
  daemon.setHealth(fine);
  daemon.stopping().set();
  CHECK(health() == "stopping");
}

}  // namespace cairn::daemon_test
