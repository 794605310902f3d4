// The arguments of `cairn find`. An empty or unset condition holds for every file.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace cairn::tools::finder {

struct NamedOsds {
  std::vector<uint32_t> ids;
  std::vector<std::string> hosts, racks;

  [[nodiscard]] bool empty() const { return ids.empty() && hosts.empty() && racks.empty(); }
};

struct ChunkConditions {
  NamedOsds on, without;
  std::vector<std::string> pools;
  bool degraded = false, unavailable = false;

  [[nodiscard]] bool asksHealth() const { return degraded || unavailable; }
  [[nodiscard]] bool empty() const { return on.empty() && pools.empty() && !asksHealth(); }
};

struct FindOptions {
  std::vector<std::string> paths;
  ChunkConditions chunks;
  std::vector<std::string> names;  // glob patterns
  std::string type;                // a letter as for `find -type`
  std::optional<uint64_t> minBytes, maxBytes;
  std::optional<uint32_t> minAgeSec, maxAgeSec, uid, gid;
  bool print0 = false, json = false, summary = false;
};

}  // namespace cairn::tools::finder
