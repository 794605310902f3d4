#include "tools/cairn/plan.h"

#include <capnp/message.h>

#include <CLI/CLI.hpp>
#include <iostream>

#include "tools/cairn/plan/forecast.h"
#include "tools/cairn/plan/scenario.h"

namespace cairn::tools {
namespace {

Task<Result<Forecast>> fetchForecast(MdsConnection& mds, FillPlan fill) {
  const auto view = co_await fetchView(mds);
  CO_TRY(view);
  capnp::MallocMessageBuilder message;
  auto plan = message.initRoot<schema::Plan>();
  if (fill) CO_TRY(fill(view->map, plan));
  auto reply = co_await mds.ask([&](schema::MdsRequest::Builder b) { b.setPlan(plan); });
  if (!reply && reply.error().code == Errc::kNotSupported)
    co_return fail(
        Errc::kNotSupported,
        "the metadata server is too old to try a change; upgrade it. Nothing was changed");
  CO_TRY(reply);
  try {
    co_return makeForecast(*view, ClusterMap::read(reply->body<schema::MdsReply>().getPlan()));
  } catch (const kj::Exception&) {
    co_return fail(unreadableAnswer());
  }
}

Task<Result<void>> printPlan(MdsConnection& mds, FillPlan fill, bool asJson, bool& fine) {
  const auto forecast = co_await fetchForecast(mds, std::move(fill));
  CO_TRY(forecast);
  printForecast(*forecast, asJson);
  fine = forecast->problems.empty();
  co_return Result<void>{};
}

Task<Result<void>> printShortage(MdsConnection& mds) {
  if (const auto forecast = co_await fetchForecast(mds, {});
      forecast && !forecast->shortage.empty())
    std::cerr << "warning: " << forecast->shortage << ". Details: cairn plan\n";
  co_return Result<void>{};
}

}  // namespace

int showPlan(const Target& target, const FillPlan& fill, bool asJson) {
  bool fine = false;
  runWithMds(target, [&](MdsConnection& mds) { return printPlan(mds, fill, asJson, fine); });
  return fine ? 0 : 1;
}

void warnIfMovesDoNotFit(const Target& target) {
  runWithMds(target, printShortage);
}

void addDryRunFlag(CLI::App& command, bool& to) {
  command.add_flag("--dry-run", to, "Change nothing; show the moves and the space afterwards");
}

void addPlanCommand(CLI::App& app, int& exitCode) {
  struct Options : Scenario {
    Target target;
    bool json = false;
  };
  auto* c = app.add_subcommand("plan", "Show the outcome of a failure, new disks or other changes");
  auto o = std::make_shared<Options>();
  addTargetOptions(*c, o->target);
  c->add_option("--lose", o->lose, "These OSDs fail for good: a number, host=NAME or rack=NAME")
      ->type_name("OSDS");
  c->add_option("--out", o->out, "These OSDs are put out")->type_name("OSDS");
  c->add_option("--in", o->in, "These OSDs are put in")->type_name("OSDS");
  c->add_option("--add", o->add,
                "New disks, such as 4x8TiB,class=hdd,host=NAME (default: on a new host)")
      ->type_name("DISKS");
  c->add_option("--set", o->set, "A pool changes, such as default:replicas=3")
      ->type_name("POOL:SETTINGS");
  c->add_flag("--json", o->json, "Print JSON");
  c->callback([o, &exitCode] {
    exitCode = showPlan(o->target, std::bind_front(writeScenario, std::cref(*o)), o->json);
  });
}

}  // namespace cairn::tools
