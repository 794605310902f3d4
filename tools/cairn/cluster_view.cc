#include "tools/cairn/cluster_view.h"

#include <unistd.h>

#include <algorithm>
#include <iostream>

#include "common/base/text.h"
#include "tools/cairn/output.h"

namespace cairn::tools {

namespace {

std::string text(capnp::Text::Reader t) {
  return {t.begin(), t.size()};
}

nlohmann::json timeOrNull(int64_t unixNs) {
  return unixNs == 0 ? nlohmann::json() : nlohmann::json(timeText(unixNs));
}

}  // namespace

schema::FailureDomain failureDomainNamed(std::string_view name) {
  for (auto domain : {schema::FailureDomain::HOST, schema::FailureDomain::RACK})
    if (name == domainKindName(domain)) return domain;
  return schema::FailureDomain::OSD;
}

ClusterView ClusterView::read(schema::StatusReply::Reader r) {
  ClusterView v;
  v.map = ClusterMap::read(r.getMap());
  for (auto m : r.getMds())
    v.mds.push_back({m.getId(), m.getPid(), text(m.getAddr()), text(m.getRole()),
                     text(m.hasHost() ? m.getHost() : r.getHost()), Activity::read(m.getActivity()),
                     !m.getOutOfSync()});
  for (auto t : r.getTierds())
    v.tierds.push_back({text(t.getHost()), text(t.getVersion()), t.getPid()});
  for (auto c : r.getClients())
    v.clients.push_back({c.getId(), text(c.getAddr()), text(c.getMount()), text(c.getHost()),
                         c.getPid(), c.getLeases(), Activity::read(c.getActivity()),
                         c.hasActivity(), KeyId{c.getKey()}, c.getOpenFiles(), c.getLocks(),
                         c.getSilentMs()});
  for (auto o : r.getOsds()) v.osdActivity[OsdId(o.getOsd())] = Activity::read(o.getActivity());
  for (auto p : r.getProblems()) v.problems.push_back(text(p));
  for (auto n : r.getNotices()) v.notices.push_back(text(n));
  v.health = text(r.getHealth());
  v.inodes = r.getInodes();
  v.garbageChunks = r.getGarbageChunks();
  for (auto d : r.getDown()) v.downMs[OsdId(d.getOsd())] = d.getForMs();
  for (auto d : r.getDisks()) v.disks[OsdId(d.getOsd())] = {d.getBadBlocks(), d.getLastBadNs()};
  v.recovery = {r.getRecovery().getChunksLeft(), r.getRecovery().getBytesLeft(),
                r.getRecovery().getBytesPerSec()};
  auto scrub = r.getScrub();
  v.scrub = {scrub.getGroupsLeft(), scrub.getErrorsFound(), scrub.getErrorsRepaired(),
             scrub.getUnrepairable(), scrub.getOldestNs()};
  if (r.hasConnections()) {
    auto c = r.getConnections();
    v.connections = {c.getOpen(), c.getProven(), c.getEncrypted(), text(c.getKeyFile()),
                     c.getKeyRequired()};
  }
  for (const auto& [id, pool] : v.map.pools) {
    PoolView p{id,
               pool.name,
               pool.redundancy(),
               pool.anyClass ? "any" : className(pool.deviceClass),
               0,
               0,
               pool.width(),
               countPgs(v.map, pool),
               pool.minSize,
               domainKindName(pool.failureDomain),
               pool.compression};
    for (const auto& [osd, activity] : v.osdActivity)
      if (auto size = activity.compressed.find(id); size != activity.compressed.end())
        p.compressed += size->second;
    for (auto use : r.getPools())
      if (use.getId() == id.value) {
        p.chunks = use.getChunks();
        p.bytes = use.getBytes();
      }
    v.pools.push_back(std::move(p));
  }
  return v;
}

nlohmann::json PoolView::compressionJson() const {
  return {{"method", compressionName(compression)},
          {"original_bytes", compressed.originalBytes},
          {"stored_bytes", compressed.storedBytes}};
}

std::string ClusterView::versionOf(OsdId id) const {
  auto it = osdActivity.find(id);
  return it == osdActivity.end() ? "" : it->second.version;
}

nlohmann::json ClusterView::json() const {
  char host[256] = "";
  ::gethostname(host, sizeof host - 1);
  using nlohmann::json;
  json j = {{"cluster", map.cluster.text()},
            {"epoch", map.epoch.value},
            {"health", health},
            {"problems", problems},
            {"notices", notices},
            {"rebalance_paused", map.rebalancePaused}};
  auto pidHere = [&](const std::string& where, uint32_t pid) -> json {
    return where == host ? json(pid) : json(nullptr);
  };
  auto textOrNull = [](const std::string& value) -> json {
    return value.empty() ? json(nullptr) : json(value);
  };
  j["mds"] = json::array();
  for (const auto& m : mds)
    j["mds"].push_back({{"id", m.id},
                        {"addr", m.addr},
                        {"role", m.role},
                        {"in_sync", m.inSync},
                        {"disk_key", textOrNull(m.activity.diskKey)},
                        {"pid", pidHere(m.host, m.pid)},
                        {"version", textOrNull(m.activity.version)}});
  j["osds"] = json::array();
  for (const auto& [id, o] : map.osds) {
    const auto disk = disks.find(id);
    const Disk bad = disk == disks.end() ? Disk{} : disk->second;
    j["osds"].push_back(
        {{"id", id.value},
         {"addr", o.addr},
         {"pid", pidHere(o.host, o.pid)},
         {"class", className(o.deviceClass)},
         {"host", o.host},
         {"rack", textOrNull(o.rack)},
         {"version", textOrNull(versionOf(id))},
         {"disk_key", textOrNull(osdActivity.contains(id) ? osdActivity.at(id).diskKey : "")},
         {"up", o.up},
         {"in", o.in},
         {"maintenance_ends", timeOrNull(o.maintenanceEndsNs)},
         {"weight", o.weight / 65536.0},
         {"bytes_used", o.bytesUsed},
         {"bytes_total", o.bytesTotal},
         {"bad_blocks", bad.badBlocks},
         {"last_bad_block", timeOrNull(bad.lastBadNs)}});
  }
  j["tierds"] = json::array();
  for (const auto& t : tierds)
    j["tierds"].push_back(
        {{"host", t.host}, {"pid", pidHere(t.host, t.pid)}, {"version", textOrNull(t.version)}});
  j["pools"] = json::array();
  for (const auto& p : pools)
    j["pools"].push_back({{"name", p.name},
                          {"redundancy", p.redundancy},
                          {"class", p.deviceClass},
                          {"ssd_copies", map.pools.at(p.id).ssdCopies},
                          {"min_size", p.minSize},
                          {"failure_domain", p.failureDomain},
                          {"per_domain", map.pools.at(p.id).perDomain},
                          {"primary_domain", textOrNull(map.pools.at(p.id).primaryDomain)},
                          {"compression", p.compressionJson()},
                          {"chunks", p.chunks},
                          {"bytes", p.bytes},
                          {"pgs",
                           {{"clean", p.pgs.clean},
                            {"degraded", p.pgs.degraded},
                            {"recovering", p.pgs.recovering},
                            {"unavailable", p.pgs.unavailable}}}});
  j["clients"] = json::array();
  for (const auto& c : clients) {
    const ClientKey* key = map.keys.find(c.key);
    j["clients"].push_back({{"id", c.id},
                            {"host", c.host},
                            {"key", key == nullptr ? json(nullptr) : json(key->name)},
                            {"open_files", c.openFiles},
                            {"locks", c.locks},
                            {"silent_ms", c.silentMs},
                            {"addr", c.addr},
                            {"pid", pidHere(c.host, c.pid)},
                            {"leases", c.leases},
                            {"version", textOrNull(c.activity.version)}});
    setName(j["clients"].back(), "mount", c.mount);
  }
  j["recovery"] = {{"chunks_left", recovery.chunksLeft},
                   {"bytes_left", recovery.bytesLeft},
                   {"bytes_per_sec", recovery.bytesPerSec}};
  j["scrub"] = {{"last_done", timeOrNull(scrub.oldestNs)},
                {"groups_left", scrub.groupsLeft},
                {"errors_found", scrub.errorsFound},
                {"errors_repaired", scrub.errorsRepaired},
                {"unrepairable", scrub.unrepairable}};
  if (connections)
    j["connections"] = {{"with_key", connections->proven + connections->encrypted},
                        {"with_tls", connections->encrypted},
                        {"without_key", connections->open},
                        {"key_required", connections->keyRequired}};
  return j;
}

Task<Result<ClusterView>> fetchView(MdsConnection& mds) {
  auto reply = co_await mds.ask([](schema::MdsRequest::Builder b) { b.setStatus(); });
  CO_TRY(reply);
  try {
    co_return ClusterView::read(reply->body<schema::MdsReply>().getStatus());
  } catch (const kj::Exception&) {
    co_return fail(unreadableAnswer());
  }
}

namespace {

Task<Result<void>> askStatus(Env& env, std::vector<Endpoint> to,
                             std::function<Result<void>(Result<ClusterView>)> use) {
  MdsConnection connection(env, std::move(to));
  auto view = co_await fetchView(connection);
  co_await connection.close();
  co_return use(std::move(view));
}

int withStatus(const Target& target, const std::function<Result<void>(Result<ClusterView>)>& use) {
  auto servers = target.endpoints();
  if (!servers) {
    printError(servers.error());
    return 1;
  }
  return runInWorld([&](Env& env, UringReactor&) { return askStatus(env, *servers, use); },
                    target.keyFile());
}

}  // namespace

int withClusterView(const Target& target,
                    const std::function<Result<void>(const ClusterView&)>& use) {
  return withStatus(target, [&](Result<ClusterView> v) -> Result<void> {
    TRY(v);
    return use(*v);
  });
}

ClusterView viewAfterChange(const Target& target) {
  ClusterView view;
  withStatus(target, [&](Result<ClusterView> v) -> Result<void> {
    if (v) view = std::move(*v);
    return {};
  });
  return view;
}

void printMoves(const ClusterView& v, const std::string& done, const std::string& moves) {
  constexpr const char* kPaused =
      ", but rebalancing is paused: data moves only to replace missing copies and shards; continue "
      "with: cairn osd rebalance resume";
  std::string line = done;
  if (!v.map.osds.empty()) line += v.map.rebalancePaused ? kPaused : moves;
  std::cout << printable(line) << std::endl;
}

void printTable(const std::vector<std::vector<std::string>>& rows) {
  auto columns = [](const std::string& cell) {
    return static_cast<size_t>(std::ranges::count_if(
        printable(cell), [](char c) { return (static_cast<uint8_t>(c) & 0xc0) != 0x80; }));
  };
  std::vector<size_t> width;
  for (const auto& row : rows)
    for (size_t i = 0; i < row.size(); ++i) {
      if (i == width.size()) width.push_back(0);
      width[i] = std::max(width[i], columns(row[i]));
    }
  for (const auto& row : rows) {
    std::string line;
    for (size_t i = 0; i < row.size(); ++i) {
      line += printable(row[i]);
      if (i + 1 < row.size()) line.append(width[i] + 2 - columns(row[i]), ' ');
    }
    std::cout << line << "\n";
  }
}

}  // namespace cairn::tools
