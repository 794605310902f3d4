// `cairn snapshot schedule`: the snapshots that the cluster takes by itself.
#include <CLI/CLI.hpp>

#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/output.h"
#include "tools/cairn/snapshot.h"
#include "tools/tierd/rule_text.h"

namespace cairn::tools {
namespace {

// The defaults stand for a directory without a schedule.
struct StoredSchedule {
  uint32_t everySec = 0, lockSec = 0;
  std::string keep = "24h7d4w";
};

Task<Result<StoredSchedule>> fetchSchedule(MdsConnection& mds, InodeId dir) {
  auto all = co_await mds.ask([](schema::MdsRequest::Builder b) { b.setSnapshotSchedules(); });
  if (!all) co_return fail(explainedForSnapshots(std::move(all).error()));
  for (auto s : all->body<schema::MdsReply>().getSchedules())
    if (s.getDir() == dir.value)
      co_return StoredSchedule{s.getEverySec(), s.getLockSec(), s.getKeep().cStr()};
  co_return StoredSchedule();
}

bool changesSchedule(const SnapshotOptions& o) {
  return o.every || o.keep || o.lockSec;
}

// An option that is not given keeps its stored value. Without any option, the schedule ends.
Task<Result<void>> setSchedule(Env&, MdsConnection& mds, const SnapshotOptions& o, InodeId dir) {
  if (o.missing) co_return fail(*o.missing);
  if (!o.file.empty())
    co_return fail(
        Errc::kNotDirectory,
        quotedName(o.path) + " is not a directory; schedule snapshots of " + quotedName(o.dir));
  Result<StoredSchedule> stored;
  if (changesSchedule(o) && !(o.every && o.keep)) stored = co_await fetchSchedule(mds, dir);
  CO_TRY(stored);
  const uint32_t everySec = o.every ? o.everySec : stored->everySec;
  if (changesSchedule(o) && everySec == 0)
    co_return fail(Errc::kNotFound, quotedName(o.path) + " has no schedule yet; give --every too");
  auto reply = co_await mds.ask([&](schema::MdsRequest::Builder b) {
    auto s = b.initMutate().initSnapshotSchedule();
    s.setDir(dir.value);
    s.setEverySec(everySec);
    if (everySec != 0) s.setKeep(o.keep.value_or(stored->keep));
    s.setSetLock(o.lockSec.has_value());
    s.setLockSec(o.lockSec.value_or(0));
  });
  if (reply && o.lockSec) {
    stored = co_await fetchSchedule(mds, dir);
    CO_TRY(stored);
    if (stored->lockSec != *o.lockSec)
      co_return fail(
          Errc::kNotSupported,
          "the schedule is set, but this metadata server cannot lock snapshots: update cairn-mds");
  }
  if (reply) co_return Result<void>{};
  Error error = explainedForSnapshots(std::move(reply).error());
  if (error.code == Errc::kNotFound)
    error.message = quotedName(o.path) + " has no schedule; see: cairn snapshot schedule ls";
  co_return fail(std::move(error));
}

// In the largest unit that gives a whole number.
std::string intervalText(uint32_t seconds) {
  for (auto [unit, letter] : {std::pair(86400u, "d"), std::pair(3600u, "h"), std::pair(60u, "m")})
    if (seconds % unit == 0) return std::to_string(seconds / unit) + letter;
  return std::to_string(seconds) + "s";
}

Task<Result<void>> listSchedules(Env&, MdsConnection& mds, const SnapshotOptions& o, InodeId) {
  auto reply = co_await mds.ask([](schema::MdsRequest::Builder b) { b.setSnapshotSchedules(); });
  if (!reply) co_return fail(explainedForSnapshots(std::move(reply).error()));
  nlohmann::json all = nlohmann::json::array();
  std::vector<std::vector<std::string>> rows{{"EVERY", "KEEP", "LOCK", "DIRECTORY"}};
  for (auto s : reply->body<schema::MdsReply>().getSchedules()) {
    const std::string path = nameText(s.getPath()), keep = s.getKeep().cStr();
    all.push_back({{"every", intervalText(s.getEverySec())}, {"keep", keep}});
    if (s.getLockSec() != 0) all.back()["lock_seconds"] = s.getLockSec();
    setName(all.back(), "dir", path);
    rows.push_back({intervalText(s.getEverySec()), keep,
                    s.getLockSec() != 0 ? tiering::ageText(s.getLockSec() * 1s) : "-",
                    path.empty() ? "(removed)" : shownName(path)});
  }
  // Scripts that know nothing of locks count the columns.
  if (std::ranges::none_of(all, [](const auto& s) { return s.contains("lock_seconds"); }))
    for (auto& row : rows) row.erase(row.end() - 2);
  if (o.json)
    printJson(all);
  else if (rows.size() > 1)
    printTable(rows);
  co_return Result<void>{};
}

// Accepts the units of settings, and those of --keep for minutes, days and weeks.
Result<Duration> parseInterval(const std::string& text) {
  for (auto [letter, minutes] : {std::pair('m', 1), {'d', 24 * 60}, {'w', 7 * 24 * 60}}) {
    if (!text.ends_with(letter)) continue;
    auto count = parseDuration(text.substr(0, text.size() - 1) + "min");
    TRY(count);
    return std::min(*count, Duration::max() / minutes) * minutes;
  }
  return parseDuration(text);
}

int runSetSchedule(SnapshotOptions& o) {
  if (!o.every) return runSnapshot(o, setSchedule);
  auto every = parseInterval(*o.every);
  if (!every || *every < 1s || *every > 366 * 24h || *every % 1s != 0s) {
    printError(Error(
        Errc::kInvalid,
        "--every takes whole seconds up to a year, like 15m, 1h or 1d, not '" + *o.every + "'"));
    return 2;
  }
  o.everySec = static_cast<uint32_t>(*every / 1s);
  return runSnapshot(o, setSchedule);
}

}  // namespace

void addScheduleCommands(CLI::App& snapshot, int& exitCode) {
  auto* schedule = snapshot.add_subcommand(
      "schedule", "Let the cluster take snapshots of a directory by itself, and remove old ones");
  auto o = std::make_shared<SnapshotOptions>();
  addTargetOptions(*schedule, o->target);
  schedule->add_option("DIR", o->path, "Directory on a mount");
  schedule
      ->add_option_function<std::string>(
          "--every", [o](const std::string& text) { o->every = text; }, "How often: 15m, 1h, 1d")
      ->type_name("TIME");
  schedule
      ->add_option_function<std::string>(
          "--keep", [o](const std::string& text) { o->keep = text; },
          "How many hourly, daily and weekly snapshots to keep (default: as before, or 24h7d4w)")
      ->type_name("KEEP");
  addLockOption(*schedule, "--lock", *o, true, "Lock each new snapshot for this time: 7d, or none");
  auto* ls = schedule->add_subcommand("ls", "List all schedules");
  auto l = std::make_shared<SnapshotOptions>();
  l->pathIsOptional = true;
  addTargetOptions(*ls, l->target);
  ls->add_flag("--json", l->json, "Print JSON");
  ls->callback([l, &exitCode] { exitCode = runSnapshot(*l, listSchedules); });
  auto* rm = schedule->add_subcommand("rm", "End the schedule of a directory; its snapshots stay");
  auto r = std::make_shared<SnapshotOptions>();
  addTargetOptions(*rm, r->target);
  rm->add_option("DIR", r->path, "Directory on a mount")->required();
  rm->callback([r, &exitCode] { exitCode = runSnapshot(*r, setSchedule); });
  schedule->callback([schedule, o, &exitCode] {
    if (!schedule->get_subcommands().empty()) return;
    if (!o->path.empty() && changesSchedule(*o)) {
      exitCode = runSetSchedule(*o);
      return;
    }
    printError(Error(Errc::kInvalid,
                     "give a directory and an interval: cairn snapshot schedule DIR --every 1h"));
    exitCode = 2;
  });
}

}  // namespace cairn::tools
