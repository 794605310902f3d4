// `cairn osd disks`: the physical devices behind the OSDs, and their condition.
#include <CLI/CLI.hpp>
#include <iostream>

#include "common/base/text.h"
#include "common/cluster/device_class.h"
#include "common/cluster/disk_report.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/output.h"

namespace cairn::tools {
namespace disks_command {
namespace {

using nlohmann::json;
using Figure = SmartData::Figure;

struct Options {
  Target target;
  bool asJson = false;
};

struct OsdDisks {
  OsdEntry osd;
  DiskReport report;
  bool heard = false, slow = false;
  std::string warning;

  [[nodiscard]] Figure latency(uint64_t us) const {
    return osd.up && us != 0 ? static_cast<int64_t>(us) : Figure();
  }
  [[nodiscard]] Figure ioErrors() const {
    return heard ? static_cast<int64_t>(report.ioErrors) : Figure();
  }
};

Task<Result<std::vector<OsdDisks>>> fetchDisks(MdsConnection& mds) {
  const auto view = co_await fetchView(mds);
  CO_TRY(view);
  std::vector<OsdDisks> all;
  uint32_t next = 0;
  do {
    auto answer = co_await mds.ask([&](auto request) { request.setDisks(next); });
    CO_TRY(answer);
    const auto reply = answer->body<schema::MdsReply>();
    if (!reply.isDisks()) co_return fail(unreadableAnswer());
    for (auto e : reply.getDisks().getOsds())
      if (const OsdEntry* osd = view->map.osd(OsdId(e.getId())))
        all.push_back(
            {*osd, DiskReport::read(e.getReport()), e.getHeard(), e.getSlow(), e.getWarning()});
    next = reply.getDisks().getNext();
  } while (next != 0);
  co_return all;
}

std::string verdictOf(const SmartData& smart) {
  if (!smart.whyFailing().empty()) return "failing";
  return smart.worn() ? "worn" : "ok";
}

json figureJson(Figure figure) {
  return figure ? json(*figure) : json();
}

json smartJson(const SmartData& s) {
  return {{"verdict", verdictOf(s)},
          {"passed", !s.failed},
          {"age_seconds", s.ageSec},
          {"celsius", figureJson(s.celsius)},
          {"wear_percent", figureJson(s.wearPercent)},
          {"reallocated_sectors", figureJson(s.reallocated)},
          {"pending_sectors", figureJson(s.pending)},
          {"media_errors", figureJson(s.mediaErrors)}};
}

json disksJson(const OsdDisks& d) {
  json devices = json::array();
  for (const auto& [label, smart] : d.report.devices)
    devices.push_back({{"name", label.name},
                       {"model", label.model},
                       {"serial", label.serial},
                       {"smart", smart ? smartJson(*smart) : json()}});
  return {{"osd", d.osd.id.value},
          {"host", d.osd.host},
          {"class", className(d.osd.deviceClass)},
          {"up", d.osd.up},
          {"read_us", figureJson(d.latency(d.report.readUs))},
          {"write_us", figureJson(d.latency(d.report.writeUs))},
          {"service_us", figureJson(d.latency(d.report.serviceUs))},
          {"io_errors", figureJson(d.ioErrors())},
          {"slow", d.slow},
          {"warning", d.warning.empty() ? json() : json(d.warning)},
          {"devices", devices}};
}

std::string figureCell(Figure figure, const char* unit = "") {
  return figure ? std::to_string(*figure) + unit : "-";
}

std::string latencyCell(Figure us) {
  return us >= 10'000 ? figureCell(*us / 1000, "ms") : figureCell(us, "us");
}

std::vector<std::string> deviceRow(const OsdDisks& d, const DiskDevice& device) {
  const auto text = [](const std::string& t) { return t.empty() ? "-" : printable(t); };
  const SmartData s = device.smart.value_or(SmartData());
  std::string verdict = device.smart ? verdictOf(s) : "-";
  if (const auto hours = s.ageSec * 1s / 1h; hours != 0)
    verdict += " (" + std::to_string(hours) + "h ago)";
  const char* state = d.slow ? "slow" : "up";
  return {std::to_string(d.osd.id.value),
          text(d.osd.host),
          d.osd.up ? state : "down",
          text(device.label.name),
          text(device.label.model),
          text(device.label.serial),
          latencyCell(d.latency(d.report.readUs)),
          latencyCell(d.latency(d.report.writeUs)),
          figureCell(d.ioErrors()),
          verdict,
          figureCell(s.celsius, "C"),
          figureCell(s.wearPercent, "%"),
          figureCell(s.reallocated),
          figureCell(s.pending),
          figureCell(s.mediaErrors)};
}

void printDisks(const std::vector<OsdDisks>& all) {
  std::vector<std::vector<std::string>> rows{{"OSD", "HOST", "STATE", "DEVICE", "MODEL", "SERIAL",
                                              "READ", "WRITE", "ERRORS", "SMART", "TEMP", "WEAR",
                                              "REALLOC", "PENDING", "MEDIA"}};
  for (const OsdDisks& d : all) {
    if (d.report.devices.empty()) rows.push_back(deviceRow(d, {}));
    for (const DiskDevice& device : d.report.devices) rows.push_back(deviceRow(d, device));
  }
  printTable(rows);
  const auto hasSmart = [](const OsdDisks& d) {
    return std::ranges::any_of(d.report.devices, [](auto& one) { return one.smart.has_value(); });
  };
  if (!all.empty() && std::ranges::none_of(all, hasSmart))
    std::cout << "no SMART data: it needs physical disks and smartmontools; see cairn-disks(7)\n";
  for (const OsdDisks& d : all) {
    if (!d.warning.empty()) std::cout << printable(d.warning) << "\n";
    if (d.osd.up && !d.heard)
      std::cout << "osd." << d.osd.id.value
                << " has not reported its disk; if this lasts, upgrade it\n";
  }
}

Task<Result<void>> showDisks(MdsConnection& mds, bool asJson) {
  const auto all = co_await fetchDisks(mds);
  CO_TRY(all);
  if (asJson) {
    json list = json::array();
    for (const OsdDisks& d : *all) list.push_back(disksJson(d));
    printJson(list);
  } else {
    printDisks(*all);
  }
  co_return {};
}

}  // namespace
}  // namespace disks_command

void addOsdDisksCommand(CLI::App& osd, int& exitCode) {
  auto* c = osd.add_subcommand("disks", "Show their disks: serial numbers, latency and SMART");
  const auto o = std::make_shared<disks_command::Options>();
  addTargetOptions(*c, o->target);
  c->add_flag("--json", o->asJson, "Print JSON");
  c->callback([o, &exitCode] {
    exitCode = runWithMds(
        o->target, [&](MdsConnection& mds) { return disks_command::showDisks(mds, o->asJson); });
  });
}

}  // namespace cairn::tools
