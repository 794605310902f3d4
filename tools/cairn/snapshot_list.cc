#include "tools/cairn/snapshot_list.h"

namespace cairn::tools {

Task<Result<SnapshotList>> fetchSnapshots(MdsConnection& mds, InodeId dir) {
  SnapshotList list;
  for (uint64_t from = 1; from != 0;) {
    auto page = co_await mds.ask(
        [&](schema::MdsRequest::Builder b) {
          b.setSnapshots(dir.value);
          b.setSnapshotsFrom(from);
        },
        30s);
    CO_TRY(page);
    const auto reply = list.pages.emplace_back(std::move(*page)).body<schema::MdsReply>();
    for (auto entry : reply.getSnapshots()) list.entries.push_back(entry);
    from = reply.getNextSnapshots();
  }
  co_return list;
}

}  // namespace cairn::tools
