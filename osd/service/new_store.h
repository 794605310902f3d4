// Decides from the cluster map, before anything is written, whether an OSD without a store may
// create one. Its disk may simply not be mounted, or another OSD may have its address.
#pragma once

#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/cluster/cluster_map.h"
#include "common/net/network.h"

namespace cairn::osd {

// When to create a new store if an OSD in the map had the same address.
enum class Replace : uint8_t {
  kNever,   // not before an administrator has removed that OSD
  kSpared,  // if the other OSDs have all of its data
  kAlways,
};

// kBusy: an OSD that is up has one of the addresses. kExists: an OSD that is down had it, and
// `replace` forbids replacing it. The message names `directory` and the remedy.
Result<void> mayMakeStore(const ClusterMap& map, const std::vector<Endpoint>& addresses,
                          Replace replace, const std::string& directory);

}  // namespace cairn::osd
