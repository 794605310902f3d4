// Finds the devices to which volumes are mapped, on all machines, for `cairn volume ls`. Each
// mapping holds a lock that identifies it (tools/nbd/owner.h).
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

  // True if `device` is known to hold no lock. `device` is a loop device of this machine. `volume`
  // is the volume found at the path of the device's backing file.
  [[nodiscard]] bool isLost(const std::string& device, InodeId volume) const;
};

// Without an administrator's key, finds at most one mapping of each volume, and not its host.
Task<Result<MappedVolumes>> findMapped(Env& env, client::Filesystem& fs,
                                       const std::vector<Endpoint>& mds, const ClusterView& view,
                                       const std::set<InodeId>& volumes);

}  // namespace cairn::tools::volume
