#include "tools/cairn/quota_report.h"

#include <algorithm>
#include <iostream>
#include <nlohmann/json.hpp>
#include <tuple>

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

nlohmann::json limitsJson(Meter m) {
  nlohmann::json j{{"soft", nullptr}, {"hard", nullptr}};
  if (m.soft != 0) j["soft"] = m.soft;
  if (m.hard != 0) j["hard"] = m.hard;
  return j;
}

nlohmann::json meterJson(Meter m) {
  nlohmann::json j = limitsJson(m);
  j["used"] = m.used;
  j["exceeded"] = isOver(m);
  j["grace_ends"] = nullptr;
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

// Where the limits come from.
const char* limitsSource(const client::QuotaUsage& u) {
  if (u.ownLimits != 0) return "own";
  return (u.bytes.soft | u.bytes.hard | u.inodes.soft | u.inodes.hard) != 0 ? "default" : "none";
}

nlohmann::json lineJson(const Line& line) {
  const client::QuotaUsage& u = line.usage;
  nlohmann::json j{{"bytes", meterJson(u.bytes)},
                   {"inodes", meterJson(u.inodes)},
                   {"grace_seconds", u.graceSec},
                   {"counting", u.counting != 0},
                   {"limits", limitsSource(u)}};
  j["dir"] = nullptr;
  if (!line.dir.empty()) setName(j, "dir", line.dir);
  if (!line.ofOwner) {
    j["owner_quotas"] = line.isScope;
    j["subdirs"] = nullptr;
    if (const auto& each = line.subdirs)
      j["subdirs"] = {{"bytes", limitsJson(each->bytes)},
                      {"inodes", limitsJson(each->inodes)},
                      {"grace_seconds", each->graceSec}};
    return j;
  }
  j["type"] = (u.owner.isDefault() ? "default-" : "") + u.owner.type();
  j["id"] = j["name"] = nullptr;
  if (!u.owner.isDefault()) j["id"] = u.owner.id;
  if (const auto name = ownerName(u.owner)) setName(j, "name", *name);
  return j;
}

std::string holderText(const Line& line) {
  if (!line.ofOwner) return shownName(line.dir);
  const QuotaOwner owner = line.usage.owner;
  const auto name = ownerName(owner);
  return name ? owner.type() + " " + shownName(*name) : owner.text();
}

// A default has no usage.
std::vector<std::string> meterCells(const client::QuotaUsage& u, bool isDefault) {
  std::vector<std::string> row;
  addColumns(row, u.bytes, formatBytes, u.clockNs);
  const size_t inodesAt = row.size();
  addColumns(row, u.inodes, std::to_string, u.clockNs);
  if (isDefault) row[0] = row[inodesAt] = "-";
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
  const bool ofOwners = lines[0].ofOwner;
  std::ranges::sort(lines, {},
                    [](const Line& line) { return std::tie(line.dir, line.usage.owner); });
  const bool hasDefaults = ofOwners || std::ranges::any_of(lines, [](const Line& line) {
                             return line.subdirs || line.usage.ownLimits == 0;
                           });
  const bool hasScopes = ofOwners && !lines.back().dir.empty();
  std::vector<std::vector<std::string>> rows;
  const auto add = [&](std::vector<std::string> row, const char* source, std::string holder) {
    if (hasDefaults) row.emplace_back(source);
    row.push_back(std::move(holder));
    rows.push_back(std::move(row));
  };
  add({"SIZE", "SOFT", "HARD", "GRACE", "INODES", "SOFT", "HARD", "GRACE"}, "LIMITS",
      ofOwners ? "OWNER" : "DIRECTORY");
  if (hasScopes) rows.back().emplace_back("DIRECTORY");
  for (const Line& line : lines) {
    const client::QuotaUsage& u = line.usage;
    add(meterCells(u, ofOwners && u.owner.isDefault()), limitsSource(u), holderText(line));
    if (hasScopes) rows.back().push_back(line.dir.empty() ? "(all)" : shownName(line.dir));
    if (line.subdirs) add(meterCells(*line.subdirs, true), "subdirs", holderText(line));
  }
  printTable(rows);
  if (std::ranges::any_of(lines, [](const Line& line) { return line.usage.counting != 0; }))
    std::cout << "Files are still being counted, so the usage may be out of date.\n";
}

}  // namespace cairn::tools::quota
