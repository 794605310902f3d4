#include "tools/cairn/embedded_metrics.h"

#include <netdb.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <sstream>

#include "common/base/text.h"
#include "common/daemon/daemon.h"
#include "tools/cairn/metrics_port.h"
#include "tools/cairn/output.h"
#include "tools/cairn/volume.h"
#include "tools/cairn/whole_file.h"

namespace cairn::tools {
namespace {

constexpr const char* kMetricsName = "metrics.json";
constexpr const char* kTargetsName = "targets.json";

struct MetricsPlan {
  std::string address;  // empty: the metrics are off
  std::string targets;  // empty: DIR/targets.json, which moves with the directory
  std::map<std::string, uint16_t> ports;

  [[nodiscard]] std::string targetsPath(const Embedded& e) const {
    return targets.empty() ? e.path(kTargetsName) : targets;
  }
};

Result<MetricsPlan> loadMetricsPlan(const Embedded& e) {
  const std::string file = e.path(kMetricsName);
  std::ifstream in(file);
  if (!in && errno == ENOENT) return MetricsPlan{};
  if (!in) return fail(errnoError(errno, quotedName(file)));
  try {
    const auto j = nlohmann::json::parse(in);
    return MetricsPlan{j.at("address"), nameIn(j, "targets"), j.at("ports")};
  } catch (const nlohmann::json::exception&) {
    return fail(Errc::kCorrupt,
                quotedName(file) + ": damaged; delete it, then run: cairn up --metrics");
  }
}

// Empty if the file cannot be read.
std::string textOfFile(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

// Prometheus usually runs as another user, so everybody may read the file.
Result<void> publishJson(const std::string& path, const nlohmann::json& content,
                         WholeFile::Name name) {
  const std::string text = content.dump(2) + "\n";
  if (textOfFile(path) == text) return {};
  WholeFile file(path);
  TRY(file.open(WholeFile::IfExists::kReplace));
  if (::chmod((path + ".new").c_str(), 0644) != 0) return fail(errnoError(errno, quotedName(path)));
  TRY(file.append(text));
  return file.finish(name);
}

// The kind of each daemon that can serve metrics, by its name.
std::map<std::string, std::string> daemonKinds(const Embedded& e) {
  std::map<std::string, std::string> kinds{{"tierd", "tierd"}};
  for (const std::string& name : e.mdsNames()) kinds[name] = "mds";
  for (const EmbeddedOsd& osd : e.osds) kinds["osd" + std::to_string(osd.number)] = "osd";
  if (!e.mount.empty()) kinds["mount"] = "mount";
  for (const std::string& name : volume::exportsWithoutMetrics(e)) kinds[name] = "nbd";
  return kinds;
}

std::string clusterLabel(const Embedded& e) {
  return closestUtf8(Daemon::hostName() + ":" + normalPath(e.directory));
}

nlohmann::json targetsOf(const Embedded& e, const MetricsPlan& plan) {
  const bool everywhere = plan.address == "0.0.0.0" || plan.address == "::";
  const std::string host = everywhere ? Daemon::hostName() : plan.address;
  auto groups = nlohmann::json::array();
  for (const auto& [name, kind] : daemonKinds(e))
    if (plan.ports.contains(name))
      groups.push_back(
          {{"targets", {Endpoint{host, plan.ports.at(name)}.text()}},
           {"labels", {{"cluster", clusterLabel(e)}, {"daemon", kind}, {"instance", name}}}});
  return groups;
}

Result<void> checkOwnAddress(const std::string& address) {
  if (parseEndpoint(Endpoint{address, 1}.text()) &&
      address.find_first_of(".:") != std::string::npos &&  // "9100" would mean 0.0.35.140
      canListen({address, 0}, AI_NUMERICHOST))
    return {};
  return fail(Errc::kInvalid, "--metrics " + quotedName(address) +
                                  ": not an IP address of this machine; give one without a port, "
                                  "0.0.0.0 for all of them, or off");
}

// A slip such as `--metrics-targets DIR/embedded.json` must not replace a file.
Result<void> checkNewTargets(const Embedded& e, const std::string& path) {
  const std::string option = "--metrics-targets " + quotedName(path);
  if (!path.ends_with(".json"))
    return fail(Errc::kInvalid, option + ": Prometheus needs a name that ends in .json");
  const std::filesystem::path directory = std::filesystem::path(path).parent_path();
  if (std::error_code ec; std::filesystem::equivalent(directory, e.directory, ec))
    return fail(Errc::kInvalid, option + ": in the cluster's directory, it must be targets.json");
  const std::string ours = "\"cluster\": " + nlohmann::json(clusterLabel(e)).dump() + ",";
  if (::access(path.c_str(), F_OK) == 0 && !textOfFile(path).contains(ours))
    return fail(Errc::kExists,
                option + ": exists, and does not list this cluster; choose another name");
  return {};
}

// The daemons' addresses and the targets' path that the user wants.
Result<MetricsPlan> askedPlan(const Embedded& e, MetricsPlan plan, const MetricsOptions& asked) {
  const std::string before = plan.address;
  if (!asked.address.empty()) plan.address = asked.address == "off" ? "" : asked.address;
  if (plan.address.empty() && !asked.targets.empty())
    return fail(Errc::kInvalid, "--metrics-targets: the metrics are off; turn them on: --metrics");
  if (!asked.targets.empty()) {
    const std::string path = normalPath(asked.targets);
    const bool usual = path == e.path(kTargetsName);
    if (!usual && path != plan.targets) TRY(checkNewTargets(e, path));
    plan.targets = usual ? "" : path;
  }
  if (plan.address == before) return plan;
  if (!plan.address.empty()) TRY(checkOwnAddress(plan.address));
  for (const auto& [name, kind] : daemonKinds(e))
    if (DaemonProcess(e, name).running())
      return fail(Errc::kBusy,
                  "--metrics: the daemons take this setting at their start; stop them first: "
                  "cairn down --data " +
                      quotedName(e.directory) + ", then run this again");
  return plan;
}

// A daemon keeps its port, unless the cluster has since chosen that port for a new daemon.
Result<void> assignPorts(const Embedded& e, MetricsPlan& plan) {
  auto kinds = daemonKinds(e);
  // A mount or export that an older release has started serves no metrics. Listing it would fire
  // an alert.
  std::erase_if(kinds, [&](const auto& entry) {
    const auto& [name, kind] = entry;
    return (kind == "mount" || kind == "nbd") && !plan.ports.contains(name) &&
           DaemonProcess(e, name).running();
  });
  std::set<uint16_t> taken(e.mdsPorts.begin(), e.mdsPorts.end());
  for (const EmbeddedOsd& osd : e.osds) taken.insert(osd.port);
  std::erase_if(plan.ports, [&](const auto& entry) {
    return !kinds.contains(entry.first) || !taken.insert(entry.second).second;
  });
  for (const auto& [name, kind] : kinds)
    while (!plan.ports.contains(name)) {
      auto port = freePort();
      TRY(port);
      if (taken.insert(*port).second) plan.ports[name] = *port;
    }
  return {};
}

}  // namespace

Result<void> updateMetrics(const Embedded& e, const MetricsOptions& asked) {
  const auto before = loadMetricsPlan(e);
  TRY(before);
  auto plan = askedPlan(e, *before, asked);
  TRY(plan);
  const std::string file = e.path(kMetricsName), targets = plan->targetsPath(e);
  if (plan->address.empty()) {
    if (before->address.empty()) return {};
    ::unlink(targets.c_str());
    if (::unlink(file.c_str()) != 0) return fail(errnoError(errno, quotedName(file)));
    return {};
  }
  TRY(assignPorts(e, *plan));
  const bool byUser = !asked.address.empty() || !asked.targets.empty();
  // A sync can take long, and `cairn up` makes the other updates again after a power cut.
  const auto name = byUser ? WholeFile::Name::kDurable : WholeFile::Name::kUnsynced;
  if (auto written = publishJson(targets, targetsOf(e, *plan), name); !written) {
    const std::string why =
        "the targets for Prometheus cannot be written: " + written.error().message +
        "; name another file with --metrics-targets";
    if (byUser) return fail(Errc::kInvalid, why);
    std::cerr << "note: " << printable(why) << "\n";
  }
  nlohmann::json j = {{"address", plan->address}, {"ports", plan->ports}};
  setName(j, "targets", plan->targets);
  TRY(publishJson(file, j, name));
  if (!before->address.empty() && before->targets != plan->targets)
    ::unlink(before->targetsPath(e).c_str());
  if (byUser) step("the targets for Prometheus are in " + quotedName(targets));
  return {};
}

Result<std::string> metricsListen(const Embedded& e, const std::string& name) {
  const auto plan = loadMetricsPlan(e);
  TRY(plan);
  const auto port = plan->ports.find(name);
  return port == plan->ports.end() ? "" : Endpoint{plan->address, port->second}.text();
}

std::vector<uint16_t> metricsPorts(const Embedded& e) {
  std::vector<uint16_t> ports;
  if (const auto plan = loadMetricsPlan(e))
    for (const auto& [name, port] : plan->ports) ports.push_back(port);
  return ports;
}

}  // namespace cairn::tools
