// `cairn status`, `cairn df`, `cairn osd ls`, `cairn pool ls`: the current state of the cluster.
#include "tools/cairn/status.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <iostream>
#include <set>
#include <thread>

#include "common/base/text.h"
#include "common/cluster/capacity.h"
#include "common/config/config.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/command.h"
#include "tools/cairn/output.h"
#include "tools/cairn/pool_show.h"

namespace cairn::tools {

void addOsdAdminCommands(CLI::App& osd, int& exitCode);
void addOsdAddCommand(CLI::App& osd, int& exitCode);
void addOsdDisksCommand(CLI::App& osd, int& exitCode);
void addOsdMaintenanceCommand(CLI::App& osd, int& exitCode);

namespace {

std::string percent(uint64_t part, uint64_t whole) {
  return whole == 0 ? "-" : std::to_string(part * 100 / whole) + " %";
}

// 1 for 1 TiB; with a star if it was set by hand.
std::string weightText(const OsdEntry& o) {
  char text[32];
  std::snprintf(text, sizeof text, "%.4g%s", o.weight / 65536.0, o.fixedWeight ? " *" : "");
  return text;
}

std::string versionText(const std::string& version) {
  return version.empty() ? "-" : version;
}

std::vector<std::vector<std::string>> osdTable(const ClusterView& v) {
  std::vector<std::vector<std::string>> rows = {{"OSD", "ADDRESS", "HOST", "CLASS", "STATE",
                                                 "WEIGHT", "USED", "SIZE", "USE", "BAD BLOCKS",
                                                 "VERSION"}};
  const bool racks =
      std::ranges::any_of(v.map.osds, [](const auto& o) { return !o.second.rack.empty(); });
  if (racks) rows.back().emplace_back("RACK");
  for (const auto& [id, o] : v.map.osds) {
    const auto disk = v.disks.find(id);
    rows.push_back({std::to_string(id.value), o.addr, o.host, className(o.deviceClass),
                    osdStateText(o), weightText(o), formatBytes(o.bytesUsed),
                    formatBytes(o.bytesTotal), percent(o.bytesUsed, o.bytesTotal),
                    std::to_string(disk == v.disks.end() ? 0 : disk->second.badBlocks),
                    versionText(v.versionOf(id))});
    if (racks) rows.back().push_back(o.rack.empty() ? "-" : o.rack);
  }
  return rows;
}

std::string groups(const PgCounts& n) {
  std::string text = std::to_string(n.clean) + " clean";
  if (n.degraded != 0) text += ", " + std::to_string(n.degraded) + " degraded";
  if (n.recovering != 0) text += ", " + std::to_string(n.recovering) + " recovering";
  if (n.unavailable != 0) text += ", " + std::to_string(n.unavailable) + " unavailable";
  return text;
}

std::vector<std::vector<std::string>> poolTable(const ClusterView& v) {
  std::vector<std::vector<std::string>> rows = {
      {"POOL", "REDUNDANCY", "CLASS", "CHUNKS", "DATA", "MIN-SIZE", "DOMAIN", "PLACEMENT GROUPS"}};
  for (const auto& p : v.pools) {
    const uint16_t perDomain = v.map.pools.at(p.id).perDomain;
    rows.push_back({p.name, p.redundancy, classText(v.map.pools.at(p.id)), std::to_string(p.chunks),
                    formatBytes(p.bytes), std::to_string(p.minSize),
                    (perDomain == 1 ? "" : std::to_string(perDomain) + "/") + p.failureDomain,
                    groups(p.pgs)});
  }
  return rows;
}

// Prints nothing if no pool uses compression.
void printCompression(const ClusterView& v) {
  std::vector<std::vector<std::string>> rows = {
      {"POOL", "COMPRESSION", "ORIGINAL", "STORED", "SAVED"}};
  for (const auto& p : v.pools) {
    const auto [original, stored] = p.compressed;
    if (p.compression == Compression::kNone && stored == 0) continue;
    rows.push_back({p.name, std::string(compressionName(p.compression)), formatBytes(original),
                    formatBytes(stored),
                    stored <= original ? formatBytes(original - stored)
                                       : "-" + formatBytes(stored - original)});
  }
  if (rows.size() == 1) return;
  std::cout << "\n";
  printTable(rows);
}

// The names of the daemons that are up, grouped by a field of their reports.
template <class Field>
std::map<Field, std::vector<std::string>> daemonsBy(const ClusterView& v, Field Activity::* field) {
  std::map<Field, std::vector<std::string>> names;
  for (const auto& m : v.mds)
    if (!m.host.empty()) names[m.activity.*field].push_back("mds." + std::to_string(m.id));
  for (const auto& [id, osd] : v.osdActivity)
    names[osd.*field].push_back("osd." + std::to_string(id.value));
  return names;
}

void printFirstNames(const std::string& heading, const std::vector<std::string>& names) {
  constexpr size_t kMostNames = 8;
  std::cout << heading;
  for (size_t i = 0; i < std::min(names.size(), kMostNames); ++i)
    std::cout << (i == 0 ? ": " : ", ") << names[i];
  if (names.size() > kMostNames) std::cout << " and " << names.size() - kMostNames << " more";
  std::cout << "\n";
}

// One line for each disk key of the daemons that are up. Prints nothing if none of them encrypts.
void printDiskKeys(const ClusterView& v) {
  const auto users = daemonsBy(v, &Activity::diskKey);
  if (users.size() == 1 && users.contains("")) return;
  for (const auto& [key, names] : users)
    printFirstNames(
        "disks    " + (key.empty() ? "not encrypted" : "encrypted with key " + printable(key)),
        names);
}

void printEmulatedRings(const ClusterView& v) {
  std::vector<std::string> names = daemonsBy(v, &Activity::emulatedRing)[true];
  for (const auto& c : v.clients)
    if (c.activity.emulatedRing) names.push_back("client " + std::to_string(c.id));
  if (!names.empty())
    printFirstNames("speed    lower without io_uring (see cairn-install(7))", names);
}

// Describes the state of the cluster's key, and the remaining steps to secure the cluster.
std::string keyText(const ClusterView::Connections& c) {
  if (c.keyFile.empty())
    return "none: every user and machine that reaches the ports can read and change all files.\n"
           "         Embedded clusters get one with: cairn down; cairn up --secure. Others: see "
           "cairn-mds(8)";
  const std::string text = std::to_string(c.proven + c.encrypted) + " connections with it (" +
                           std::to_string(c.encrypted) + " encrypted), " + std::to_string(c.open) +
                           " without";
  if (c.keyRequired) return text;
  return text + (c.open == 0 ? "; all have it: remove key_required = false and restart the daemons"
                             : "; not required yet");
}

// Empty if all daemons and mounts are of one release.
std::string mixedReleases(const ClusterView& v) {
  std::set<std::string> releases;
  for (const auto& m : v.mds)
    if (!m.host.empty()) releases.insert(m.activity.version);
  for (const auto& [id, o] : v.osdActivity) releases.insert(o.version);
  for (const auto& t : v.tierds) releases.insert(t.version);
  for (const auto& c : v.clients)
    if (c.heard) releases.insert(c.activity.version);
  if (releases.size() < 2) return "";
  std::string text;
  for (const auto& release : releases)
    if (!release.empty()) text += (text.empty() ? "" : ", ") + release;
  return printable(text) + (releases.contains("") ? " and older ones" : "") +
         " run together: restart the older daemons and mounts";
}

Result<void> showStatus(const ClusterView& v) {
  std::cout << "cluster  " << v.map.cluster.text() << "  (map epoch " << v.map.epoch.value << ")\n";
  std::cout << "health   " << v.health << "\n";
  for (const auto& p : v.problems) std::cout << "         - " << printable(p) << "\n";
  for (const auto& n : v.notices) std::cout << "notice   " << printable(n) << "\n";
  if (v.connections) std::cout << "key      " << keyText(*v.connections) << "\n";
  printDiskKeys(v);
  printEmulatedRings(v);
  std::cout << "inodes   " << v.inodes;
  if (v.garbageChunks != 0) std::cout << ", " << v.garbageChunks << " deleted chunks being freed";
  std::cout << "\n";
  if (const auto& r = v.recovery; r.chunksLeft != 0)
    std::cout << "recovery " << r.chunksLeft << " chunks (" << formatBytes(r.bytesLeft)
              << ") left, at " << formatBytes(r.bytesPerSec) << "/s\n";
  if (const std::string mixed = mixedReleases(v); !mixed.empty())
    std::cout << "releases " << mixed << "\n";
  if (v.map.rebalancePaused)
    std::cout << "moves    paused; continue with: cairn osd rebalance resume\n";
  std::cout << "\n";
  std::vector<std::vector<std::string>> mds = {{"MDS", "ADDRESS", "ROLE", "VERSION"}};
  for (const auto& m : v.mds)
    mds.push_back({std::to_string(m.id), m.addr, m.role,
                   m.host.empty() ? "-" : versionText(m.activity.version)});
  printTable(mds);
  std::cout << "\n";
  printTable(osdTable(v));
  std::cout << "\n";
  printTable(poolTable(v));
  if (!v.tierds.empty()) {
    std::cout << "\n";
    std::vector<std::vector<std::string>> rows = {{"TIERD ON", "PROCESS", "VERSION"}};
    for (const auto& t : v.tierds)
      rows.push_back({t.host, std::to_string(t.pid), versionText(t.version)});
    printTable(rows);
  }
  if (!v.clients.empty()) {
    std::cout << "\n";
    std::vector<std::vector<std::string>> rows = {
        {"CLIENT", "HOST", "MOUNT", "ADDRESS", "VERSION"}};
    for (const auto& c : v.clients)
      rows.push_back({std::to_string(c.id), c.host, shownName(c.mount), c.addr,
                      versionText(c.activity.version)});
    printTable(rows);
  }
  return {};
}

nlohmann::json poolSpace(const ClusterView& v, const PoolView& p) {
  const Capacity space = capacity(v.map, *v.map.pool(p.id));
  return {{"name", p.name},
          {"redundancy", p.redundancy},
          {"bytes_total", space.bytesTotal},
          {"bytes_free", space.bytesFree},
          {"bytes", p.bytes},
          {"compression", p.compressionJson()},
          {"chunks", p.chunks}};
}

Result<void> showDf(const ClusterView& v, bool asJson) {
  const nlohmann::json j = dfJson(v);
  if (asJson) {
    printJson(j);
    return {};
  }
  const uint64_t total = j["raw_bytes_total"], used = j["raw_bytes_used"];
  std::cout << "raw space  " << formatBytes(used) << " of " << formatBytes(total) << " used ("
            << percent(used, total) << ")\n\n";
  std::vector<std::vector<std::string>> rows = {
      {"POOL", "REDUNDANCY", "SIZE", "FREE", "CHUNKS", "DATA"}};
  for (const auto& p : j["pools"])
    rows.push_back({p["name"], p["redundancy"], formatBytes(p["bytes_total"]),
                    formatBytes(p["bytes_free"]), std::to_string(p["chunks"].get<uint64_t>()),
                    formatBytes(p["bytes"])});
  printTable(rows);
  printCompression(v);
  return {};
}

struct ShowOptions {
  Target target;
  bool json = false, watch = false, check = false;
};

// For monitoring: prints the health and all problems on one line.
void showHealth(const ClusterView& v) {
  std::string line = v.health;
  for (size_t i = 0; i < v.problems.size(); ++i) line += (i == 0 ? ": " : "; ") + v.problems[i];
  std::cout << printable(line) << "\n";
}

// The progress of recovery, relative to the largest backlog seen while watching (`most`).
std::string progress(const ClusterView& v, uint64_t& most) {
  constexpr size_t kBar = 40;
  const auto& r = v.recovery;
  most = r.chunksLeft == 0 ? 0 : std::max(most, r.chunksLeft);
  if (most == 0) return "nothing to recover";
  const size_t done = static_cast<size_t>((most - r.chunksLeft) * kBar / most);
  std::string line = "[" + std::string(done, '#') + std::string(kBar - done, '.') + "] " +
                     std::to_string((most - r.chunksLeft) * 100 / most) + " %, " +
                     formatBytes(r.bytesLeft) + " left";
  if (r.bytesPerSec != 0)
    line += " at " + formatBytes(r.bytesPerSec) + "/s, about " +
            std::to_string(r.bytesLeft / r.bytesPerSec + 1) + " s";
  return line;
}

// Redraws the page on a terminal. Elsewhere prints one line or one JSON document per update.
int watchStatus(const ShowOptions& o) {
  const bool terminal = ::isatty(STDOUT_FILENO) == 1;
  uint64_t most = 0;
  for (bool first = true;; first = false) {
    const int code = withClusterView(o.target, [&](const ClusterView& v) -> Result<void> {
      if (o.json) {
        std::cout << v.json().dump(-1, ' ', false, nlohmann::json::error_handler_t::replace)
                  << std::endl;
      } else if (terminal) {
        std::cout << "\033[H\033[2J";
        TRY(showStatus(v));
        std::cout << "\n" << progress(v, most) << std::endl;
      } else {
        PgCounts sum;
        for (const auto& p : v.pools) {
          sum.clean += p.pgs.clean;
          sum.recovering += p.pgs.recovering;
          sum.degraded += p.pgs.degraded;
          sum.unavailable += p.pgs.unavailable;
        }
        std::cout << v.health << ", " << groups(sum) << ", " << progress(v, most);
        // "ok" alone would not show a problem such as data that cannot move.
        if (v.health == "ok")
          for (const auto& p : v.problems) std::cout << "; " << printable(p);
        std::cout << std::endl;
      }
      return {};
    });
    // A person can wait out a restart of the MDS. A script relies on the exit code.
    if (code != 0 && (first || !terminal || o.json)) return code;
    std::this_thread::sleep_for(1s);
  }
}

std::shared_ptr<ShowOptions> addShowOptions(CLI::App& c) {
  auto o = std::make_shared<ShowOptions>();
  addTargetOptions(c, o->target);
  c.add_flag("--json", o->json, "Print JSON");
  return o;
}

}  // namespace

bool needsAttention(const ClusterView& v) {
  return v.health != "ok" || !v.problems.empty();
}

std::vector<std::string> adviceLines(const ClusterView& v) {
  std::vector<std::string> lines;
  if (v.connections && (v.connections->keyFile.empty() || !v.connections->keyRequired))
    lines.push_back("key: " + keyText(*v.connections));
  if (const std::string mixed = mixedReleases(v); !mixed.empty())
    lines.push_back("releases " + mixed);
  return lines;
}

std::string osdStateText(const OsdEntry& o) {
  return std::string(o.up ? "up" : "down") +
         (o.in        ? ", in"
          : o.autoOut ? ", lost"
                      : ", out") +
         (o.inMaintenance() ? ", maintenance" : "");
}

nlohmann::json dfJson(const ClusterView& v) {
  uint64_t total = 0, used = 0;
  for (const auto& [id, o] : v.map.osds)
    if (o.in) {
      total += o.bytesTotal;
      used += o.bytesUsed;
    }
  nlohmann::json j = {{"raw_bytes_total", total},
                      {"raw_bytes_used", used},
                      {"inodes", v.inodes},
                      {"pools", nlohmann::json::array()}};
  for (const auto& p : v.pools) j["pools"].push_back(poolSpace(v, p));
  return j;
}

void addStatusCommand(CLI::App& app, int& exitCode) {
  auto* c = app.add_subcommand("status", "Show the health of the cluster");
  auto o = addShowOptions(*c);
  auto* watch = c->add_flag("--watch", o->watch, "Show it again every second, until interrupted");
  c->add_flag("--check", o->check,
              "For monitoring: print one line, and exit with 1 if anything is wrong")
      ->excludes(watch);
  c->callback([o, &exitCode] {
    if (o->watch) {
      exitCode = watchStatus(*o);
      return;
    }
    bool wrong = false;
    exitCode = withClusterView(o->target, [&](const ClusterView& v) -> Result<void> {
      wrong = needsAttention(v);
      if (o->json)
        printJson(v.json());
      else if (o->check)
        showHealth(v);
      else
        return showStatus(v);
      return {};
    });
    if (o->check && wrong) exitCode = 1;
  });
}

void addDfCommand(CLI::App& app, int& exitCode) {
  auto* c = app.add_subcommand("df", "Capacity");
  auto o = addShowOptions(*c);
  c->callback([o, &exitCode] {
    exitCode = withClusterView(o->target, [&](const ClusterView& v) { return showDf(v, o->json); });
  });
}

void addOsdCommand(CLI::App& app, int& exitCode) {
  auto* osd = app.add_subcommand("osd", "Object storage daemons");
  osd->require_subcommand(1);
  addOsdAdminCommands(*osd, exitCode);
  addOsdAddCommand(*osd, exitCode);
  addOsdDisksCommand(*osd, exitCode);
  addOsdMaintenanceCommand(*osd, exitCode);
  auto* ls = osd->add_subcommand("ls", "List them");
  auto o = addShowOptions(*ls);
  ls->callback([o, &exitCode] {
    exitCode = withClusterView(o->target, [&](const ClusterView& v) -> Result<void> {
      if (o->json)
        printJson(v.json()["osds"]);
      else
        printTable(osdTable(v));
      return {};
    });
  });
}

void addPoolLs(CLI::App& pool, int& exitCode) {
  auto* ls = pool.add_subcommand("ls", "List them");
  auto o = addShowOptions(*ls);
  ls->callback([o, &exitCode] {
    exitCode = withClusterView(o->target, [&](const ClusterView& v) -> Result<void> {
      if (o->json) {
        printJson(v.json()["pools"]);
      } else {
        printTable(poolTable(v));
        printCompression(v);
      }
      return {};
    });
  });
}

}  // namespace cairn::tools
