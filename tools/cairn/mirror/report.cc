#include "tools/cairn/mirror/commands.h"

#include <fcntl.h>

#include <iostream>
#include <sstream>

#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/mirror/routes.h"
#include "tools/cairn/output.h"
#include "tools/cairn/transfer/tree_changes.h"

namespace cairn::tools::mirror {

namespace {

// Describes the rounds to one target, or else those that the directory receives.
struct Report {
  std::string name;
  bool source = false, running = false, fenced = false;
  Settings settings;
  Progress progress;
  std::chrono::seconds lag{};
  std::string problem;
  std::optional<transfer::Coverage> round = {};  // of a running or interrupted round
  std::optional<Progress> received = {};         // set if a relay sends the rounds

  [[nodiscard]] const char* role() const {
    return received ? "relay" : source ? "source" : "target";
  }
};

std::string problemOf(const Report& r, std::optional<Duration> maxLag) {
  Duration every = r.source ? r.settings.every : r.progress.every;
  if (r.received) every = cairn::mirror::chainInterval(every, *r.received);
  const Duration limit = maxLag.value_or(cairn::mirror::lagLimit(every));
  if (!r.source && r.fenced) return "the promotion is unfinished; repeat: cairn mirror promote";
  if (r.source && r.settings.path.empty())
    return "the mirror has no target; name one with: cairn mirror set DIR TARGET";
  if (!r.progress.error.empty()) return "the last round failed: " + r.progress.error;
  const std::string advice = r.source && r.running ? "; the runner is at work"
                             : r.received          ? "; start its runner here: cairn mirror run"
                                          : "; check that the source runs: cairn mirror run";
  if (r.received && cairn::mirror::isPassedOn(r.progress, *r.received)) return "";
  if (r.progress.syncedNs == 0) return "no round has completed yet" + advice;
  if (r.lag >= limit) return "the lag has reached " + formatDuration(limit) + advice;
  return "";
}

nlohmann::json reportAsJson(const std::string& dir, const Report& r) {
  using Json = nlohmann::json;
  const auto when = [](bool known, Json value) { return known ? value : Json(); };
  const Progress& p = r.progress;
  const Settings& s = r.settings;
  Json j;
  setName(j, "dir", dir);
  j["role"] = r.role();
  j["healthy"] = r.problem.empty();
  j["problem"] = when(!r.problem.empty(), r.problem);
  j["running"] = r.running;
  j["synced"] = when(p.syncedNs != 0, timeText(p.syncedNs));
  j["lag_seconds"] = when(p.syncedNs != 0, r.lag.count());
  j["snapshot"] = when(!p.snapshot.empty(), p.snapshot);
  j["last_error"] = when(!p.error.empty(), p.error);
  j["last_error_time"] = when(!p.error.empty(), timeText(p.errorNs));
  j["rollback_snapshot"] = when(!p.kept.empty(), p.kept);
  if (r.source && !s.path.empty()) {
    setName(j, "target", s.target());
    j["bytes_sent"] = p.bytes;
    j["round_done_bytes"] = r.round ? Json(r.round->doneBytes) : Json();
    j["round_total_bytes"] = r.round ? Json(r.round->totalBytes) : Json();
    j["every_seconds"] = s.every / 1s;
    j["timeout_seconds"] = s.timeout / 1s;
    j["keep"] = s.keep;
    j["bwlimit"] = s.rateBytesPerSec;
  }
  return j;
}

void printField(std::string label, const std::string& text) {
  label.resize(10, ' ');
  std::cout << label << printable(text) << std::endl;
}

void printAsText(const Report& r) {
  const Progress& p = r.progress;
  const Settings& s = r.settings;
  printField("health", r.problem.empty() ? "ok" : "not ok");
  printField("role", r.role());
  if (r.source && !s.path.empty()) {
    printField("target", s.target());
    printField(
        "rounds",
        "every " + formatDuration(s.every) + ", keep " + std::to_string(s.keep) +
            (s.rateBytesPerSec == 0 ? "" : ", at most " + formatBytes(s.rateBytesPerSec) + "/s"));
    printField("runner", r.running ? "running" : "not running");
    printField("sent", formatBytes(p.bytes) + " in the latest stream");
    if (r.round) printField("progress", r.round->text());
  }
  if (p.syncedNs != 0)
    printField("lag", formatDuration(r.lag) + " (in sync as of " + timeText(p.syncedNs) + ")");
  if (!p.snapshot.empty()) printField("snapshot", p.snapshot);
  if (!p.kept.empty()) printField("rollback", "the target keeps an undone state as " + p.kept);
  if (!p.error.empty()) printField("failed", timeText(p.errorNs));
}

Task<Result<Report>> reportOf(Route route, bool source, std::optional<Progress> received,
                              std::optional<Duration> maxLag) {
  auto running = co_await isLocked(route.notes, kRunnerLock);
  CO_TRY(running);
  auto fence = co_await route.notes.get(kFenceNote);
  CO_TRY(fence);
  auto progress = co_await load<Progress>(route.notes);
  CO_TRY(progress);
  const Duration lag(std::max<WallNs>(0, route.notes.site.fs.mdsTimeNs() - progress->syncedNs));
  Report report{route.name,
                source,
                *running,
                !fence->empty(),
                route.settings,
                *progress,
                std::chrono::floor<std::chrono::seconds>(lag),
                ""};
  auto coverage = co_await route.notes.get(kCoverageNote);
  CO_TRY(coverage);
  if (transfer::Coverage c; std::istringstream(*coverage) >> c.doneBytes >> c.totalBytes)
    report.round = c;
  report.received = received;
  report.problem = problemOf(report, maxLag);
  co_return report;
}

struct MirrorStatus {
  std::vector<Report> reports;  // at least one; on a relay, the first is not that of a route
  std::vector<std::string> inherited;
  bool named = false;  // the directory sends to a target with a name

  [[nodiscard]] std::string problem() const {
    std::string text;
    for (const Report& r : reports) {
      if (r.problem.empty()) continue;
      if (!text.empty()) text += ". ";
      text += (named && r.source ? "target " + quotedName(r.name) + ": " : "") + r.problem;
    }
    return text;
  }

  [[nodiscard]] nlohmann::json json(const std::string& dir) const {
    Report first = reports.front();
    first.problem = problem();
    nlohmann::json j = reportAsJson(dir, first);
    if (!inherited.empty()) j["held_snapshots"] = inherited;
    if (!named) return j;
    for (const Report& r : reports) {
      if (!r.source) continue;
      j["targets"].push_back(reportAsJson(dir, r));
      setName(j["targets"].back(), "name", r.name);
    }
    return j;
  }

  void print() const {
    for (const Report& r : reports) {
      if (&r != &reports.front()) std::cout << "\n";
      if (named && r.source) printField("name", r.name);
      printAsText(r);
    }
    if (!inherited.empty()) std::cout << "\n";
    for (const std::string& name : inherited)
      printField("held", name + ", until all other sides follow this source");
  }
};

Task<Result<void>> reportAt(const Arguments& args, Site& site, Directory dir) {
  auto ledger = co_await openMirror(site, dir);
  CO_TRY(ledger);
  auto routes = co_await loadRoutes(*ledger);
  CO_TRY(routes);
  MirrorStatus status;
  const bool source = !routes->receives();
  const bool sends = source || !routes->stored.relayed.empty();
  if (sends && args.name && !routes->find(*args.name)) co_return noSuchRoute(dir, *args.name);
  status.named = sends && !routes->stored.names.empty();
  if (source) {
    auto inherited = co_await inheritedSnapshots(*ledger, *routes);
    CO_TRY(inherited);
    status.inherited = *inherited;
  }
  if (!source || routes->all.empty()) {
    auto own = co_await reportOf({kDefaultTarget, *ledger}, source, {}, args.maxLag);
    CO_TRY(own);
    status.reports.push_back(*own);
  }
  std::optional<Progress> received;
  if (!source) received = routes->received;
  for (const Route& route : routes->all) {
    if (!routes->isActive(route) || (args.name && route.name != *args.name)) continue;
    auto report = co_await reportOf(route, true, received, args.maxLag);
    CO_TRY(report);
    status.reports.push_back(*report);
  }
  if (args.json)
    printJson(status.json(dir.path));
  else
    status.print();
  if (status.problem().empty()) co_return {};
  co_return fail(Errc::kUnavailable, status.problem());
}

}  // namespace

Task<Result<void>> reportStatus(Env& env, UringReactor&, const Arguments& args) {
  return withDirectory(env, args.dir, std::bind_front(reportAt, std::cref(args)));
}

}  // namespace cairn::tools::mirror
