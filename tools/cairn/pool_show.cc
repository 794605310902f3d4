#include "tools/cairn/pool_show.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <iostream>

#include "common/base/text.h"
#include "common/cluster/capacity.h"
#include "common/cluster/domains.h"
#include "common/config/config.h"
#include "tools/cairn/output.h"

namespace cairn::tools {
namespace {

using schema::FailureDomain;

// A host or a rack, as one pool uses it.
struct DomainUse {
  size_t osds = 0;  // usable ones
  uint64_t bytesTotal = 0;
  size_t members = 0, primaries = 0;  // in sync, over all groups
  size_t mostOfOneGroup = 0;
};

// A pool that ignores hosts is still listed by host.
FailureDomain listedKind(const Pool& pool) {
  return std::max(pool.failureDomain, FailureDomain::HOST);
}

std::map<std::string, DomainUse> domainUses(const ClusterMap& map, const Pool& pool) {
  std::map<std::string, DomainUse> uses;
  for (const auto& [id, osd] : map.osds) {
    if (!isUsable(osd, pool)) continue;
    DomainUse& use = uses[osd.domain(listedKind(pool))];
    ++use.osds;
    use.bytesTotal += osd.bytesTotal;
  }
  for (const PlacementGroup& group : pool.pgs) {
    std::map<std::string, size_t> ofGroup;
    for (OsdId id : group.osds) {
      const OsdEntry* osd = map.osd(id);
      if (osd == nullptr || !osd->up) continue;
      const std::string name = osd->domain(listedKind(pool));
      DomainUse& use = uses[name];
      ++use.members;
      use.primaries += id == group.osds.front() ? 1 : 0;
      use.mostOfOneGroup = std::max(use.mostOfOneGroup, ++ofGroup[name]);
    }
  }
  return uses;
}

std::string stallAdvice(const Pool& pool) {
  const size_t left = pool.width() - pool.perDomain;
  if (pool.perDomain == 1 || left >= pool.minSize) return {};
  return "while one " + domainKindName(pool.failureDomain) + " is down, the data of pool " +
         pool.name + " is safe, but programs wait. To go on" +
         (left == pool.needed() ? " without redundancy" : "") + " then: cairn pool set " +
         pool.name + " min-size=" + std::to_string(left);
}

std::string spreadAdvice(const ClusterMap& map, const Pool& pool) {
  const FailureDomain kind = listedKind(pool);
  const auto lowest = lowestPerDomain(map, pool, kind);
  if (!lowest || pool.spare() == 0 || (kind == pool.failureDomain && *lowest >= pool.perDomain))
    return {};
  return std::string("to spread the ") + pool.membersName() + " as far as the " +
         domainKindName(kind) + "s allow: cairn pool set " + pool.name +
         " failure-domain=" + domainKindName(kind) + " per-domain=" + std::to_string(*lowest);
}

std::vector<std::string> poolAdvice(const ClusterMap& map, const Pool& pool) {
  std::vector<std::string> advice = {spreadAdvice(map, pool), stallAdvice(pool),
                                     wrongClassesText(map, pool)};
  std::set<std::string> racks;
  for (const auto& [id, osd] : map.osds)
    if (isUsable(osd, pool)) racks.insert(osd.rack);
  if (racks.size() > 1 && racks.contains(""))
    advice.emplace_back(
        "all OSDs without osd.rack count as one more rack, wherever they stand; set it");
  std::erase(advice, "");
  return advice;
}

void printPool(const ClusterMap& map, const Pool& pool) {
  const PgCounts counts = countPgs(map, pool);
  const size_t lacking = counts.degraded + counts.unavailable;
  std::vector<std::vector<std::string>> rows = {
      {"pool", pool.name},
      {"redundancy",
       pool.redundancy() + ", min-size " + std::to_string(pool.minSize) +
           (lacking == 0 ? ""
                         : "; " + std::to_string(lacking) + " groups lack " + pool.membersName())},
      {"class", classText(pool)},
      {"placement", placementText(pool)},
      {"free", formatBytes(capacity(map, pool).bytesFree)},
      {"may fail without data loss", toleranceText(map, pool, &Tolerance::withoutLoss)},
      {"may fail without a stall", toleranceText(map, pool, &Tolerance::withoutStall)}};
  printTable(rows);
  std::cout << "\n";
  const auto share = [](size_t part, size_t whole) {
    return std::to_string((part * 100 + whole / 2) / std::max<size_t>(whole, 1)) + " %";
  };
  rows = {{listedKind(pool) == FailureDomain::RACK ? "RACK" : "HOST", "OSDS", "SIZE", "DATA",
           "PRIMARIES", "MOST OF ONE GROUP"}};
  for (const auto& [name, use] : domainUses(map, pool))
    rows.push_back({name.empty() ? "-" : printable(name), std::to_string(use.osds),
                    formatBytes(use.bytesTotal), share(use.members, pool.pgs.size() * pool.width()),
                    share(use.primaries, pool.pgs.size()), std::to_string(use.mostOfOneGroup)});
  printTable(rows);
  for (const std::string& advice : poolAdvice(map, pool)) std::cout << "notice: " << advice << "\n";
}

Result<void> showPool(const ClusterView& v, const std::string& name, bool asJson) {
  const Pool* pool = v.map.poolByName(name);
  if (pool == nullptr)
    return fail(Errc::kNotFound,
                "there is no pool '" + printable(name) + "'; `cairn pool ls` lists them");
  if (!asJson) {
    printPool(v.map, *pool);
    return {};
  }
  nlohmann::json status = v.json();
  for (nlohmann::json& j : status["pools"]) {
    if (j["name"] != name) continue;
    addPoolDetails(v.map, *pool, j);
    printJson(j);
  }
  return {};
}

}  // namespace

std::string toleranceText(const ClusterMap& map, const Pool& pool, size_t Tolerance::* field) {
  std::string text;
  for (auto kind : {FailureDomain::OSD, FailureDomain::HOST, FailureDomain::RACK})
    if (const size_t n = toleranceOf(map, pool, kind).*field; n != 0)
      text += (text.empty() ? "any " : ", or any ") + std::to_string(n) + " " +
              (kind == FailureDomain::OSD ? "OSD" : domainKindName(kind)) + (n == 1 ? "" : "s");
  return text.empty() ? "nothing" : text;
}

void addPoolDetails(const ClusterMap& map, const Pool& pool, nlohmann::json& j) {
  for (auto kind : {FailureDomain::OSD, FailureDomain::HOST, FailureDomain::RACK}) {
    const Tolerance tolerance = toleranceOf(map, pool, kind);
    j["may_fail_without_loss"][domainKindName(kind)] = tolerance.withoutLoss;
    j["may_fail_without_stall"][domainKindName(kind)] = tolerance.withoutStall;
  }
  j["bytes_free"] = capacity(map, pool).bytesFree;
  j["domains"] = nlohmann::json::array();
  for (const auto& [name, use] : domainUses(map, pool))
    j["domains"].push_back({{"name", name},
                            {"osds", use.osds},
                            {"bytes_total", use.bytesTotal},
                            {"members", use.members},
                            {"primaries", use.primaries},
                            {"most_of_one_group", use.mostOfOneGroup}});
  j["notices"] = poolAdvice(map, pool);
}

std::string placementText(const Pool& pool) {
  if (pool.failureDomain == FailureDomain::OSD) return "on different OSDs, regardless of hosts";
  const std::string kind = domainKindName(pool.failureDomain);
  const std::string on = pool.failureDomain == FailureDomain::RACK ? "in " : "on ";
  return (pool.perDomain == 1 ? on + "different " + kind + "s"
                              : "at most " + std::to_string(pool.perDomain) + " " +
                                    pool.membersName() + " " + on + "each " + kind) +
         (pool.primaryDomain.empty() ? "" : "; primaries " + on + printable(pool.primaryDomain));
}

std::string classText(const Pool& pool) {
  if (pool.ssdCopies == 0) return pool.anyClass ? "any" : className(pool.deviceClass);
  return std::to_string(pool.ssdCopies) + "ssd+" + std::to_string(pool.width() - pool.ssdCopies) +
         "hdd";
}

void warnOfStall(const Pool& pool) {
  if (const std::string advice = stallAdvice(pool); !advice.empty())
    std::cerr << "warning: " << advice << "\n";
}

void addPoolShow(CLI::App& pool, int& exitCode) {
  struct Options {
    Target target;
    std::string name;
    bool json = false;
  };
  auto* show =
      pool.add_subcommand("show", "Show where a pool keeps data, and which failures it survives");
  auto o = std::make_shared<Options>();
  addTargetOptions(*show, o->target);
  show->add_option("NAME", o->name, "Name of the pool")->required();
  show->add_flag("--json", o->json, "Print JSON");
  show->callback([o, &exitCode] {
    exitCode = withClusterView(o->target,
                               [&](const ClusterView& v) { return showPool(v, o->name, o->json); });
  });
}

}  // namespace cairn::tools
