#include "tools/cairn/find_cluster.h"

#include <unistd.h>

#include <algorithm>
#include <climits>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <optional>
#include <set>

#include "client/fuse/mount_table.h"
#include "common/base/text.h"
#include "common/cluster/cluster_map.h"
#include "common/config/config.h"
#include "tools/cairn/command.h"

namespace cairn::tools {

namespace {

std::string workingDirectory() {
  char path[PATH_MAX];
  return ::getcwd(path, sizeof path) == nullptr ? "" : path;
}

// True if `list` names all servers of `part`.
bool namesAllOf(const std::string& list, const std::string& part) {
  const auto all = parseEndpoints(list), some = parseEndpoints(part);
  return all && some && std::ranges::all_of(*some, [&](const Endpoint& server) {
           return std::ranges::count(*all, server) != 0;
         });
}

// Leaves `id` empty if the servers do not answer, or refuse the key.
Task<Result<void>> askClusterId(Env& env, std::vector<Endpoint> servers, std::string& id) {
  MdsConnection mds(env, std::move(servers));
  const auto reply = co_await mds.ask([](schema::MdsRequest::Builder b) { b.setMap(0); }, 2s);
  co_await mds.close();
  if (reply)
    id = ClusterMap::read(reply->body<schema::MdsReply>().getMap().getMap()).cluster.text();
  co_return {};
}

std::string clusterIdAt(const std::string& list, const std::string& keyFile) {
  std::string id;
  const auto servers = parseEndpoints(list);
  if (!servers) return id;
  // Each call gets its own Env, because an Env keeps the key of the first cluster that it meets.
  runInWorld([&](Env& env, UringReactor&) { return askClusterId(env, *servers, id); }, keyFile);
  return id;
}

// `mounts` maps lists of servers to mount points, and is not empty. Returns the longest list.
Result<std::string> commonCluster(const std::map<std::string, std::string>& mounts,
                                  const std::string& keyFile) {
  std::string longest, names;
  for (const auto& [servers, directory] : mounts) {
    if (servers.size() > longest.size()) longest = servers;
    names += (names.empty() ? "" : ", ") + servers + " at " + quotedName(directory);
  }
  std::string id;
  for (const auto& [servers, directory] : mounts) {
    if (servers == longest || namesAllOf(longest, servers)) continue;
    if (id.empty()) id = clusterIdAt(longest, keyFile);
    const std::string other = id.empty() ? "" : clusterIdAt(servers, keyFile);
    if (!other.empty() && other == id) continue;
    const std::string problem = other.empty()
                                    ? "several clusters may be mounted here, and not all answer"
                                    : "several clusters are mounted here";
    return fail(Errc::kInvalid,
                problem + " (" + names + "); name one with --cluster, or work in its mount");
  }
  return longest;
}

// Empty if no Cairn filesystem is mounted on this machine.
Result<std::string> mountedCluster(const std::string& keyFile) {
  const std::string here = workingDirectory() + "/";
  std::map<std::string, std::string> mounts;  // servers -> a mount point
  client::MountLine around;
  for (const client::MountLine& m : client::mountTable()) {
    if (here.starts_with(m.directory == "/" ? "/" : m.directory + "/") &&
        m.directory.size() >= around.directory.size())
      around = m;
    if (m.isCairn()) mounts.emplace(m.source, m.directory);
  }
  if (around.isCairn()) return around.source;
  if (mounts.empty()) return "";
  return commonCluster(mounts, keyFile);
}

// The MDS address in a settings file; empty if the file is missing or unreadable.
std::string serverIn(const std::string& file) {
  auto config = Config::load(mdsSettings(), file);
  if (!config) return "";
  if (!config->text("mds.advertise").empty()) return config->text("mds.advertise");
  auto at = parseEndpoint(config->text("mds.listen"));
  if (!at) return "";
  if (at->host == "0.0.0.0" || at->host == "::") at->host = "127.0.0.1";
  return at->text();
}

std::string configuredCluster(const std::string& directory) {
  const std::string settings = directory + "/mds.conf", server = serverIn(settings);
  // A member of a group may be stopped while others serve.
  if (const auto own = Config::load(mdsSettings(), settings);
      own && !server.empty() && own->text("mds.group").empty())
    return server;
  std::set<std::string> osds;
  std::error_code ec;
  for (const auto& entry : std::filesystem::directory_iterator(directory, ec)) {
    const std::string name = entry.path().filename();
    if (name.starts_with("osd-") && name.ends_with(".conf")) osds.insert(entry.path());
  }
  for (const std::string& file : osds)
    if (auto config = Config::load(osdSettings(), file); config && !config->text("osd.mds").empty())
      return (server.empty() ? "" : server + ",") + config->text("osd.mds");
  return server;
}

}  // namespace

std::string clusterOfEnvironment() {
  const char* servers = std::getenv("CAIRN_CLUSTER");
  return servers == nullptr ? "" : servers;
}

Result<std::vector<Endpoint>> findCluster(const std::string& keyFile, const std::string& settings) {
  if (const std::string named = clusterOfEnvironment(); !named.empty()) {
    auto servers = parseEndpoints(named);
    if (!servers) return fail(servers.error().code, "CAIRN_CLUSTER: " + servers.error().message);
    return servers;
  }
  auto mounted = mountedCluster(keyFile);
  TRY(mounted);
  if (!mounted->empty()) return parseEndpoints(*mounted);
  if (const std::string configured = configuredCluster(settings); !configured.empty())
    return parseEndpoints(configured);
  return fail(Errc::kNotFound,
              "no cluster is mounted here, and " + settings +
                  " names none; name one with --cluster HOST:PORT or CAIRN_CLUSTER, or make one on "
                  "this machine with: cairn up --mount DIR");
}

}  // namespace cairn::tools
