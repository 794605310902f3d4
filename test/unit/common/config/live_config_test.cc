#include "common/config/live_config.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "common/sim/sim_world.h"

namespace cairn::live_config_test {

TEST_CASE("live config: a stored value that the daemon cannot use is reported and ignored") {
  sim::SimWorld world(1);
  const auto own = Config::load(mdsSettings(), std::nullopt,
                                {{"mds.backup_interval", "0"}, {"mds.kept_leases", "5"}});
  LiveConfig live(mdsSettings(), own.value(), world.addNode("mds").env().log);
  CHECK(live.adopt({{"mds.of_a_later_release", "1"},
                    {"mds.log_level", "trace"},
                    {"mds.audit", "false"},
                    {"mds.backup_interval", "1h"},
                    {"mds.kept_leases", "7"}}));
  const auto ignored = [&] {
    return std::ranges::count_if(live.used(), [](auto& s) { return !s.problem.empty(); });
  };
  CHECK(ignored() == 4);
  CHECK(live.current().boolean("mds.audit"));
  CHECK(live.current().integer("mds.kept_leases") == 7);
  CHECK(live.adopt({}));
  CHECK(ignored() == 0);
  CHECK(live.current().integer("mds.kept_leases") == 5);
  CHECK(live.current().source("mds.kept_leases") == "flag");
}

}  // namespace cairn::live_config_test
