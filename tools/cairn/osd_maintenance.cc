// `cairn osd maintenance begin` and `end`: stopping OSDs for a while, without a stall and without a
// rebuild. The MDS decides whether OSDs may stop (mds/ops/osd_maintenance.cc).
#include <CLI/CLI.hpp>
#include <iostream>

#include "common/base/text.h"
#include "common/config/config.h"
#include "common/reactor/sync.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/command.h"
#include "tools/cairn/osd_selection.h"

namespace cairn::tools {
namespace maintenance {
namespace {

constexpr Duration kLongest = 30 * 24h;

struct Options : OsdSelection {
  Target target;
  std::string length = "2h";
  bool wait = false, force = false;
};

// "osd.1 is" or "osd.1, osd.2 are"
std::string subject(const std::vector<uint32_t>& ids) {
  std::string text;
  for (uint32_t id : ids) text += (text.empty() ? "osd." : ", osd.") + std::to_string(id);
  return text + (ids.size() == 1 ? " is" : " are");
}

Task<Result<void>> setLength(MdsConnection& mds, const std::vector<uint32_t>& ids, Duration length,
                             bool force) {
  auto reply = co_await mds.ask(
      [&](schema::MdsRequest::Builder request) {
        auto change = request.initMutate().initOsdMaintenance();
        change.setOsds(kj::arrayPtr(ids.data(), ids.size()));
        change.setForSec(static_cast<uint32_t>(length / 1s));
        change.setForce(force);
      },
      kRecallPatience);
  CO_TRY(reply);
  co_return {};
}

bool hasMdsBeside(const ClusterView& view, const std::string& host) {
  return std::ranges::any_of(view.mds, [&](const auto& m) { return m.inSync && m.host != host; });
}

void report(const Options& o, const ClusterView& view, const std::vector<uint32_t>& ids,
            Duration length) {
  if (length == 0s) {
    std::cout << subject(ids) << (o.wait ? " in sync, and" : "")
              << " not in maintenance any more\n";
    return;
  }
  std::cout << subject(ids) << " in maintenance for " << formatDuration(length)
            << (o.force ? "" : ", and may be stopped") << std::endl;
  if (!o.host.empty() && !hasMdsBeside(view, o.host))
    std::cerr << "warning: no other host has a metadata server in sync, so all clients wait while "
              << printable(o.host) << " is down\n";
}

// The last request that the MDS has refused for now.
struct Refusal {
  MapEpoch epoch;
  Error error;
};

// Each request is logged and audited, so a refused one is repeated only after the map has changed.
Task<Result<void>> tryChange(MdsConnection& mds, const Options& o, Duration length,
                             std::optional<Refusal>& last) {
  auto view = co_await fetchView(mds);
  CO_TRY(view);
  if (last && last->epoch == view->map.epoch) co_return fail(last->error);
  auto ids = selectedOsds(o, view->map);
  CO_TRY(ids);
  auto done = co_await setLength(mds, *ids, length, length == 0s ? !o.wait : o.force);
  if (done) report(o, *view, *ids, length);
  if (!done && done.error().code == Errc::kBusy) last = Refusal{view->map.epoch, done.error()};
  co_return done;
}

// `length` 0 ends the maintenance. --wait also outlasts an MDS that is restarted with its host.
Task<Result<void>> change(Env& env, std::vector<Endpoint> servers, const Options& o,
                          Duration length) {
  constexpr Duration kInterval = 500ms, kTellEvery = 30s;
  MdsConnection mds(env, std::move(servers));
  Result<void> done;
  std::optional<Refusal> refusal;
  for (TimePoint tellAt = env.reactor.now();; co_await sleepFor(env.reactor, kInterval)) {
    done = co_await tryChange(mds, o, length, refusal);
    if (done || !o.wait || (done.error().code != Errc::kBusy && !done.error().retryable())) break;
    if (env.reactor.now() < tellAt) continue;
    tellAt = env.reactor.now() + kTellEvery;
    std::cerr << "waiting: " + printable(done.error().message) + "\n";
  }
  co_await mds.close();
  if (done) co_return done;
  Error error = done.error();
  if (error.code == Errc::kBusy) error.message += "; to wait for that to change, add --wait";
  if (error.code == Errc::kInvalid)
    error.message += "; name fewer OSDs, or add --force to let clients wait meanwhile";
  if (error.code == Errc::kNotSupported) error.message += ": upgrade it first";
  co_return fail(std::move(error));
}

int run(const Options& o, bool begins) {
  if (o.ids.empty() && o.host.empty() && o.rack.empty()) {
    printError(
        Error{Errc::kInvalid, "name the OSDs: by their numbers, with --host, or with --rack"});
    return 2;
  }
  const Result<Duration> length = begins ? parseDuration(o.length) : 0s;
  if (!length || (begins && (*length < 1s || *length > kLongest))) {
    printError(
        Error{Errc::kInvalid, "--for " + o.length + ": give a time from 1s to 30d, such as 90m"});
    return 2;
  }
  auto servers = o.target.endpoints();
  if (!servers) return exitCodeOf(fail(servers.error()));
  return runInWorld([&](Env& env, UringReactor&) { return change(env, *servers, o, *length); },
                    o.target.keyFile());
}

void addCommand(CLI::App& parent, bool begins, int& exitCode) {
  auto* c = parent.add_subcommand(
      begins ? "begin" : "end",
      begins ? "Check that OSDs may be stopped, and do not replace them while they are down"
             : "Treat OSDs as usual again");
  auto o = std::make_shared<Options>();
  addTargetOptions(*c, o->target);
  addOsdSelection(*c, *o);
  auto* wait = c->add_flag("--wait", o->wait,
                           begins ? "Wait until the OSDs may be stopped"
                                  : "First wait until the OSDs are up and have caught up");
  if (begins) {
    c->add_option("--for", o->length, "End it automatically after this time (default: 2h)")
        ->type_name("TIME");
    c->add_flag("--force", o->force, "Even if clients must wait while the OSDs are down")
        ->excludes(wait);
  }
  c->callback([o, begins, &exitCode] { exitCode = run(*o, begins); });
}

}  // namespace
}  // namespace maintenance

void addOsdMaintenanceCommand(CLI::App& osd, int& exitCode) {
  auto* c = osd.add_subcommand("maintenance", "Stop OSDs for a while, as for a reboot");
  c->require_subcommand(1);
  for (bool begins : {true, false}) maintenance::addCommand(*c, begins, exitCode);
}

}  // namespace cairn::tools
