// Chooses the member of a placement group that is nearest to this client. The choice affects only
// speed: the primary confirms each read (osd/README.md, "Near reads"). One reactor thread.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "client/core/location.h"
#include "common/base/env.h"
#include "common/base/units.h"
#include "common/cluster/cluster_map.h"

namespace cairn::client {

class NearCopies {
 public:
  // Without a location, no member is ever chosen.
  NearCopies(Env& env, std::optional<Location> location)
      : env_(env), location_(std::move(location)) {}

  // Call with each new map. Logs whether any OSD is on this client's host or in its rack: at the
  // first call, and whenever the answer changes.
  void follow(const ClusterMap& map);
  // The nearest usable in-sync member of the chunk's group, as an entry of `map`. Null unless that
  // member is nearer than the primary and the pool is replicated.
  [[nodiscard]] const OsdEntry* choose(const ClusterMap& map, PoolId pool, ChunkId chunk) const;
  // Call when a read from `osd` has failed. Unless the error concerns only this read, choose()
  // avoids the OSD for 30 s, or until the OSD restarts.
  void failed(const OsdEntry& osd, const Error& why);

 private:
  enum class Distance : uint8_t { kSameHost, kSameRack, kFar };
  struct Avoided {
    uint64_t incarnation;
    TimePoint until;
  };
  [[nodiscard]] Distance distanceTo(const OsdEntry& osd) const;
  [[nodiscard]] bool avoids(const OsdEntry& osd) const;

  Env& env_;
  const std::optional<Location> location_;
  std::string rack_;  // the given rack, or that of an OSD on the given host; empty if unknown
  std::optional<bool> hasOsds_;  // as last logged
  std::map<OsdId, Avoided> avoided_;
};

}  // namespace cairn::client
