// The history's records in the database (mds/FORMAT.md).
#pragma once

#include <vector>

#include "common/base/result.h"
#include "common/cluster/history_event.h"
#include "common/kv/kv.h"

namespace cairn::mds {

class Txn;

void storeHistoryEvent(Txn& txn, const HistoryEvent& event);
void dropHistoryEvent(Txn& txn, uint64_t id);
Result<HistoryEvent> decodeHistoryEvent(std::string_view key, std::string_view value);
// Returns the oldest events whose id is above `after`. A record that cannot be decoded gives an
// event of the kind "unreadable", so that it does not hide the others.
// It does not use the Txn, because a read error there would stop the MDS.
Result<std::vector<HistoryEvent>> loadHistory(Kv& kv, uint64_t after, size_t limit);

}  // namespace cairn::mds
