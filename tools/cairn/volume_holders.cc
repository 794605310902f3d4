#include "tools/cairn/volume_holders.h"

#include <fcntl.h>

#include <algorithm>

#include "tools/nbd/owner.h"

namespace cairn::tools::volume {

namespace {

// Asks only for the pages of the client's files in which a volume can lie.
Task<Result<void>> addMappingsOf(MdsConnection& connection, const ClusterView::Client& client,
                                 const std::set<InodeId>& volumes, MappedVolumes& mapped) {
  for (auto next = volumes.begin(); next != volumes.end();) {
    auto reply = co_await connection.ask([&](schema::MdsRequest::Builder request) {
      auto list = request.initFilesInUse();
      list.setSession(client.id);
      list.setAfter(next->value - 1);
    });
    CO_TRY(reply);
    const auto page = reply->body<schema::MdsReply>().getFilesInUse();
    for (auto file : page.getFiles())
      for (auto lock : file.getLocks())
        if (auto device = nbd::mappedDevice(lock.getStart(), lock.getEnd()); !device.empty())
          mapped.found[InodeId(file.getIno())].push_back(
              {device, client.host, client.pid, nbd::isMappedHere(lock.getEnd())});
    next = page.getLast() == 0 ? volumes.end() : volumes.upper_bound(InodeId(page.getLast()));
  }
  co_return {};
}

Task<Result<MappedVolumes>> testLocks(client::Filesystem& fs, const std::set<InodeId>& volumes) {
  client::LockRequest pastAnyData;
  pastAnyData.piece = {nbd::kMappingEnd, nbd::kMappingEnd, LockType::kWrite};
  MappedVolumes mapped;
  for (InodeId ino : volumes) {
    auto file = co_await fs.open(ino, O_RDONLY, false, client::ownCaller());
    if (!file) {  // removed meanwhile, or closed to a user key
      mapped.uncertain.insert(ino);
      continue;
    }
    auto held = co_await fs.testLock(file->handle, pastAnyData);
    co_await fs.release(file->handle);
    CO_TRY(held);
    if (auto device = nbd::mappedDevice(held->start, held->end); !device.empty())
      mapped.found[ino].push_back({device, "", 0, nbd::isMappedHere(held->end)});
    if (held->type == LockType::kRead) mapped.uncertain.insert(ino);  // one of several, perhaps
  }
  co_return mapped;
}

}  // namespace

bool MappedVolumes::isLost(const std::string& device, InodeId volume) const {
  const auto isIt = [&](const Mapped& m) { return m.here && m.device == device; };
  for (const auto& [ino, devices] : found)  // of all volumes, because its own may have been renamed
    if (std::ranges::any_of(devices, isIt)) return false;
  return !uncertain.contains(volume);
}

std::string Mapped::text() const {
  return (host.empty() ? "?" : host) + " (" + device + ")";
}

nlohmann::json Mapped::json() const {
  nlohmann::json j = {{"host", nullptr}, {"pid", nullptr}, {"uri", nullptr}, {"device", device}};
  if (!host.empty()) j.update({{"host", host}, {"pid", pid}});
  return j;
}

Task<Result<MappedVolumes>> findMapped(Env& env, client::Filesystem& fs,
                                       const std::vector<Endpoint>& mds, const ClusterView& view,
                                       const std::set<InodeId>& volumes) {
  MappedVolumes mapped;
  Result<void> asked;
  MdsConnection connection(env, mds);
  for (const ClusterView::Client& client : view.clients)
    if (asked && client.locks != 0 && !client.mount.starts_with("nbd:"))
      asked = co_await addMappingsOf(connection, client, volumes, mapped);
  co_await connection.close();
  if (asked) co_return mapped;
  if (asked.error().code == Errc::kUnavailable) co_return fail(asked.error());
  co_return co_await testLocks(fs, volumes);  // refused to this key, or by an older MDS
}

}  // namespace cairn::tools::volume
