// `cairn top`: the current load of daemons and mounts. They report counters with every heartbeat,
// and this command computes rates from two samples.
#include "tools/cairn/top.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <functional>
#include <iostream>
#include <thread>

#include "common/config/config.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/command.h"
#include "tools/cairn/looks.h"
#include "tools/cairn/output.h"
#include "tools/cairn/top_by.h"

namespace cairn::tools {

namespace {

constexpr size_t kMostMounts = 20;  // on a terminal

nlohmann::json loadJson(const Load& l) {
  if (!l.known) return nullptr;
  return {{"ops_per_sec", l.ops},
          {"latency_ms", l.latencyMs},
          {"read_bytes_per_sec", l.readBytes},
          {"written_bytes_per_sec", l.writtenBytes}};
}

std::vector<std::string> row(std::vector<std::string> names, const Load& l, bool data) {
  auto text = [&](const char* format, double value) {
    char out[32];
    std::snprintf(out, sizeof out, format, value);
    return l.known ? std::string(out) : "-";
  };
  auto bytes = [&](double value) {
    return l.known ? formatBytes(static_cast<uint64_t>(value)) : "-";
  };
  names.push_back(text("%.0f", l.ops));
  names.push_back(text("%.2f ms", l.latencyMs));
  if (data) {
    names.push_back(bytes(l.readBytes));
    names.push_back(bytes(l.writtenBytes));
  }
  return names;
}

void printLoad(const ClusterView& v, const AllLooks& looks, size_t mostMounts) {
  std::cout << "health   " << v.health << "\n\n";
  std::vector<std::vector<std::string>> mds = {{"MDS", "ADDRESS", "REQUESTS/S", "LATENCY"}};
  for (const auto& m : v.mds)
    mds.push_back(row({std::to_string(m.id), m.addr}, looks.at({'m', m.id}).load(), false));
  printTable(mds);
  std::vector<std::vector<std::string>> osds = {
      {"OSD", "HOST", "REQUESTS/S", "LATENCY", "READ/S", "WRITTEN/S"}};
  for (const auto& [id, a] : v.osdActivity)
    osds.push_back(row({std::to_string(id.value), v.map.osd(id)->host},
                       looks.at({'o', id.value}).load(), true));
  std::cout << "\n";
  printTable(osds);
  std::vector<std::pair<Load, const ClusterView::Client*>> busiest;
  for (const auto& c : v.clients) busiest.emplace_back(looks.at({'c', c.id}).load(), &c);
  std::ranges::sort(busiest, [](const auto& a, const auto& b) {
    return a.first.ops != b.first.ops ? a.first.ops > b.first.ops : a.second < b.second;
  });
  std::vector<std::vector<std::string>> mounts = {
      {"MOUNT", "HOST", "CALLS/S", "LATENCY", "READ/S", "WRITTEN/S"}};
  for (size_t i = 0; i < std::min(busiest.size(), mostMounts); ++i)
    mounts.push_back(row({shownName(busiest[i].second->mount), busiest[i].second->host},
                         busiest[i].first, true));
  std::cout << "\n";
  if (!busiest.empty()) printTable(mounts);
  if (busiest.size() > mostMounts)
    std::cout << "and " << busiest.size() - mostMounts << " less busy ones\n";
}

// Without --count, repeats until interrupted on a terminal, and prints once elsewhere. On a
// terminal, an error after the first sample takes the place of one update.
int top(const TopOptions& o) {
  const bool terminal = ::isatty(STDOUT_FILENO) == 1 && !o.json;
  const unsigned count = o.count != 0 ? o.count : terminal ? 0 : 1;
  if (!o.by.empty()) return topBy(o, terminal, count);
  AllLooks looks;
  for (unsigned update = 0;; ++update) {
    const int code = withClusterView(o.target, [&](const ClusterView& v) -> Result<void> {
      noteAll(v, std::chrono::seconds(o.interval), looks);
      if (update == 0) return {};
      if (terminal) std::cout << "\033[H\033[2J";
      if (o.json)
        printJson(topJson(v, looks));
      else
        printLoad(v, looks, terminal ? kMostMounts : v.clients.size());
      std::cout << std::flush;
      return {};
    });
    if (code != 0 && (update == 0 || !terminal)) return code;
    if (count != 0 && update == count) return code;
    std::this_thread::sleep_for(std::chrono::seconds(o.interval));
  }
}

}  // namespace

void noteAll(const ClusterView& v, Duration waited, AllLooks& looks) {
  for (const auto& m : v.mds) looks[{'m', m.id}].note(m.activity, waited);
  for (const auto& [id, a] : v.osdActivity) looks[{'o', id.value}].note(a, waited);
  for (const auto& c : v.clients) looks[{'c', c.id}].note(c.activity, waited);
}

nlohmann::json topJson(const ClusterView& v, const AllLooks& looks) {
  nlohmann::json j = {{"health", v.health},
                      {"mds", nlohmann::json::array()},
                      {"osds", nlohmann::json::array()},
                      {"mounts", nlohmann::json::array()}};
  for (const auto& m : v.mds)
    j["mds"].push_back(
        {{"id", m.id}, {"addr", m.addr}, {"load", loadJson(looks.at({'m', m.id}).load())}});
  for (const auto& [id, a] : v.osdActivity)
    j["osds"].push_back({{"id", id.value}, {"load", loadJson(looks.at({'o', id.value}).load())}});
  for (const auto& c : v.clients) {
    j["mounts"].push_back(
        {{"id", c.id}, {"host", c.host}, {"load", loadJson(looks.at({'c', c.id}).load())}});
    setName(j["mounts"].back(), "mount", c.mount);
  }
  return j;
}

void forgetAbsent(const ClusterView& v, AllLooks& looks) {
  AllLooks present;
  for (const auto& m : v.mds) present.insert(looks.extract({'m', m.id}));
  for (const auto& [id, a] : v.osdActivity) present.insert(looks.extract({'o', id.value}));
  for (const auto& c : v.clients) present.insert(looks.extract({'c', c.id}));
  looks = std::move(present);
}

void addTopCommand(CLI::App& app, int& exitCode) {
  auto* c = app.add_subcommand("top", "Live load of daemons and mounts");
  auto o = std::make_shared<TopOptions>();
  addTargetOptions(*c, o->target);
  c->add_flag("--json", o->json, "Print JSON");
  c->add_option("--interval", o->interval, "Seconds between updates (default: 2)")
      ->check(CLI::Range(1, 3600))
      ->type_name("SEC");
  c->add_option("--count", o->count,
                "Number of updates (default: until interrupted, or once where standard output is "
                "not a terminal)")
      ->check(CLI::Range(1, 1'000'000))
      ->type_name("N");
  auto* by = c->add_option("--by", o->by, "Show who or what causes the load, over all mounts")
                 ->check(CLI::IsMember(kTopGroupings));
  c->add_option("--sort", o->sort, "The column that orders the rows of --by (default: requests)")
      ->check(CLI::IsMember(
          std::vector<std::string>{"requests", "metadata", "read", "written", "latency"}))
      ->needs(by);
  c->callback([o, &exitCode] { exitCode = top(*o); });
}

}  // namespace cairn::tools
