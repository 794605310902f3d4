// Keeps, in the OSD's store, the newest cluster map that this OSD has acted on. After a metadata
// restore, the MDS uses the newest of the OSDs' kept maps to learn the members of each group. Each
// run of the daemon has an id, its *incarnation*. The cluster map lists the incarnation of each
// OSD. One reactor thread.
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
  // Copies the kept map into `out`. If no map is kept, writes an empty map.
  Result<void> write(schema::ClusterMap::Builder out);
  // Durably records the present run of the daemon, whose id is `incarnation`. Call before
  // registering. Returns the incarnations to send in OsdRegister.runs: first the incarnation that
  // the kept map lists for this OSD, then the later ones. If no map is kept, records nothing and
  // returns an empty list.
  //
  // If the store was just rebuilt from a bucket (RebuiltStore::kNote), returns only `incarnation`.
  // The list then lacks the run that registered last, so the MDS treats the store as an old copy.
  Task<Result<std::vector<uint64_t>>> recordRun(uint64_t incarnation);

 private:
  Result<ClusterMap> read();

  Store& store_;
  std::optional<MapEpoch> epoch_;  // caches epoch(); nullopt until it is known
};

}  // namespace cairn::osd
