#include "tools/cairn/volume_list.h"

#include <dirent.h>

#include <nlohmann/json.hpp>
#include <set>

#include "common/base/text.h"
#include "common/wire/cluster_key.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/loop_device.h"
#include "tools/cairn/output.h"
#include "tools/cairn/volume.h"
#include "tools/cairn/volume_holders.h"
#include "tools/cairn/volume_map.h"
#include "tools/nbd/uri.h"

namespace cairn::tools::volume {

namespace {

Task<Result<std::vector<client::DirEntry>>> entries(client::Filesystem& fs) {
  std::vector<client::DirEntry> out;
  auto directory = co_await findDirectory(fs);
  if (!directory && directory.error().code == Errc::kNotFound) co_return out;
  CO_TRY(directory);
  constexpr uint32_t kPage = 1000;
  for (uint64_t cookie = 0;;) {
    auto page = co_await fs.readdir(*directory, cookie, kPage, true);
    CO_TRY(page);
    for (client::DirEntry& e : page->entries) {
      cookie = e.cookie;
      if (e.type == DT_REG) out.push_back(std::move(e));
    }
    if (page->end || page->entries.empty()) co_return out;
  }
}

// The clients whose paths begin at the root of the filesystem. A confined key may not ask for them.
Task<Result<ClusterView>> unconfinedClients(Session s) {
  MdsConnection connection(s.env, s.mds);
  auto reply = co_await connection.ask([](schema::MdsRequest::Builder b) { b.setStatus(); });
  co_await connection.close();
  CO_TRY(reply);
  const auto status = reply->body<schema::MdsReply>().getStatus();
  ClusterView view = ClusterView::read(status);
  for (auto client : status.getClients())
    if (const ClientKey* key = view.map.keys.find(KeyId{client.getKey()}); key && key->confined())
      std::erase_if(view.clients, [&](const auto& c) { return c.id == client.getId(); });
  co_return view;
}

}  // namespace

Task<Result<void>> listVolumes(Session s, bool asJson) {
  auto map = co_await fetchMap(s);
  CO_TRY(map);
  const bool confined = hasConfinedKey(s.env);
  Result<ClusterView> view;
  if (!confined) view = co_await unconfinedClients(s);
  CO_TRY(view);
  auto found = co_await entries(s.fs);
  CO_TRY(found);
  std::set<InodeId> inodes;
  for (const client::DirEntry& e : *found) inodes.insert(e.ino);
  Result<MappedVolumes> mapped;
  if (!confined) mapped = co_await findMapped(s.env, s.fs, s.mds, *view, inodes);
  CO_TRY(mapped);
  const std::vector<Mapping> here = confined ? std::vector<Mapping>() : mappingsOf(s.mds);
  std::vector<std::vector<std::string>> rows = {{"NAME", "SIZE", "POOL", "ATTACHED"}};
  auto json = nlohmann::json::array();
  for (client::DirEntry& e : *found) {
    if (!e.attr) {  // a mount is writing it
      auto attr = co_await s.fs.getattr(e.ino);
      if (!attr) continue;  // removed meanwhile
      e.attr = *attr;
    }
    const Pool* pool = map->pool(e.attr->pool);
    const std::string poolName = pool == nullptr ? "" : pool->name;
    const std::string mount = "nbd:/" + std::string(kDirectory) + "/" + e.name;
    const std::string withUri = mount + std::string(nbd::kBeforeUri);
    std::string attached = confined ? "?" : "";
    auto owners = confined ? nlohmann::json() : nlohmann::json::array();
    for (const auto& c : view->clients) {
      const bool hasUri =
          c.mount.starts_with(withUri + "nbds://") || c.mount.starts_with(withUri + "nvme+tcp://");
      if (c.mount != mount && !hasUri) continue;
      attached += (attached.empty() ? "" : ", ") + c.host + " (" + std::to_string(c.pid) + ")";
      owners.push_back({{"host", c.host}, {"pid", c.pid}, {"uri", nullptr}, {"device", nullptr}});
      if (!hasUri) continue;
      const std::string uri = printable(c.mount.substr(withUri.size()));
      attached += " at " + uri;
      owners.back()["uri"] = uri;
    }
    for (const Mapped& m : mapped->found[e.ino]) {
      attached += (attached.empty() ? "" : ", ") + m.text();
      owners.push_back(m.json());
    }
    auto lost = nlohmann::json::array();
    for (const Mapping& m : here) {
      if (m.volume != e.name || !mapped->isLost(m.device, e.ino)) continue;
      if (m.mayBeConfined && loopInode(m.device) != e.ino.value) continue;  // a tenant's volume
      attached += (attached.empty() ? "" : ", ") + m.device + " (lost its lock; unmap it)";
      lost.push_back(m.device);
    }
    rows.push_back({e.name, formatBytes(e.attr->size), poolName, attached});
    json.push_back({{"name", e.name},
                    {"size", e.attr->size},
                    {"pool", poolName},
                    {"attached", owners},
                    {"lost_devices", lost}});
  }
  if (asJson)
    printJson(json);
  else
    printTable(rows);
  co_return Result<void>{};
}

}  // namespace cairn::tools::volume
