// `cairn why PATH`: shows why an operation on PATH waits, and since when. It queries the daemons,
// so it works while the mount hangs. Only if they show no cause, it asks the mount.
#include <sys/stat.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <iostream>

#include "client/fuse/control.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "common/reactor/sync.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/command.h"
#include "tools/cairn/limit.h"
#include "tools/cairn/mount_control.h"
#include "tools/cairn/osd_calls.h"
#include "tools/cairn/output.h"
#include "tools/cairn/path_walk.h"

namespace cairn::tools {

namespace {

constexpr Duration kAnswerWithin = 2s;

struct WhyOptions {
  Target target;
  std::string path;
  bool json = false;
};

// A placement group that an operation would need.
struct NeededGroup {
  PoolId pool;
  PgIndex pg;
  ChunkId chunk;  // a chunk of the file in this group; 0: the file has none yet
  std::string waits;
};

// A mount whose lease or file lock on the inode blocks other requests.
struct Blocker {
  std::string host, mount;
  uint32_t pid = 0, process = 0;  // the mount's process; the process that holds the file lock
  uint64_t forMs = 0;
  bool lock = false;
};

std::string osdText(OsdId id) {
  return "osd." + std::to_string(id.value);
}

std::string inWords(const std::vector<std::string>& words) {
  std::string out;
  for (size_t i = 0; i < words.size(); ++i)
    out += (i == 0 ? "" : i + 1 == words.size() ? " and " : ", ") + words[i];
  return out;
}

std::string inWords(const std::vector<OsdId>& ids) {
  std::vector<std::string> words;
  for (OsdId id : ids) words.push_back(osdText(id));
  return inWords(words);
}

bool isUp(const ClusterMap& map, OsdId id) {
  const OsdEntry* osd = map.osd(id);
  return osd != nullptr && osd->up;
}

std::string downText(const ClusterView& view, OsdId id) {
  auto it = view.downMs.find(id);
  return osdText(id) + " is down" +
         (it == view.downMs.end() ? "" : " for " + std::to_string(it->second / 1000) + " s");
}

std::string allDown(const ClusterView& view) {
  std::vector<std::string> down;
  for (const auto& [id, osd] : view.map.osds)
    if (!osd.up) down.push_back(downText(view, id));
  return inWords(down);
}

// Formats a count of in-sync parts: copies, or distinct shards.
std::string partsText(const Pool& pool, size_t n) {
  const char* parts =
      pool.erasureCoded() ? (n == 1 ? " shard" : " shards") : (n == 1 ? " copy" : " copies");
  return std::to_string(n) + parts;
}

// The reason, according to the map, why operations in the group wait; empty if there is none.
std::string mapSays(const ClusterView& view, const Pool& pool, const PlacementGroup& pg) {
  if (pg.osds.empty())
    return "it has no OSDs yet: pool " + pool.name + " needs " + std::to_string(pool.width());
  std::vector<std::string> down;
  for (OsdId id : pg.osds)
    if (!isUp(view.map, id)) down.push_back(downText(view, id));
  const std::string nobodyElse = pool.erasureCoded()
                                     ? ", and too few running OSDs have up-to-date shards; start "
                                     : ", and no running OSD has an up-to-date copy; start ";
  if (down.size() == pg.osds.size())
    return inWords(down) + nobodyElse + (down.size() == 1 ? "it" : "them") + " again";
  if (!down.empty())
    return inWords(down) + " and is being taken out of the group; other OSDs then serve the group";
  const size_t inSync = pg.inSync();
  if (inSync >= pool.minSize) return {};
  const std::string away = allDown(view);
  const bool readable = inSync >= pool.needed();
  return (readable ? "writes need " + partsText(pool, pool.minSize)
                   : "reads need " + partsText(pool, pool.needed())) +
         " in sync, and there " + (inSync == 1 ? "is " : "are ") + std::to_string(inSync) +
         ", on " + inWords(pg.osds) + (readable ? "" : "; all operations wait") +
         (pg.joining.empty() || !readable
              ? ""
              : "; " + inWords(pg.joining) + " being brought up to date") +
         (away.empty() ? "" : "; " + away);
}

// Probes the primary with a request that reads no data. It succeeds only if the primary serves the
// group and no change of the chunk is stuck.
Task<Result<void>> tryPrimary(OsdCalls& osds, const ClusterView& view, const NeededGroup& g) {
  auto group = view.map.group(g.pool, g.pg);
  OutMessage m;
  auto body = m.body<schema::OsdRequest>();
  body.setPool(g.pool.value);
  body.setPg(g.pg.value);
  body.setPgEpoch((*group)->epoch.value);
  body.initExtents().setChunk(g.chunk.value);
  auto reply =
      co_await osds.ask(*view.map.osd((*group)->osds.front()), std::move(m), kAnswerWithin);
  // kStaleEpoch: this process or the OSD is about to get a newer map, whose primary serves.
  if (!reply && reply.error().code != Errc::kStaleEpoch) co_return fail(reply.error());
  co_return Result<void>{};
}

// For a group whose writes wait for more copies, tests whether reads wait too. A primary that took
// over after the copies were lost cannot tell which writes were acknowledged.
Task<void> askForReads(OsdCalls& osds, const ClusterView& view, NeededGroup& g) {
  const auto served = co_await tryPrimary(osds, view, g);
  g.waits += served ? "; reads continue" : "; reads wait too";
}

Task<void> askPrimary(OsdCalls& osds, const ClusterView& view, NeededGroup& g) {
  const OsdId primary = (*view.map.group(g.pool, g.pg))->osds.front();
  const auto reply = co_await tryPrimary(osds, view, g);
  if (reply) co_return;
  OutMessage question;
  auto who = question.body<schema::OsdRequest>();
  who.setPool(g.pool.value);
  who.setPg(g.pg.value);
  who.setAwaited();
  auto awaited = co_await osds.ask(*view.map.osd(primary), std::move(question), kAnswerWithin);
  if (!awaited) {
    g.waits = "its primary " + osdText(primary) + " does not answer, and is not known to be down";
    co_return;
  }
  std::vector<std::string> silent;
  for (auto m : awaited->body<schema::OsdReply>().getAwaited())
    silent.push_back(osdText(OsdId(m.getOsd())) + ", silent for " +
                     std::to_string(m.getForMs() / 1000) + " s,");
  if (reply.error().code != Errc::kTimeout)
    g.waits = "its primary " + osdText(primary) + " does not serve it: " + reply.error().text() +
              (silent.empty() ? "" : "; it waits for " + inWords(silent) + " to answer");
  else
    g.waits = "its primary " + osdText(primary) + " is working on a change of chunk " +
              std::to_string(g.chunk.value) + " that " +
              (silent.empty() ? "is not done" : inWords(silent) + " has not confirmed");
}

Task<Result<std::vector<Blocker>>> askBlockers(MdsConnection& connection, InodeId ino) {
  constexpr uint64_t kUsualMs = 500;  // normal time to return a lease
  auto reply =
      co_await connection.ask([ino](schema::MdsRequest::Builder b) { b.setBlockers(ino.value); });
  CO_TRY(reply);
  std::vector<Blocker> out;
  for (auto b : reply->body<schema::MdsReply>().getBlockers())
    if (b.getLock() || b.getForMs() >= kUsualMs)
      out.push_back(
          {b.getHost(), b.getMount(), b.getPid(), b.getLockedBy(), b.getForMs(), b.getLock()});
  co_return out;
}

std::string textOf(const Blocker& b) {
  const std::string mount =
      "the mount " + quotedName(b.mount) + " on " + b.host + " (pid " + std::to_string(b.pid) + ")";
  const std::string since = std::to_string(b.forMs / 1000) + " s";
  if (!b.lock)
    return mount + " was asked " + since + " ago to return its lease, and has not done so yet";
  return mount + " has a file lock on it" +
         (b.process == 0 ? "" : ", of process " + std::to_string(b.process) + " there,") +
         " that others have been waiting on for " + since;
}

// One chunk for each group that holds some of the file. Without chunks: every group of its pool,
// as the next chunk goes to any of them.
Task<Result<std::vector<NeededGroup>>> neededGroups(MdsConnection& connection,
                                                    const ClusterMap& map, const WalkedFile& f) {
  std::map<std::pair<PoolId, PgIndex>, ChunkId> found;
  const uint64_t last = (f.size + kChunkSize - 1) / kChunkSize;
  constexpr uint32_t kPage = 1024;
  uint64_t seen = 0;
  // Chunks may lie past the file size that the MDS knows, and a file may be sparse.
  for (uint64_t first = 0; (first == 0 || first < last) && seen < f.chunkCount; first += kPage) {
    auto reply = co_await connection.ask([&](schema::MdsRequest::Builder b) {
      auto c = b.initChunks();
      c.setIno(f.ino.value);
      c.setFirst(static_cast<uint32_t>(first));
      c.setCount(kPage);
    });
    CO_TRY(reply);
    for (auto c : reply->body<schema::MdsReply>().getChunks().getChunks()) {
      ++seen;
      const Pool* pool = map.pool(PoolId(c.getPool()));
      if (pool == nullptr || pool->pgs.empty()) continue;
      found.try_emplace({pool->id, pool->pgOf(ChunkId(c.getChunk()))}, ChunkId(c.getChunk()));
    }
  }
  if (found.empty())
    if (const Pool* pool = map.pool(f.pool))
      for (uint32_t pg = 0; pg < pool->pgs.size(); ++pg) found[{pool->id, PgIndex(pg)}] = {};
  std::vector<NeededGroup> out;
  for (const auto& [group, chunk] : found) out.push_back({group.first, group.second, chunk, {}});
  co_return out;
}

std::string groupName(const NeededGroup& g) {
  return std::to_string(g.pool.value) + "." + std::to_string(g.pg.value);
}

std::string groupsText(const ClusterMap& map, const std::vector<const NeededGroup*>& groups) {
  constexpr size_t kNamed = 3;
  std::vector<std::string> names;
  for (size_t i = 0; i < std::min(groups.size(), kNamed); ++i)
    names.push_back(groupName(*groups[i]));
  if (groups.size() > kNamed) names.push_back(std::to_string(groups.size() - kNamed) + " more");
  return std::string(groups.size() == 1 ? "placement group " : "placement groups ") +
         inWords(names) + " of pool " + map.pool(groups.front()->pool)->name;
}

// Prints one line per reason, with all groups that wait for that reason.
void printWaits(const ClusterMap& map, const std::vector<NeededGroup>& groups) {
  std::map<std::pair<PoolId, std::string>, std::vector<const NeededGroup*>> byReason;
  for (const auto& g : groups)
    if (!g.waits.empty()) byReason[{g.pool, g.waits}].push_back(&g);
  for (const auto& [reason, waiting] : byReason)
    std::cout << groupsText(map, waiting) << (waiting.size() == 1 ? " waits: " : " wait: ")
              << reason.second << "\n";
}

void printServed(const ClusterMap& map, const std::vector<NeededGroup>& groups) {
  std::vector<const NeededGroup*> all;
  std::vector<OsdId> primaries;
  size_t fewest = SIZE_MAX, joining = 0;
  for (const auto& g : groups) {
    all.push_back(&g);
    const PlacementGroup& pg = **map.group(g.pool, g.pg);
    if (std::ranges::find(primaries, pg.osds.front()) == primaries.end())
      primaries.push_back(pg.osds.front());
    fewest = std::min(fewest, pg.inSync());
    joining += pg.joining.size();
  }
  std::ranges::sort(primaries);
  std::cout << "nothing: " << groupsText(map, all) << (all.size() == 1 ? " is" : " are")
            << " served by " << inWords(primaries) << "; "
            << partsText(*map.pool(groups.front().pool), fewest)
            << (all.size() == 1 ? "" : " or more");
  if (joining > 0) std::cout << ", " << joining << " being brought up to date";
  std::cout << "\n";
}

nlohmann::json groupJson(const ClusterMap& map, const NeededGroup& g) {
  const PlacementGroup& pg = **map.group(g.pool, g.pg);
  std::vector<uint32_t> osds, joining;
  for (OsdId id : pg.osds) osds.push_back(id.value);
  for (OsdId id : pg.joining) joining.push_back(id.value);
  return {{"pg", groupName(g)},
          {"pool", map.pool(g.pool)->name},
          {"osds", osds},
          {"joining", joining},
          {"waits_on", g.waits.empty() ? nlohmann::json() : nlohmann::json(g.waits)}};
}

// Empty if the mount does not answer. A mount of an older release cannot tell, and gives none.
std::optional<client::Loss> lossOf(const std::string& point) {
  client::Loss lost;
  const auto ask = [&] {
    const int error = controlMount(point.c_str(), client::kLoss, &lost);
    return error == 0 || error == ENOTTY;
  };
  if (!askMountWithin(kAnswerWithin, ask, &lost, sizeof lost)) return std::nullopt;
  return lost;
}

std::string refusalText(const std::string& point, const client::Loss& lost) {
  const std::string refuses = "the mount " + quotedName(point) + " refuses all changes, because ";
  if (lost.changes == 0)
    return refuses + "a lock on inode " + std::to_string(lost.lock.ino.value) +
           " was lost (option strictlocks); stop the program that has this file open" +
           (lost.lock.pid != 0 ? ", which was opened by process " + std::to_string(lost.lock.pid)
                               : "");
  return refuses + "it has lost up to " + std::to_string(lost.changes) +
         (lost.changes == 1 ? " batched change" : " batched changes") +
         " with its session; stop the programs that were writing, check their latest files, and "
         "run: cairn reload " +
         quotedName(point);
}

bool report(const WhyOptions& o, const std::string& point, const WalkedFile& file,
            const ClusterMap& map, const std::vector<Blocker>& blockers,
            const std::vector<NeededGroup>& groups) {
  bool waits = !blockers.empty() ||
               std::ranges::any_of(groups, [](const auto& g) { return !g.waits.empty(); });
  const auto lost = waits ? std::nullopt : lossOf(point);
  const bool refuses = lost && !lost->allowChange();
  std::vector<LimitWait> limits;
  if (lost && S_ISREG(file.mode)) limits = limitWaitsOf(point, kAnswerWithin);
  waits = waits || refuses || !limits.empty();
  if (o.json) {
    nlohmann::json j = {{"inode", file.ino.value},
                        {"waits", waits},
                        {"mds", {{"answers", true}, {"waits_on", nullptr}}},
                        {"mounts", nlohmann::json::array()},
                        {"limits", nlohmann::json::array()},
                        {"groups", nlohmann::json::array()}};
    setName(j, "path", o.path);
    if (refuses)
      j["refusal"] = {{"lost_changes", lost->changes}, {"reason", refusalText(point, *lost)}};
    for (const auto& l : limits)
      j["limits"].push_back({{"limit", l.limit},
                             {"per_second", l.perSec},
                             {"waiting", l.waiting},
                             {"waits_on", l.text}});
    for (const auto& b : blockers) {
      j["mounts"].push_back(
          {{"host", b.host},
           {"pid", b.pid},
           {"holds", b.lock ? "file lock" : "lease"},
           {"process", b.process == 0 ? nlohmann::json() : nlohmann::json(b.process)},
           {"waited_ms", b.forMs},
           {"waits_on", textOf(b)}});
      setName(j["mounts"].back(), "mount", b.mount);
    }
    for (const auto& g : groups) j["groups"].push_back(groupJson(map, g));
    printJson(j);
  } else if (waits) {
    if (refuses) std::cout << "fails: " << refusalText(point, *lost) << "\n";
    for (const auto& b : blockers) std::cout << "waits: " << textOf(b) << "\n";
    for (const auto& l : limits) std::cout << "waits: " << l.text << "\n";
    printWaits(map, groups);
  } else if (groups.empty()) {
    std::cout << "nothing: the metadata server answers\n";
  } else {
    printServed(map, groups);
  }
  return waits;
}

Task<Result<bool>> whyOf(MdsConnection& connection, OsdCalls& osds, Env& env, const WhyOptions& o,
                         const std::string& point, const WalkedFile& file) {
  auto status = co_await connection.ask([](schema::MdsRequest::Builder b) { b.setStatus(); });
  CO_TRY(status);
  const ClusterView view = ClusterView::read(status->body<schema::MdsReply>().getStatus());
  auto blockers = co_await askBlockers(connection, file.ino);
  CO_TRY(blockers);
  std::vector<NeededGroup> groups;
  if (S_ISREG(file.mode)) {
    auto needed = co_await neededGroups(connection, view.map, file);
    CO_TRY(needed);
    groups = std::move(*needed);
  }
  std::vector<Task<void>> questions;
  for (NeededGroup& g : groups) {
    g.waits = mapSays(view, *view.map.pool(g.pool), **view.map.group(g.pool, g.pg));
    const PlacementGroup& pg = **view.map.group(g.pool, g.pg);
    if (!g.chunk || pg.osds.empty() || !isUp(view.map, pg.osds.front())) continue;
    if (g.waits.empty())
      questions.push_back(askPrimary(osds, view, g));
    else if (pg.inSync() >= view.map.pool(g.pool)->needed())
      questions.push_back(askForReads(osds, view, g));
  }
  co_await whenAll(env.reactor, std::move(questions));
  co_return report(o, point, file, view.map, *blockers, groups);
}

void reportMds(const WhyOptions& o, const Error& error) {
  if (o.json) {
    nlohmann::json j = {{"waits", true},
                        {"mds", {{"answers", false}, {"waits_on", error.message}}},
                        {"mounts", nlohmann::json::array()},
                        {"limits", nlohmann::json::array()},
                        {"groups", nlohmann::json::array()}};
    setName(j, "path", o.path);
    printJson(j);
  } else {
    std::cout << shownName(o.path) << " waits: " << printable(error.message) << "\n";
  }
}

Task<Result<void>> why(Env& env, const WhyOptions& o, bool& waits) {
  std::string path = o.path;
  constexpr int kMaxMounts = 40;
  for (int i = 0; i < kMaxMounts; ++i) {
    auto entry = enterMount(path);
    CO_TRY(entry);
    std::vector<Endpoint> servers = entry->servers;
    if (!o.target.data.empty() || !o.target.cluster.empty()) {
      auto others = o.target.endpoints();
      CO_TRY(others);
      servers = *others;
    }
    MdsConnection connection(env, servers);
    OsdCalls osds(env);
    Result<bool> found = false;
    auto walked = co_await walk(connection, *entry);
    if (!walked)
      found = fail(walked.error());
    else if (walked->elsewhere.empty())
      found = co_await whyOf(connection, osds, env, o, entry->point, walked->file);
    co_await osds.close();
    co_await connection.close();
    if (!found && found.error().code == Errc::kUnavailable) {
      reportMds(o, found.error());
      found = true;
    }
    CO_TRY(found);
    waits = *found;
    if (!walked || walked->elsewhere.empty()) co_return Result<void>{};
    path = walked->elsewhere;
  }
  co_return fail(Errc::kLoop, quotedName(o.path) + ": too many symbolic links");
}

}  // namespace

void addWhyCommand(CLI::App& app, int& exitCode) {
  auto o = std::make_shared<WhyOptions>();
  auto* c = app.add_subcommand("why", "What an operation on a path waits on, and since when");
  addTargetOptions(*c, o->target);
  c->add_option("PATH", o->path, "File or directory on a mount")->required();
  c->add_flag("--json", o->json, "Print JSON");
  c->callback([o, &exitCode] {
    bool waits = false;
    exitCode = runInWorld([&](Env& env, UringReactor&) { return why(env, *o, waits); },
                          o->target.keyFile());
    if (waits) exitCode = 1;
  });
}

}  // namespace cairn::tools
