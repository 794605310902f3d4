// Finds the mappings of all machines by their locks (tools/nbd/owner.h), for `cairn volume ls`.
#pragma once

#include <map>
#include <set>

#include "client/core/filesystem.h"
#include "tools/cairn/cluster_view.h"

namespace cairn::tools::volume {

struct Mapped {
  std::string device;
  std::string host;  // empty if this command's key may not ask for it
  uint32_t pid = 0;  // of the mount; 0 if `host` is empty

  // True unless this is known to be something else than `localDevice` of this machine.
  [[nodiscard]] bool mayBeLocal(const std::string& localDevice) const;
  [[nodiscard]] std::string text() const;
  [[nodiscard]] nlohmann::json json() const;
};
using MappedVolumes = std::map<InodeId, std::vector<Mapped>>;

// Without an administrator's key, finds at most one mapping of each volume, and not its host.
Task<Result<MappedVolumes>> findMapped(Env& env, client::Filesystem& fs,
                                       const std::vector<Endpoint>& mds, const ClusterView& view,
                                       const std::set<InodeId>& volumes);

}  // namespace cairn::tools::volume
