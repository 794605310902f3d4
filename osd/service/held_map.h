// The newest cluster map that this OSD has acted on, kept in its store. After a metadata restore,
// the MDS takes the groups' members from the newest map that any OSD has kept. Each run of the
// daemon has an id, its *incarnation*, which the map lists too. One reactor thread.
#pragma once

#include <optional>
#include <vector>

#include "common/base/result.h"
#include "common/cluster/cluster_map.h"
#include "common/reactor/task.h"
#include "osd/store.h"

namespace cairn::osd {

class HeldMap {
 public:
  // `store` must outlive this object.
  explicit HeldMap(Store& store) : store_(store) {}

  // The epoch of the kept map; 0 if there is none.
  [[nodiscard]] MapEpoch epoch();
  // Durable when it completes. Does nothing unless `map` is newer than the kept map.
  Task<Result<void>> keep(const ClusterMap& map);
  // Copies the kept map into `out`. Does nothing if no map is kept.
  Result<void> write(schema::ClusterMap::Builder out);
  // Durably records the present run of the daemon, whose id is `incarnation`. Call before
  // registering. Returns the ids for OsdRegister.runs: first the run that stored the kept map, then
  // every later run. The list is empty if no map is kept.
  Task<Result<std::vector<uint64_t>>> recordRun(uint64_t incarnation);

 private:
  Result<ClusterMap> read();

  Store& store_;
  std::optional<MapEpoch> epoch_;  // caches epoch(); nullopt until it is known
};

}  // namespace cairn::osd
