// Finds the mappings of all machines by their locks (tools/nbd/owner.h), for `cairn volume ls`.
#pragma once

#include <map>
#include <set>

#include "client/core/filesystem.h"
#include "tools/cairn/cluster_view.h"

namespace cairn::tools::volume {

struct Mapped {
  std::string device;
  std::string host;   // empty if this command's key may not ask for it
  uint32_t pid = 0;   // of the mount; 0 if `host` is empty
  bool here = false;  // true if the device is on this machine

  [[nodiscard]] std::string text() const;
  [[nodiscard]] nlohmann::json json() const;
};

struct MappedVolumes {
  std::map<InodeId, std::vector<Mapped>> found;
  std::set<InodeId> uncertain;  // volumes that may have more mappings than those found

  // True if `device` is known to hold no lock. `device` is a loop device of this machine, and
  // `volume` is the volume that the path of its backing file names.
  [[nodiscard]] bool isLost(const std::string& device, InodeId volume) const;
};

// Without an administrator's key, finds at most one mapping of each volume, and not its host.
Task<Result<MappedVolumes>> findMapped(Env& env, client::Filesystem& fs,
                                       const std::vector<Endpoint>& mds, const ClusterView& view,
                                       const std::set<InodeId>& volumes);

}  // namespace cairn::tools::volume
