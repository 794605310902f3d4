#include "tools/cairn/mirror/commands.h"

#include <fcntl.h>

#include <iostream>
#include <sstream>

#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/mirror/side.h"
#include "tools/cairn/output.h"
#include "tools/cairn/transfer/tree_changes.h"

namespace cairn::tools::mirror {

namespace {

struct Report {
  bool source = false, running = false, fenced = false;
  Settings settings;
  Progress progress;
  std::chrono::seconds lag{};
  std::string problem;
  std::optional<transfer::Coverage> round = {};  // of a running or interrupted round
};

Task<Result<bool>> hasRunner(Ledger& ledger) {
  client::Filesystem& fs = ledger.site.fs;
  auto file = co_await fs.open(ledger.file(), O_RDONLY, false, client::ownCaller());
  CO_TRY(file);
  auto held = co_await fs.testLock(file->handle, kRunnerLock);
  co_await fs.release(file->handle);
  CO_TRY(held);
  co_return held->type != LockType::kNone;
}

std::string problemOf(const Report& r, std::optional<Duration> maxLag) {
  const Duration every = r.source ? r.settings.every : r.progress.every;
  const Duration limit = maxLag.value_or(cairn::mirror::lagLimit(every));
  if (!r.source && r.fenced) return "the promotion is unfinished; repeat: cairn mirror promote";
  if (r.source && r.settings.path.empty())
    return "the mirror has no target; name one with: cairn mirror set DIR TARGET";
  if (!r.progress.error.empty()) return "the last round failed: " + r.progress.error;
  const std::string advice = r.source && r.running
                                 ? "; the runner is at work"
                                 : "; check that the source runs: cairn mirror run";
  if (r.progress.syncedNs == 0) return "no round has completed yet" + advice;
  if (r.lag >= limit) return "the lag has reached " + formatDuration(limit) + advice;
  return "";
}

void printAsJson(const std::string& dir, const Report& r) {
  using Json = nlohmann::json;
  const auto when = [](bool known, Json value) { return known ? value : Json(); };
  const Progress& p = r.progress;
  const Settings& s = r.settings;
  Json j;
  setName(j, "dir", dir);
  j["role"] = r.source ? "source" : "target";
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
  printJson(j);
}

void printAsText(const Report& r) {
  const auto line = [](std::string label, const std::string& text) {
    label.resize(10, ' ');
    std::cout << label << printable(text) << std::endl;
  };
  const Progress& p = r.progress;
  const Settings& s = r.settings;
  line("health", r.problem.empty() ? "ok" : "not ok");
  line("role", r.source ? "source" : "target");
  if (r.source && !s.path.empty()) {
    line("target", s.target());
    line("rounds",
         "every " + formatDuration(s.every) + ", keep " + std::to_string(s.keep) +
             (s.rateBytesPerSec == 0 ? "" : ", at most " + formatBytes(s.rateBytesPerSec) + "/s"));
    line("runner", r.running ? "running" : "not running");
    line("sent", formatBytes(p.bytes) + " in the latest stream");
    if (r.round) line("progress", r.round->text());
  }
  if (p.syncedNs != 0)
    line("lag", formatDuration(r.lag) + " (in sync as of " + timeText(p.syncedNs) + ")");
  if (!p.snapshot.empty()) line("snapshot", p.snapshot);
  if (!p.kept.empty()) line("rollback", "the target keeps an undone state as " + p.kept);
  if (!p.error.empty()) line("failed", timeText(p.errorNs));
}

Task<Result<void>> reportAt(const Arguments& args, Site& site, Directory dir) {
  auto ledger = co_await openMirror(site, dir);
  CO_TRY(ledger);
  auto running = co_await hasRunner(*ledger);
  CO_TRY(running);
  auto member = co_await load<Membership>(*ledger);
  CO_TRY(member);
  auto fence = co_await ledger->get(kFenceNote);
  CO_TRY(fence);
  auto settings = co_await load<Settings>(*ledger);
  CO_TRY(settings);
  auto progress = co_await load<Progress>(*ledger);
  CO_TRY(progress);
  const Duration lag(std::max<WallNs>(0, site.fs.mdsTimeNs() - progress->syncedNs));
  Report report{member->role == Role::kSource,
                *running,
                !fence->empty(),
                *settings,
                *progress,
                std::chrono::floor<std::chrono::seconds>(lag),
                ""};
  auto coverage = co_await ledger->get(kCoverageNote);
  CO_TRY(coverage);
  if (transfer::Coverage c; std::istringstream(*coverage) >> c.doneBytes >> c.totalBytes)
    report.round = c;
  report.problem = problemOf(report, args.maxLag);
  if (args.json)
    printAsJson(dir.path, report);
  else
    printAsText(report);
  if (report.problem.empty()) co_return {};
  co_return fail(Errc::kUnavailable, report.problem);
}

}  // namespace

Task<Result<void>> reportStatus(Env& env, UringReactor&, const Arguments& args) {
  return withDirectory(env, args.dir, std::bind_front(reportAt, std::cref(args)));
}

}  // namespace cairn::tools::mirror
