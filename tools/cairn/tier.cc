// `cairn tier`: its command line, and the subcommands that change rules and pins.
#include "tools/cairn/tier.h"

#include <CLI/CLI.hpp>
#include <filesystem>
#include <iostream>

#include "common/base/text.h"
#include "common/base/utc.h"
#include "tools/cairn/output.h"

namespace cairn::tools::tier {
namespace {

using tiering::Link;
using Action = Task<Result<void>> (*)(Link&, const Request&);

constexpr Duration kShortestRecall = 1min;

Result<PoolId> usablePool(const ClusterMap& map, const std::string& name) {
  const Pool* pool = map.poolByName(name);
  if (pool == nullptr)
    return fail(Errc::kNotFound, "there is no pool '" + name + "'; see: cairn pool ls");
  if (std::ranges::all_of(pool->pgs, [](const auto& group) { return group.osds.empty(); }))
    return fail(Errc::kInvalid, "pool " + name + " has too few OSDs to store data; add some first");
  return pool->id;
}

Task<Result<void>> change(Link& link, const Request& request,
                          std::function<void(schema::TierSet::Builder)> fill) {
  auto done = co_await link.set(request.ino, std::move(fill));
  if (!done) done.error().message = quotedName(request.path) + ": " + done.error().message;
  co_return done;
}

Task<Result<void>> setRule(Link& link, const Request& request) {
  auto rule = ruleOf(link.map(), request);
  CO_TRY(rule);
  CO_TRY(co_await change(link, request, [&](auto set) { rule->write(set.initRule()); }));
  std::cout << "files under " << shownName(request.path) << " follow these stages:\n";
  for (const auto& stage : rule->stages) std::cout << "  " << stageText(link.map(), stage) << "\n";
  if (std::ranges::any_of(rule->stages,
                          [](auto& s) { return !s.byMtime && s.after != 0s && s.after < 48h; }))
    std::cout << "note: mounts record a read once a day (relatime), so a file that is being read "
                 "can reach this age\n";
  if (link.cluster().daemons.empty())
    std::cout << "note: no cairn-tierd runs; start one, or move files with: cairn tier run\n";
  co_return Result<void>{};
}

Task<Result<void>> removeRule(Link& link, const Request& request) {
  return change(link, request, [](auto set) { set.setClear(); });
}

Task<Result<void>> unpin(Link& link, const Request& request) {
  return change(link, request, [](auto set) { set.setUnpin(); });
}

// `lasts`: the default for --for; 0 means for ever.
Task<Result<void>> pinAndMove(Link& link, const Request& request, PoolId pool, Duration lasts) {
  if (!request.lasts.empty()) lasts = *tiering::parseAge(request.lasts);
  const tiering::Pin pin{pool, lasts == 0s ? 0 : link.now() + lasts.count()};
  CO_TRY(co_await change(link, request, [&](auto set) { pin.write(set.initPin()); }));
  std::cout << shownName(request.path) << " is pinned to pool "
            << tiering::poolText(link.map(), pool)
            << (lasts == 0s ? "" : " until " + timeText(pin.untilNs)) << std::endl;
  if (request.noWait) co_return Result<void>{};
  co_return co_await run(link, request);
}

Task<Result<void>> pin(Link& link, const Request& request) {
  auto pool = usablePool(link.map(), request.pool);
  CO_TRY(pool);
  co_return co_await pinAndMove(link, request, *pool, 0s);
}

Task<Result<void>> recall(Link& link, const Request& request) {
  auto above = co_await link.inherited(request.ino, request.directory);
  CO_TRY(above);
  const tiering::Policy policy = effective(*above, link.now());
  const auto& stages = policy.rule.stages;
  if (stages.empty())
    co_return fail(Errc::kNotFound, request.path +
                                        ": no rule applies, so there is no first stage; name a "
                                        "pool: cairn tier pin PATH --pool NAME");
  if (policy.pin.pool && policy.pin.untilNs == 0) {
    if (policy.pin.pool == stages[0].pool) co_return co_await run(link, request);
    co_return fail(Errc::kBusy, quotedName(request.path) + ": is pinned to pool " +
                                    tiering::poolText(link.map(), policy.pin.pool) +
                                    "; end that first: cairn tier unpin");
  }
  const Duration lasts = std::max(stages[stages.size() > 1 ? 1 : 0].after, kShortestRecall);
  co_return co_await pinAndMove(link, request, stages[0].pool, lasts);
}

template <bool kPaused>
Task<Result<void>> setPaused(Link& link, const Request&) {
  CO_TRY(co_await link.ask([](auto request) { request.setPause(kPaused); }));
  std::cout << (kPaused ? "tiering is paused; continue with: cairn tier resume\n"
                : link.map().rebalancePaused ? "tiering continues as soon as rebalancing does\n"
                                             : "tiering continues\n");
  co_return Result<void>{};
}

// Finds the usage errors that can be detected without the cluster.
Result<void> checkUsage(const Request& request) {
  for (size_t i = 0; i < request.stages.size(); ++i) {
    const std::string& text = request.stages[i];
    TRY(tiering::parseStage(text));
    if (i != 0 && !text.contains("after=") && !text.contains("larger="))
      return fail(Errc::kInvalid, "--stage " + text +
                                      ": it would take all files at once; add after=AGE or "
                                      "larger=SIZE");
  }
  for (const std::string& age : {request.lasts, request.heatPeriod})
    if (!age.empty()) TRY(tiering::parseAge(age));
  if (!request.at.empty()) TRY(parseUtc(request.at));
  return {};
}

// Finds the inode of the path, and the servers to ask.
Result<std::vector<Endpoint>> locate(Request& request) {
  if (request.path.empty()) return request.target.endpoints();
  auto at = mountedPath(request.path);
  TRY(at);
  request.ino = at->ino;
  request.directory = directoryOf(request.path);
  if (request.target.data.empty() && request.target.cluster.empty()) return at->servers;
  return request.target.endpoints();
}

Task<Result<void>> withLink(Env& env, std::vector<Endpoint> servers, const Request& request,
                            Action action) {
  Link link(env, servers);
  link.nameCaller = nameThisProcess;
  auto done = co_await link.refresh();
  if (done) done = co_await action(link, request);
  co_await link.close();
  co_return done;
}

int execute(Request& request, Action action) {
  if (auto usage = checkUsage(request); !usage) {
    printError(usage.error());
    return 2;
  }
  auto servers = locate(request);
  if (!servers) {
    printError(servers.error());
    return 1;
  }
  return runInWorld(
      [&](Env& env, UringReactor&) { return withLink(env, *servers, request, action); },
      request.target.keyFile());
}

CLI::Option* addStageOption(CLI::App& command, Request& request, const std::string& help) {
  return command.add_option("--stage", request.stages, help)
      ->type_name("pool=NAME[,after=AGE][,by=atime|mtime][,larger=SIZE]")
      ->allow_extra_args(false);
}

void addRuleOptions(CLI::App& set, Request& r) {
  addStageOption(set, r, "Give once for each stage, the fastest first")->required();
  set.add_option("--high", r.high,
                 "Files move out early when a pool is fuller than this percentage (default: 80)")
      ->check(CLI::Range(1u, tiering::kFullPercent))
      ->type_name("PERCENT");
  set.add_option(
         "--low", r.low,
         "Files move out until the pool is down to this percentage (default: 7/8 of --high)")
      ->check(CLI::Range(1u, tiering::kFullPercent))
      ->type_name("PERCENT");
  set.add_flag("--overflow", r.overflow, "While a pool is full, new data goes to the next stage");
  set.add_option("--heat-reads", r.heatReads,
                 "A file moves up if it is read in this many of 64 periods (default: 3; 0: never)")
      ->check(CLI::Range(0u, tiering::kHeatPeriods))
      ->type_name("N");
  set.add_option("--heat-period", r.heatPeriod, "Length of these periods (default: 10min)")
      ->type_name("TIME");
}

}  // namespace

InodeId directoryOf(const std::string& path) {
  auto above = mountedPath(std::filesystem::path(resolved(path)).parent_path());
  return above ? above->ino : InodeId();
}

Result<tiering::Rule> ruleOf(const ClusterMap& map, const Request& request) {
  tiering::Rule rule;
  for (const std::string& text : request.stages) {
    auto named = tiering::parseStage(text);
    TRY(named);
    auto pool = usablePool(map, named->pool);
    TRY(pool);
    rule.stages.emplace_back(named->stage).pool = *pool;
  }
  rule.highPercent = static_cast<uint8_t>(request.high);
  rule.lowPercent = static_cast<uint8_t>(request.low != 0 ? request.low : request.high * 7 / 8);
  rule.overflow = request.overflow;
  rule.heatReads = static_cast<uint8_t>(request.heatReads);
  if (!request.heatPeriod.empty()) rule.heatPeriod = *tiering::parseAge(request.heatPeriod);
  TRY(rule.check());
  return rule;
}

void addCommand(CLI::App& app, int& exitCode) {
  auto* tier =
      app.add_subcommand("tier", "Move files between pools by age, free space and read frequency");
  tier->require_subcommand(1);
  auto r = std::make_shared<Request>();
  const auto add = [&](const char* name, const char* help, Action action) {
    auto* command = tier->add_subcommand(name, help);
    addTargetOptions(*command, r->target);
    command->callback([r, action, &exitCode] { exitCode = execute(*r, action); });
    return command;
  };
  auto* set = add("set", "Set the rule for a directory and all below it", setRule);
  set->add_option("DIR", r->path, "Directory on a mount")->required();
  addRuleOptions(*set, *r);
  auto* ls = add("ls", "List all rules and pins", list);
  auto* rm = add("rm", "Remove the rule and the pin of a path", removeRule);
  auto* show = add("status", "Show due moves, finished moves and problems", status);
  auto* now = add("run", "Move the files that are due now, and wait for it", run);
  auto* dir = now->add_option("DIR", r->path, "Only below this directory on a mount");
  now->add_flag("--dry-run", r->dryRun, "Only show which files would move, and why");
  now->add_option("--at", r->at, "Compute ages at this time, as printed by a dry run")
      ->type_name("TIME");
  addStageOption(*now, *r, "Use these stages for DIR, without storing them")->needs(dir);
  add("pause", "Stop all moves of cairn-tierd", setPaused<true>);
  add("resume", "Let cairn-tierd move files again", setPaused<false>);
  auto* keep = add("pin", "Move a file or a tree into a pool, and keep it there", pin);
  keep->add_option("--pool", r->pool, "Name of the pool")->required()->type_name("NAME");
  auto* back = add("recall", "Move a file or a tree back to its first stage", recall);
  auto* free = add("unpin", "End a pin or a recall", unpin);
  for (auto* command : {rm, keep, back, free})
    command->add_option("PATH", r->path, "File or directory on a mount")->required();
  for (auto* command : {keep, back}) {
    command->add_option("--for", r->lasts, "How long the files stay in that pool")
        ->type_name("TIME");
    command->add_flag("--no-wait", r->noWait, "Leave the move to cairn-tierd");
  }
  for (auto* command : {ls, show, now}) command->add_flag("--json", r->json, "Print JSON");
}

}  // namespace cairn::tools::tier
