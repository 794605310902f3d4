// The names under which hosts know a volume. Each daemon derives the same names from the volume's
// file. A clone, or a new volume with an old name, gets other names, so a host that waits to
// reconnect never continues on another disk. Pure.
#pragma once

#include <array>
#include <string>

#include "client/core/filesystem.h"

namespace cairn::nbd::nvme {

struct Identity {
  // `name`: the name of the export.
  Identity(const std::string& name, const client::Attr& file);

  std::string nqn;  // of the subsystem
  std::string serial;
  std::array<uint8_t, 16> uuid;  // of the namespace
};

}  // namespace cairn::nbd::nvme
