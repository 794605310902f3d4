#include "mds/trash/queries.h"

#include <algorithm>

#include "mds/ops/context.h"
#include "mds/server/admission.h"
#include "mds/state/path_finder.h"

namespace cairn::mds {

Result<OutMessage> listTrash(StateMachine& state, schema::TrashList::Reader request,
                             uint32_t user) {
  constexpr size_t kMostRead = 1024;
  const InodeId ino(request.getDir());
  TRY(state.trash().checkReach(InodeId(request.getVia()), ino, user));
  auto dir = state.inode(ino);
  TRY(dir);
  OutMessage out;
  auto page = out.body<schema::MdsReply>().initTrashPage();
  auto loss = state.trash().lossOf(ino);
  TRY(loss);
  if (*loss) {
    page.initLoss().setTimeNs((*loss)->timeNs);
    page.getLoss().setSession((*loss)->session.value);
    page.getLoss().setPid((*loss)->pid);
  }
  if (dir->trashEntries == 0) return out;

  const auto name = nameOf(request.getName());
  const size_t limit = std::clamp<size_t>(request.getLimit(), 1, kMostRead);
  const size_t toRead = name.empty() ? limit : kMostRead;
  // Stopping at the last entry saves the iterator from stepping over the deleted keys after it.
  auto entries = state.trash().removedFrom(ino, request.getAfter(),
                                           std::min<size_t>(toRead, dir->trashEntries));
  TRY(entries);
  if (entries->size() == toRead) page.setNext(entries->back().ref.id);
  std::vector<std::pair<const TrashEntry*, Inode>> shown;
  for (const TrashEntry& entry : *entries) {
    if (!name.empty() && entry.name != name) continue;
    auto inode = state.inode(entry.ino);
    TRY(inode);
    if (entry.visibleTo(user, *inode))
      shown.emplace_back(&entry, std::move(*inode));
    else if (name.empty())
      page.setHidden(page.getHidden() + 1);
    if (shown.size() < limit) continue;
    page.setNext(entry.ref.id);
    break;
  }
  auto list = page.initEntries(static_cast<uint32_t>(shown.size()));
  for (uint32_t i = 0; i < list.size(); ++i) {
    const auto& [entry, inode] = shown[i];
    list[i].setId(entry->ref.id);
    list[i].setName(kj::arrayPtr(entry->name.data(), entry->name.size()).asBytes());
    list[i].setTimeNs(entry->timeNs);
    list[i].setUid(entry->uid);
    list[i].setSession(entry->session.value);
    list[i].setPid(entry->pid);
    inode.write(list[i].initAttr());
  }
  return out;
}

Result<OutMessage> listTrashBins(StateMachine& state, InodeId after) {
  constexpr ptrdiff_t kPage = 64;
  const auto& bins = state.trash().bins();
  auto next = bins.upper_bound(after);
  const auto count = static_cast<uint32_t>(std::min(kPage, std::distance(next, bins.end())));
  PathFinder paths(state);
  OutMessage out;
  for (auto row : out.body<schema::MdsReply>().initTrashBins(count)) {
    const TrashBin& bin = (next++)->second;
    auto path = paths.shown(bin.dir);
    TRY(path);
    row.setDir(bin.dir.value);
    row.setPath(kj::arrayPtr(path->data(), path->size()).asBytes());
    row.setState(bin.stateText());
    row.setKeepSec(bin.keepSec);
    row.setMaxBytes(bin.maxBytes);
    row.setEntries(bin.entries);
    row.setBytes(bin.bytes);
    auto oldest = state.trash().queuedIn(bin.dir, 0, 1);
    TRY(oldest);
    if (!oldest->empty()) row.setOldestNs(oldest->front().timeNs);
  }
  return out;
}

}  // namespace cairn::mds
