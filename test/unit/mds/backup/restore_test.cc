#include "mds/backup/restore.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "test/unit/mds/server/fixture.h"

namespace cairn::mds::test {

TEST_CASE("restore: a failure frees the space of the new metadata") {
  namespace fs = std::filesystem;
  std::string root = (fs::temp_directory_path() / "restore_test.XXXXXX").string();
  REQUIRE(::mkdtemp(root.data()) != nullptr);
  KJ_DEFER(fs::remove_all(root));
  Rig rig;
  const auto host = makeLevelKvFactory();
  const Env& e = *rig.env;
  Env env(e.reactor, e.random, e.network, e.disk, *host, e.buffers, e.log, e.metrics, e.keys,
          e.diskKeys);
  RestoreOptions options{root + "/data", {root + "/good.dump"}, rig.options.logBytes, root};
  REQUIRE(writeDump(host->files(), options.from.source, **rig.state().records(), 1, {}));
  options.beforeReplacing = [](Uuid) -> Task<Result<void>> { co_return fail(Errc::kNoSpace); };

  REQUIRE_FALSE(*rig.world.await(*rig.node, restoreMetadata(env, options)));
  CHECK(fs::is_empty(root + "/data/restoring"));  // keeps the daemon from making a new cluster
  std::ofstream(root + "/data/log") << "of the old metadata";
  REQUIRE_FALSE(*rig.world.await(*rig.node, restoreMetadata(env, options)));
  CHECK_FALSE(fs::exists(root + "/data/restoring"));
}

}  // namespace cairn::mds::test
