// Lists the sessions that block others on an inode, for `cairn why`. Never waits itself.
#include <algorithm>

#include "mds/server/server.h"

namespace cairn::mds {

Result<OutMessage> Server::blockers(InodeId ino) {
  struct Blocker {
    SessionId session;
    TimePoint since;
    bool lock = false;
    uint32_t lockedBy = 0;
  };
  std::vector<Blocker> all;
  for (const auto& d : leases_.table().debtors(ino)) all.push_back({d.session, d.since});
  for (const auto& b : locks_.table().blockers(ino))
    all.push_back({b.session, b.since, true, b.pid});
  const auto sessions = state_.sessions();
  const TimePoint now = env_.reactor.now();
  OutMessage out;
  auto list = out.body<schema::MdsReply>().initBlockers(static_cast<uint32_t>(all.size()));
  for (uint32_t i = 0; i < list.size(); ++i) {
    list[i].setForMs(static_cast<uint64_t>((now - all[i].since) / 1ms));
    list[i].setLock(all[i].lock);
    list[i].setLockedBy(all[i].lockedBy);
    auto info = std::ranges::find(sessions, all[i].session, &SessionInfo::id);
    if (info == sessions.end()) continue;
    list[i].setHost(info->host);
    list[i].setMount(info->mount);
    list[i].setPid(info->pid);
  }
  return out;
}

}  // namespace cairn::mds
