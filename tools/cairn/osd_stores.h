// `cairn osd grow` and `cairn osd rebuild`, which change the stores of an embedded cluster.
#pragma once

#include "common/cluster/cluster_map.h"
#include "tools/cairn/command.h"
#include "tools/cairn/embedded.h"

namespace cairn::tools {

// Finds the embedded daemon of an OSD by its port. Null if the daemon serves a newer OSD: a daemon
// with a new store keeps its port but gets a new id.
EmbeddedOsd* daemonOf(Embedded& e, const ClusterMap& map, const OsdEntry& osd);

void addOsdStoreCommands(CLI::App& osd, int& exitCode);

}  // namespace cairn::tools
