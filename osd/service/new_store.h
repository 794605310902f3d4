// Decides whether an OSD that finds no store may create one. The check uses the cluster map and
// runs before anything is written. Creating a store would be wrong in two cases: the OSD has a
// store, but the disk with that store is not mounted; or another OSD has the same address.
#pragma once

#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/cluster/cluster_map.h"
#include "common/net/network.h"

namespace cairn::osd {

// Whether a new OSD may take over the address of an old OSD that is down but still in the map.
enum class Replace : uint8_t {
  kNever,   // no; an administrator must remove the old OSD first
  kSpared,  // yes, if all data can still be read without the old OSD, and it had no bucket
  kAlways,
};

// `addresses` are those of the new OSD. Errors:
//  - kBusy: an OSD that is up has one of the addresses.
//  - kExists: an OSD that is down had one of the addresses, and `replace` forbids replacing that
//    OSD.
// The error message names `directory` and the remedy.
Result<void> mayMakeStore(const ClusterMap& map, const std::vector<Endpoint>& addresses,
                          Replace replace, const std::string& directory);

}  // namespace cairn::osd
