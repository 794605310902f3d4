// The wording of the history's events. cairn-history(7) lists their kinds. Pure functions.
#pragma once

#include <optional>
#include <vector>

#include "common/cluster/cluster_map.h"
#include "common/cluster/history_event.h"

namespace cairn::mds {

struct SessionInfo;

HistoryEvent osdEvent(std::string kind, const OsdEntry& osd, std::string text);
// `what` continues a sentence that begins with the client's name.
HistoryEvent clientEvent(std::string kind, const SessionInfo& client, const std::string& what);

// The changes between two maps. Leaves out that an OSD went down or came up, because the history
// records those changes as the beginning and the end of an alert.
using OsdEntries = decltype(ClusterMap::osds);
std::vector<HistoryEvent> osdChanges(const OsdEntries& before, const OsdEntries& after);

// Describes a successful command, if the history records its kind.
std::optional<HistoryEvent> commandEvent(schema::Mutation::Reader mutation, const ClusterMap& map);

std::string alertEndText(const HistoryEvent& alert, const ClusterMap& map);

}  // namespace cairn::mds
