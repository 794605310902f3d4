// Adds events to the cluster's history, and drops old ones. The leader has chosen both, so a later
// release may change the texts and the limits. A repeated command changes nothing.
#include "mds/history/records.h"
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> historyAdd(OpContext& ctx, schema::HistoryAdd::Reader args) {
  for (auto event : args.getEvents()) storeHistoryEvent(ctx.state().txn, HistoryEvent::read(event));
  for (uint64_t id : args.getDrop()) dropHistoryEvent(ctx.state().txn, id);
  return {};
}

}  // namespace cairn::mds::ops
