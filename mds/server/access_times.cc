// Turns reported reads into atime commands and notifies lease holders (common/schema/LEASES.md).
#include <unistd.h>

#include <algorithm>
#include <map>

#include "common/base/access_time.h"
#include "mds/server/server.h"
#include "mds/state/versions.h"

namespace cairn::mds {

// An atime update conflicts with no lease and recalls none. If many clients read a file after a
// change, that costs one command, and one message per lease holder.
Task<Result<OutMessage>> Server::accessed(schema::MdsRequest::Reader request, Credential key) {
  const SessionId session{request.getSession()};
  auto asked = request.getMutate().getAccessed();
  const int64_t now = env_.reactor.wallNow();
  std::vector<schema::Accessed::Access::Reader> due;
  for (auto access : asked.getAccesses()) {
    if (viewOf(InodeId{access.getIno()}) != 0) continue;  // nothing of a snapshot changes
    auto inode = state_.inode(InodeId{access.getIno()});
    if (!inode && inode.error().code == Errc::kStale) continue;
    CO_TRY(inode);
    if (!permits(key, *inode, R_OK)) continue;
    if (accessDue(inode->atimeNs, inode->mtimeNs, inode->ctimeNs, std::min(access.getTimeNs(), now),
                  asked.getAlways()))
      due.push_back(access);
  }
  if (!due.empty()) {
    Draft draft(request.getMutate().totalSize().wordCount + 2 * request.getAnswered().size());
    auto command = draft.command();
    command.setSession(session.value);
    command.setSeq(request.getSeq());
    command.setAckedBelow(request.getAckedBelow());
    if (request.hasAnswered()) command.setAnswered(request.getAnswered());
    auto accessed = command.getMutation().initAccessed();
    accessed.setAlways(asked.getAlways());
    auto list = accessed.initAccesses(static_cast<uint32_t>(due.size()));
    for (uint32_t i = 0; i < list.size(); ++i) {
      list[i].setIno(due[i].getIno());
      list[i].setTimeNs(due[i].getTimeNs());
    }
    CO_TRY(co_await proposer_.propose(std::move(draft)));
  }

  std::map<SessionId, std::vector<InodeId>> others;
  for (auto access : due)
    for (SessionId holder : leases_.table().holders(InodeId{access.getIno()}))
      if (holder != session) others[holder].emplace_back(access.getIno());
  for (const auto& [holder, inodes] : others) pushAccessed(holder, inodes);

  std::vector<InodeId> different;
  for (auto access : asked.getAccesses()) {
    auto inode = state_.inode(InodeId{access.getIno()});
    if (!inode || inode->atimeNs != access.getTimeNs()) different.emplace_back(access.getIno());
  }
  OutMessage out;
  auto reply = out.body<schema::MdsReply>().initAccessed(static_cast<uint32_t>(different.size()));
  for (uint32_t i = 0; i < reply.size(); ++i) reply.set(i, different[i].value);
  co_return out;
}

// A disconnected session needs no push: it distrusts its cached times when it reconnects.
void Server::pushAccessed(SessionId session, const std::vector<InodeId>& inodes) {
  auto to = peerOf_.find(session);
  if (to == peerOf_.end()) return;
  OutMessage push;
  auto list = push.body<schema::MdsPush>().initAccessed(static_cast<uint32_t>(inodes.size()));
  for (uint32_t i = 0; i < list.size(); ++i) list.set(i, inodes[i].value);
  to->second->push(std::move(push));
}

// A client that reads a file already has its attributes. Other reads get the times in the reply.
void Server::addTimes(Result<OutMessage>& answer, InodeId ino) {
  if (!answer) return;
  auto inode = state_.inode(ino);
  if (!inode) return;
  auto times = answer->body<schema::MdsReply>().initTimes();
  times.setAtimeNs(inode->atimeNs);
  times.setMtimeNs(inode->mtimeNs);
  times.setCtimeNs(inode->ctimeNs);
}

}  // namespace cairn::mds
