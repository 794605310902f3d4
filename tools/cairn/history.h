// `cairn history`, and the parts of it that `cairn notify` and `cairn web` use.
#pragma once

#include "common/cluster/history_event.h"
#include "tools/cairn/command.h"

namespace cairn::tools {

void addHistoryCommand(CLI::App& app, int& exitCode);

// Returns all events whose id is above `after`, oldest first.
Task<Result<std::vector<HistoryEvent>>> fetchHistory(MdsConnection& mds, uint64_t after);
nlohmann::json historyEventJson(const HistoryEvent& event);
// Such as "45 s" or "2 h 5 min".
std::string lastedText(uint32_t seconds);

}  // namespace cairn::tools
