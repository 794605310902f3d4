#include "tools/cairn/quota_report.h"

#include <algorithm>
#include <iostream>
#include <nlohmann/json.hpp>

#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/command.h"
#include "tools/cairn/output.h"
#include "tools/cairn/quota_owners.h"
#include "tools/tierd/rule_text.h"

namespace cairn::tools::quota {
namespace {

using Meter = client::QuotaUsage::Meter;

bool isOver(Meter m) {
  return m.graceEndsNs != 0 || (m.hard != 0 && m.used >= m.hard);
}

nlohmann::json meterJson(Meter m) {
  nlohmann::json j{{"used", m.used}, {"exceeded", isOver(m)}};
  j["soft"] = j["hard"] = j["grace_ends"] = nullptr;
  if (m.soft != 0) j["soft"] = m.soft;
  if (m.hard != 0) j["hard"] = m.hard;
  if (m.graceEndsNs != 0) j["grace_ends"] = timeText(m.graceEndsNs);
  return j;
}

std::string graceLeft(Meter m, int64_t nowNs) {
  if (m.graceEndsNs == 0) return "-";
  const Duration left(m.graceEndsNs - nowNs);
  if (left <= 0s) return "ended";
  const Duration unit = left > 48h ? 24h : left > 2h ? 1h : left > 2min ? 1min : Duration(1s);
  return tiering::ageText((left + unit - 1ns) / unit * unit);
}

void addColumns(std::vector<std::string>& row, Meter m, std::string (*text)(uint64_t),
                int64_t nowNs) {
  row.push_back(text(m.used) + (isOver(m) ? "*" : ""));
  for (uint64_t limit : {m.soft, m.hard}) row.push_back(limit != 0 ? text(limit) : "-");
  row.push_back(graceLeft(m, nowNs));
}

// Where an owner's limits come from.
const char* limitsSource(const client::QuotaUsage& u) {
  if (u.ownLimits != 0) return "own";
  return (u.bytes.soft | u.bytes.hard | u.inodes.soft | u.inodes.hard) != 0 ? "default" : "none";
}

nlohmann::json lineJson(const Line& line) {
  const client::QuotaUsage& u = line.usage;
  nlohmann::json j{{"bytes", meterJson(u.bytes)},
                   {"inodes", meterJson(u.inodes)},
                   {"grace_seconds", u.graceSec},
                   {"counting", u.counting != 0}};
  if (!line.dir.empty()) {
    setName(j, "dir", line.dir);
    return j;
  }
  j["type"] = (u.owner.isDefault() ? "default-" : "") + u.owner.type();
  j["limits"] = limitsSource(u);
  j["id"] = j["name"] = nullptr;
  if (!u.owner.isDefault()) j["id"] = u.owner.id;
  if (const auto name = ownerName(u.owner)) setName(j, "name", *name);
  return j;
}

std::vector<std::string> lineCells(const Line& line) {
  const client::QuotaUsage& u = line.usage;
  std::vector<std::string> row;
  addColumns(row, u.bytes, formatBytes, u.clockNs);
  const size_t inodesAt = row.size();
  addColumns(row, u.inodes, std::to_string, u.clockNs);
  if (!line.dir.empty()) {
    row.push_back(shownName(line.dir));
    return row;
  }
  if (u.owner.isDefault()) row[0] = row[inodesAt] = "-";
  const auto name = ownerName(u.owner);
  row.emplace_back(limitsSource(u));
  row.push_back(name ? u.owner.type() + " " + shownName(*name) : u.owner.text());
  return row;
}

}  // namespace

void printReport(std::vector<Line> lines, bool json) {
  if (json) {
    nlohmann::json all = nlohmann::json::array();
    for (const Line& line : lines) all.push_back(lineJson(line));
    return printJson(all);
  }
  if (lines.empty()) return;
  std::vector<std::vector<std::string>> rows{
      {"SIZE", "SOFT", "HARD", "GRACE", "INODES", "SOFT", "HARD", "GRACE"}};
  if (lines[0].dir.empty()) {
    rows[0].insert(rows[0].end(), {"LIMITS", "OWNER"});
  } else {
    rows[0].emplace_back("DIRECTORY");
    std::ranges::sort(lines, {}, &Line::dir);
  }
  for (const Line& line : lines) rows.push_back(lineCells(line));
  printTable(rows);
  if (lines[0].usage.counting != 0)
    std::cout << "Files are still being counted, so the usage may be out of date.\n";
}

}  // namespace cairn::tools::quota
