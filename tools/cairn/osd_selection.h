// The OSDs that a command line names.
#pragma once

#include "tools/cairn/command.h"

namespace cairn::tools {

// The first field that is not empty decides.
struct OsdSelection {
  std::vector<uint32_t> ids = {};
  std::string host = {}, rack = {};

  [[nodiscard]] bool empty() const { return ids.empty() && host.empty() && rack.empty(); }
};

// Adds the arguments ID..., --host and --rack.
void addOsdSelection(CLI::App& command, OsdSelection& to);

// Errors: kNotFound if the map has no such OSD, host or rack.
Result<std::vector<uint32_t>> selectedOsds(const OsdSelection& o, const ClusterMap& map);

}  // namespace cairn::tools
