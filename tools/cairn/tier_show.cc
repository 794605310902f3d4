// `cairn tier ls`, `cairn tier status`, and the rule in `cairn layout get`.
#include <cmath>
#include <iostream>

#include "common/config/config.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/output.h"
#include "tools/cairn/tier.h"
#include "tools/tierd/planner.h"

namespace cairn::tools::tier {
namespace {

using tiering::ageText;
using tiering::poolText;

nlohmann::json policyJson(const ClusterMap& map, const tiering::Policy& policy) {
  const auto& [ino, rule, pin] = policy;
  nlohmann::json j = {{"stages", nlohmann::json::array()}};
  for (const tiering::Stage& stage : rule.stages)
    j["stages"].push_back({{"pool", poolText(map, stage.pool)},
                           {"after", ageText(stage.after)},
                           {"by", stage.byMtime ? "mtime" : "atime"},
                           {"larger", stage.largerBytes}});
  if (rule)
    j.update({{"high", rule.highPercent},
              {"low", rule.lowPercent},
              {"overflow", rule.overflow},
              {"heat_reads", rule.heatReads},
              {"heat_period", ageText(rule.heatPeriod)}});
  if (pin.pool) j["pin"] = {{"pool", poolText(map, pin.pool)}, {"by_heat", pin.byHeat}};
  if (pin.untilNs != 0) j["pin"]["until"] = timeText(pin.untilNs);
  return j;
}

// Formats a rule as the options of `cairn tier set` that create it.
std::string policyLines(const ClusterMap& map, const tiering::Policy& policy) {
  const auto& [ino, rule, pin] = policy;
  std::string text;
  for (const tiering::Stage& stage : rule.stages)
    text += "  --stage " + stageText(map, stage) + "\n";
  if (rule.stages.size() > 1)
    text += "  --high " + std::to_string(rule.highPercent) +
            (rule.lowPercent == 0 ? "" : " --low " + std::to_string(rule.lowPercent)) +
            " --heat-reads " + std::to_string(rule.heatReads) + " --heat-period " +
            ageText(rule.heatPeriod) + (rule.overflow ? " --overflow\n" : "\n");
  if (pin.pool)
    text += "  pinned to pool " + poolText(map, pin.pool) + (pin.byHeat ? " by heat" : "") +
            (pin.untilNs == 0 ? "" : " until " + timeText(pin.untilNs)) + "\n";
  return text;
}

struct Summary {
  struct Target {
    tiering::Amount due, moved;
  };
  uint64_t rules = 0, pins = 0, hot = 0, linked = 0, lostCopies = 0;
  std::map<PoolId, Target> pools;
  std::set<std::string> problems;
};

Summary summarize(const std::vector<tiering::PlacedPolicy>& policies,
                  schema::TierReply::State::Reader state, const tiering::Room& room) {
  Summary s;
  for (const auto& [own, directory, path] : policies) {
    s.rules += own.rule ? 1 : 0;
    for (const tiering::Stage& stage : own.rule.stages) s.pools.try_emplace(stage.pool);
    if (!own.pin.holdsAt(state.getNowNs())) continue;
    ++(own.pin.byHeat ? s.hot : s.pins);
    s.pools.try_emplace(own.pin.pool);
  }
  for (const auto& [id, target] : s.pools)
    if (room.percent(id) >= tiering::kFullPercent)
      s.problems.insert(tiering::fullPoolText(*room.map().pool(id)));
  if (!policies.empty() && state.getDaemons().size() == 0)
    s.problems.insert("no cairn-tierd runs; start one, or move files with: cairn tier run");
  // Each daemon plans all moves, and makes its share of them.
  for (auto daemon : state.getDaemons()) {
    for (auto pool : daemon.getPools()) {
      auto& [due, moved] = s.pools[PoolId(pool.getId())];
      if (pool.getDueFiles() > due.files) due = {pool.getDueFiles(), pool.getDueBytes()};
      moved.files += pool.getMovedFiles();
      moved.bytes += pool.getMovedBytes();
    }
    for (auto problem : daemon.getProblems()) s.problems.insert(problem.cStr());
    s.linked = std::max(s.linked, daemon.getLinkedFiles());
    s.lostCopies += daemon.getLostCopies();
  }
  return s;
}

void printSummaryJson(const Summary& s, schema::TierReply::State::Reader state,
                      const tiering::Room& room) {
  nlohmann::json daemons = nlohmann::json::array(), pools = nlohmann::json::array();
  for (auto d : state.getDaemons())
    daemons.push_back({{"host", d.getHost().cStr()},
                       {"pid", d.getPid()},
                       {"passes", d.getPasses()},
                       {"last_pass", d.getPasses() == 0 ? "" : timeText(d.getPassNs())},
                       {"files_seen", d.getFiles()},
                       {"walk_ms", d.getScanMs()}});
  for (const auto& [id, target] : s.pools)
    pools.push_back({{"name", poolText(room.map(), id)},
                     {"used_percent", std::round(room.percent(id) * 10) / 10},
                     {"files_due", target.due.files},
                     {"bytes_due", target.due.bytes},
                     {"files_moved", target.moved.files},
                     {"bytes_moved", target.moved.bytes}});
  printJson({{"paused", state.getPaused()},
             {"rules", s.rules},
             {"pins", s.pins},
             {"files_hot", s.hot},
             {"files_linked", s.linked},
             {"lost_copies", s.lostCopies},
             {"daemons", daemons},
             {"pools", pools},
             {"problems", s.problems}});
}

void printSummary(const Summary& s, schema::TierReply::State::Reader state,
                  const tiering::Room& room) {
  if (state.getPaused())
    std::cout << (room.map().rebalancePaused ? "paused together with rebalancing\n"
                                             : "paused; continue with: cairn tier resume\n");
  std::cout << "rules: " << s.rules << ", pins: " << s.pins << ", hot files: " << s.hot << "\n";
  for (auto d : state.getDaemons()) {
    std::cout << "cairn-tierd on " << d.getHost().cStr() << " (process " << d.getPid() << ")";
    if (d.getPasses() != 0)
      std::cout << ": last pass " << timeText(d.getPassNs()) << "; walks " << d.getFiles()
                << " files in " << d.getScanMs() << " ms";
    std::cout << "\n";
  }
  const auto amount = [](tiering::Amount a) {
    return a.files == 0 ? "-" : std::to_string(a.files) + " files, " + formatBytes(a.bytes);
  };
  std::vector<std::vector<std::string>> rows{{"POOL", "USED", "DUE TO MOVE IN", "MOVED IN"}};
  for (const auto& [id, target] : s.pools)
    rows.push_back({poolText(room.map(), id), std::to_string(std::lround(room.percent(id))) + " %",
                    amount(target.due), amount(target.moved)});
  if (rows.size() > 1) printTable(rows);
  if (s.linked != 0)
    std::cout << s.linked << " files stay because they have hard links elsewhere\n";
  if (s.lostCopies != 0)
    std::cout << s.lostCopies << " copies were discarded because of concurrent writes\n";
  for (const std::string& problem : s.problems) std::cout << "problem: " << problem << "\n";
}

}  // namespace

Task<Result<void>> list(tiering::Link& link, const Request& request) {
  auto policies = co_await link.policies(true);
  CO_TRY(policies);
  std::ranges::sort(*policies, {}, &tiering::PlacedPolicy::path);
  nlohmann::json all = nlohmann::json::array();
  for (auto& [own, directory, path] : *policies) {
    if (own.pin.byHeat || !own.pin.holdsAt(link.now())) own.pin = {};
    if (!own) continue;
    all.push_back(policyJson(link.map(), own));
    setName(all.back(), "path", path);
    if (!request.json) std::cout << shownName(path) << "\n" << policyLines(link.map(), own);
  }
  if (request.json) printJson(all);
  co_return Result<void>{};
}

Task<Result<void>> status(tiering::Link& link, const Request& request) {
  auto policies = co_await link.policies(false);
  CO_TRY(policies);
  auto reply = co_await link.state([](auto) {});
  CO_TRY(reply);
  const auto state = tiering::tierReply(*reply).getState();
  const tiering::Room room(link.map());
  (request.json ? printSummaryJson : printSummary)(summarize(*policies, state, room), state, room);
  co_return Result<void>{};
}

Task<Result<void>> describe(Env& env, MountedPath at, std::string path, nlohmann::json& json,
                            std::string& text) {
  tiering::Link link(env, at.servers);
  auto known = co_await link.refresh();
  auto above = co_await link.inherited(at.ino, directoryOf(path), true);
  co_await link.close();
  if (!known && known.error().code == Errc::kNotSupported) co_return Result<void>{};  // no rules
  CO_TRY(known);
  CO_TRY(above);
  const tiering::Policy policy = effective(*above, link.now());
  if (!policy) co_return Result<void>{};
  json["tiering"] = policyJson(link.map(), policy);
  for (const tiering::PlacedPolicy& placed : *above) {
    if (placed.policy.ino != policy.ino) continue;
    setName(json["tiering"], "path", placed.path);
    text += "tiering by the rule of " + shownName(placed.path) + ":\n";
  }
  text += policyLines(link.map(), policy);
  co_return Result<void>{};
}

}  // namespace cairn::tools::tier
