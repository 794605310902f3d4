// `cairn snapshot`: administration of snapshots of directories and files. Users find them in
// DIR/.snap.
#include <CLI/CLI.hpp>
#include <filesystem>
#include <iostream>
#include <nlohmann/json.hpp>
#include <set>

#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/command.h"
#include "tools/cairn/osd_calls.h"
#include "tools/cairn/output.h"
#include "tools/cairn/snapshot_diff.h"
#include "tools/cairn/snapshot_list.h"
#include "tools/cairn/snapshot_transfer.h"

namespace cairn::tools {

namespace {

constexpr const char* kDefaultKeep = "24h7d4w";

struct SnapshotOptions {
  Target target;
  std::string path;
  std::string dir, file;         // the parts of `path`; `file` is empty for a directory
  std::optional<Error> missing;  // `path` does not exist, but a file there may have snapshots
  std::vector<std::string> names;
  std::optional<std::string> every, keep;  // empty: not given
  uint32_t everySec = 0;
  bool json = false, size = false;
};

// A server of a release without snapshots rejects the request as unknown.
Error explained(Error error) {
  if (error.code == Errc::kNotSupported)
    error.message = "the metadata server does not support snapshots: update cairn-mds";
  return error;
}

std::string pathIn(const std::string& dir, const std::string& name) {
  return name.empty() ? dir : (std::filesystem::path(dir) / name).string();
}

// True if the command's path selects `s` among the snapshots in the directory's `.snap`.
bool isMeant(const SnapshotOptions& o, schema::SnapshotInfo::Reader s) {
  return o.file.empty() || nameText(s.getFile()) == o.file;
}

Task<Result<SnapshotList>> askForSnapshots(MdsConnection& mds, const SnapshotOptions& o,
                                           InodeId dir) {
  auto reply = co_await fetchSnapshots(mds, dir);
  if (!reply) co_return fail(explained(std::move(reply).error()));
  bool any = false;
  for (auto s : reply->entries) any |= isMeant(o, s);
  if (o.missing && !any) co_return fail(*o.missing);
  co_return reply;
}

Task<Result<void>> createSnapshot(Env&, MdsConnection& mds, const SnapshotOptions& o, InodeId dir) {
  if (o.missing) co_return fail(*o.missing);
  if (!o.names.empty() && o.names.front().empty())
    co_return fail(Errc::kInvalid,
                   "the name of the snapshot is empty; give one, or leave it out to use the time");
  auto reply = co_await mds.ask(
      [&](schema::MdsRequest::Builder b) {
        auto s = b.initMutate().initSnapshotCreate();
        s.setDir(dir.value);
        s.setFile(nameData(o.file));
        if (!o.names.empty()) s.setName(nameData(o.names.front()));
      },
      kRecallPatience);
  if (!reply) co_return fail(explained(std::move(reply).error()));
  auto list = reply->body<schema::MdsReply>().getSnapshots();
  for (uint32_t i = list.size(); i-- > 0;) {
    if (list[i].getRemoved() ||
        (!o.names.empty() && nameText(list[i].getName()) != o.names.front()))
      continue;
    if (!isMeant(o, list[i])) {  // the server has ignored the file
      CO_TRY(co_await mds.ask([&](schema::MdsRequest::Builder b) {
        auto s = b.initMutate().initSnapshotRemove();
        s.setDir(dir.value);
        s.setName(list[i].getName());
      }));
      co_return fail(Errc::kNotSupported,
                     "the metadata server does not support snapshots of files: update cairn-mds");
    }
    const std::string made = pathIn(o.dir, ".snap/" + nameText(list[i].getName()));
    std::cout << shownName(pathIn(made, o.file)) << "\n";
    for (auto mount : list[i].getExpired())
      std::cerr << "cairn: the mount " << shownName(mount.cStr())
                << " was silent and is expired; the snapshot lacks its unsynced writes\n";
    break;
  }
  co_return Result<void>{};
}

Task<Result<void>> removeSnapshots(Env&, MdsConnection& mds, const SnapshotOptions& o,
                                   InodeId dir) {
  auto listed = co_await askForSnapshots(mds, o, dir);
  CO_TRY(listed);
  std::set<std::string> unknown(o.names.begin(), o.names.end());
  std::vector<std::string> names;  // oldest first, which moves the fewest versions
  for (auto s : listed->entries)
    if (!s.getRemoved() && isMeant(o, s) && unknown.erase(nameText(s.getName())) != 0)
      names.push_back(nameText(s.getName()));
  if (!unknown.empty())
    co_return fail(Errc::kNotFound, quotedName(o.path) + " has no snapshot " +
                                        quotedName(*unknown.begin()) +
                                        ", so none was removed; see: cairn snapshot ls");
  for (const std::string& name : names) {
    auto reply = co_await mds.ask([&](schema::MdsRequest::Builder b) {
      auto s = b.initMutate().initSnapshotRemove();
      s.setDir(dir.value);
      s.setName(nameData(name));
      s.setFile(nameData(o.file));
    });
    // Its schedule may have removed it meanwhile.
    if (!reply && reply.error().code != Errc::kNotFound) co_return fail(reply.error());
  }
  co_return Result<void>{};
}

// The bytes that removing only this snapshot would free, not counting redundancy.
Task<Result<uint64_t>> bytesUnique(MdsConnection& mds, OsdCalls& calls, const ClusterMap& map,
                                   uint64_t number) {
  double bytes = 0;
  uint64_t position = 0;
  for (bool end = false; !end;) {
    auto page = co_await mds.ask(
        [&](schema::MdsRequest::Builder b) {
          auto p = b.initSnapshotChunks();
          p.setNumber(number);
          p.setPosition(position);
        },
        30s);
    CO_TRY(page);
    auto list = page->body<schema::MdsReply>().getChunkList();
    position = list.getNext().getPosition();
    end = list.getEnd();
    for (auto c : list.getChunks()) {
      const Pool* pool = map.pool(PoolId(c.getPool()));
      if (pool == nullptr || pool->pgs.empty()) continue;
      const PgIndex pg = pool->pgOf(ChunkId(c.getChunk()));
      const PlacementGroup& group = pool->pgs[pg.value];
      uint64_t blocks = 0;
      for (OsdId id : group.osds) {
        OutMessage m;
        auto body = m.body<schema::OsdRequest>();
        body.setPool(c.getPool());
        body.setPg(pg.value);
        body.setPgEpoch(group.epoch.value);
        auto stat = body.initStat();
        stat.setChunk(c.getChunk());
        stat.setOwn(true);
        const OsdEntry* osd = map.osd(id);
        if (osd == nullptr) co_return fail(Errc::kStaleEpoch);
        auto reply = co_await calls.ask(*osd, std::move(m), 5s);
        CO_TRY(reply);
        blocks += reply->body<schema::OsdReply>().getStat().getOwn();
      }
      const auto members = static_cast<double>(std::max<size_t>(group.osds.size(), 1));
      const double data = pool->erasureCoded() ? pool->ecData : 1;
      bytes += static_cast<double>(blocks * kBlockSize) / members * data;
    }
  }
  co_return static_cast<uint64_t>(bytes);
}

Task<Result<std::map<uint64_t, uint64_t>>> sizes(Env& env, MdsConnection& mds,
                                                 const std::vector<uint64_t>& numbers) {
  constexpr int kMapChanges = 10;  // groups may move during the queries
  OsdCalls calls(env);
  std::map<uint64_t, uint64_t> out;
  Result<void> outcome = fail(Errc::kStaleEpoch);
  for (int tries = 0; !outcome && outcome.error().code == Errc::kStaleEpoch && tries < kMapChanges;
       ++tries) {
    outcome = {};
    auto status = co_await mds.ask([](schema::MdsRequest::Builder b) { b.setStatus(); });
    if (!status) outcome = fail(std::move(status).error());
    for (uint64_t number : numbers) {
      if (!outcome || out.contains(number)) continue;
      const ClusterView view = ClusterView::read(status->body<schema::MdsReply>().getStatus());
      auto bytes = co_await bytesUnique(mds, calls, view.map, number);
      if (bytes)
        out[number] = *bytes;
      else
        outcome = fail(std::move(bytes).error());
    }
  }
  co_await calls.close();
  CO_TRY(outcome);
  co_return out;
}

Task<Result<void>> listSnapshots(Env& env, MdsConnection& mds, const SnapshotOptions& o,
                                 InodeId dir) {
  auto reply = co_await askForSnapshots(mds, o, dir);
  CO_TRY(reply);
  nlohmann::json all = nlohmann::json::array();
  std::vector<std::vector<std::string>> rows{{"TIME", "NAME", "DIRECTORY"}};
  if (o.size) rows[0].insert(rows[0].begin() + 1, "ONLY HERE");
  std::vector<uint64_t> numbers;
  for (auto s : reply->entries)
    if (!s.getRemoved() && isMeant(o, s)) numbers.push_back(s.getNumber());
  std::map<uint64_t, uint64_t> bytes;
  if (o.size) {
    auto asked = co_await sizes(env, mds, numbers);
    CO_TRY(asked);
    bytes = std::move(*asked);
  }
  uint64_t removed = 0, left = 0;
  bool moreLeft = false;
  for (auto s : reply->entries) {
    if (!isMeant(o, s)) continue;
    if (s.getRemoved()) {
      ++removed;
      left += s.getVersionsLeft();
      moreLeft |= s.getMoreLeft();
      continue;
    }
    const std::string path =
        pathIn(o.path.empty() ? nameText(s.getPath()) : o.dir, nameText(s.getFile()));
    all.push_back({{"is_file", s.hasFile()}, {"bytes_unique", nullptr}});
    all.back()["time"] = timeText(s.getTimeNs());
    setName(all.back(), "dir", path);
    setName(all.back(), "name", nameText(s.getName()));
    rows.push_back({timeText(s.getTimeNs()), shownName(nameText(s.getName())), shownName(path)});
    if (!o.size) continue;
    all.back()["bytes_unique"] = bytes[s.getNumber()];
    rows.back().insert(rows.back().begin() + 1, formatBytes(bytes[s.getNumber()]));
  }
  if (o.json) {
    printJson(all);
    co_return Result<void>{};
  }
  if (rows.size() > 1) printTable(rows);
  if (removed != 0)
    std::cout << removed << " removed " << (removed == 1 ? "snapshot is" : "snapshots are")
              << " still being freed: " << (moreLeft ? "at least " : "") << left
              << " records are left\n";
  co_return Result<void>{};
}

Task<Result<void>> diffSnapshots(Env&, MdsConnection& mds, const SnapshotOptions& o, InodeId dir) {
  return printSnapshotDiff(mds, {o.path, dir, o.file, o.names, o.json});
}

// An option that is not given keeps its stored value. Without any option, the schedule ends.
Task<Result<void>> setSchedule(Env&, MdsConnection& mds, const SnapshotOptions& o, InodeId dir) {
  if (o.missing) co_return fail(*o.missing);
  if (!o.file.empty())
    co_return fail(
        Errc::kNotDirectory,
        quotedName(o.path) + " is not a directory; schedule snapshots of " + quotedName(o.dir));
  uint32_t everySec = o.everySec;
  std::string keep = o.keep.value_or(kDefaultKeep);
  if (o.every.has_value() != o.keep.has_value()) {
    auto stored = co_await mds.ask([](schema::MdsRequest::Builder b) { b.setSnapshotSchedules(); });
    if (!stored) co_return fail(explained(std::move(stored).error()));
    for (auto s : stored->body<schema::MdsReply>().getSchedules()) {
      if (s.getDir() != dir.value) continue;
      if (!o.every) everySec = s.getEverySec();
      if (!o.keep) keep = s.getKeep().cStr();
    }
    if (everySec == 0)
      co_return fail(Errc::kNotFound,
                     quotedName(o.path) + " has no schedule yet; give --every too");
  }
  auto reply = co_await mds.ask([&](schema::MdsRequest::Builder b) {
    auto s = b.initMutate().initSnapshotSchedule();
    s.setDir(dir.value);
    s.setEverySec(everySec);
    if (everySec != 0) s.setKeep(keep);
  });
  if (reply) co_return Result<void>{};
  Error error = explained(std::move(reply).error());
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
  if (!reply) co_return fail(explained(std::move(reply).error()));
  nlohmann::json all = nlohmann::json::array();
  std::vector<std::vector<std::string>> rows{{"EVERY", "KEEP", "DIRECTORY"}};
  for (auto s : reply->body<schema::MdsReply>().getSchedules()) {
    const std::string path = nameText(s.getPath()), keep = s.getKeep().cStr();
    all.push_back({{"every", intervalText(s.getEverySec())}, {"keep", keep}});
    setName(all.back(), "dir", path);
    rows.push_back({intervalText(s.getEverySec()), keep, shownName(path)});
  }
  if (o.json)
    printJson(all);
  else if (rows.size() > 1)
    printTable(rows);
  co_return Result<void>{};
}

using SnapshotAction = Task<Result<void>> (*)(Env&, MdsConnection&, const SnapshotOptions&,
                                              InodeId);

Task<Result<void>> askSnapshots(Env& env, std::vector<Endpoint> servers, const SnapshotOptions& o,
                                InodeId dir, SnapshotAction action) {
  MdsConnection connection(env, std::move(servers));
  auto done = co_await action(env, connection, o, dir);
  co_await connection.close();
  co_return done;
}

// Fills in `dir`, `file` and `missing`. Returns the directory.
Result<MountedPath> locateSource(SnapshotOptions& o) {
  if (o.path.empty()) return fail(Errc::kInvalid, "the path is empty; name a directory or file");
  while (o.path.size() > 1 && o.path.ends_with('/')) o.path.pop_back();
  o.dir = o.path;
  auto at = mountedPath(o.path);
  if (at ? at->isDirectory : at.error().code != Errc::kNotFound) return at;
  if (!at) o.missing = at.error();
  const std::filesystem::path file = resolved(o.path);
  o.dir = file.has_parent_path() ? file.parent_path().string() : ".";
  o.file = file.filename().string();
  auto dir = mountedPath(o.dir);
  return !dir && o.missing ? at : dir;
}

int runSnapshot(SnapshotOptions& o, SnapshotAction action) {
  InodeId dir;
  Result<std::vector<Endpoint>> servers;
  if (!o.path.empty() || (action != listSnapshots && action != listSchedules)) {
    auto at = locateSource(o);
    if (!at) {
      printError(at.error());
      return 1;
    }
    dir = at->ino;
    servers = at->servers;
  }
  if (o.path.empty() || !o.target.data.empty() || !o.target.cluster.empty())
    servers = o.target.endpoints();
  if (!servers) {
    printError(servers.error());
    return 1;
  }
  return runInWorld(
      [&](Env& env, UringReactor&) { return askSnapshots(env, *servers, o, dir, action); },
      o.target.keyFile());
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
  auto* ls = schedule->add_subcommand("ls", "List all schedules");
  auto l = std::make_shared<SnapshotOptions>();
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
    if (!o->path.empty() && (o->every || o->keep)) {
      exitCode = runSetSchedule(*o);
      return;
    }
    printError(Error(Errc::kInvalid,
                     "give a directory and an interval: cairn snapshot schedule DIR --every 1h"));
    exitCode = 2;
  });
}

}  // namespace

void addSnapshotCommand(CLI::App& app, int& exitCode) {
  auto* snapshot =
      app.add_subcommand("snapshot", "Snapshots of directories and files; see also DIR/.snap");
  snapshot->require_subcommand(1);
  auto add = [&](const char* name, const char* help, SnapshotAction action) {
    auto o = std::make_shared<SnapshotOptions>();
    auto* c = snapshot->add_subcommand(name, help);
    addTargetOptions(*c, o->target);
    c->callback([o, action, &exitCode] { exitCode = runSnapshot(*o, action); });
    return std::pair(c, o);
  };
  {
    auto [c, o] =
        add("create", "Take a snapshot of a directory tree or of one file", createSnapshot);
    c->add_option("DIR", o->path, "Directory or file on a mount")->required();
    c->add_option("NAME", o->names,
                  "Name of the snapshot (default: the time, as @GMT-2026.12.21-22.46.01)")
        ->expected(0, 1);
  }
  {
    auto [c, o] = add("ls", "List the snapshots of a directory, or all", listSnapshots);
    c->add_option("DIR", o->path, "Directory or file on a mount");
    c->add_flag("--json", o->json, "Print JSON");
    c->add_flag("--size", o->size,
                "Also show how much space removing only that snapshot would free");
  }
  {
    auto [c, o] =
        add("rm", "Remove snapshots; their space is freed in the background", removeSnapshots);
    c->add_option("DIR", o->path, "Directory or file on a mount")->required();
    c->add_option("NAME", o->names, "Names of its snapshots")->required();
  }
  {
    auto [c, o] = add("diff", "List the changes since a snapshot, or between two", diffSnapshots);
    c->add_option("DIR", o->path, "Directory or file on a mount")->required();
    c->add_option("NAME", o->names, "One snapshot to compare with the present, or two snapshots")
        ->required()
        ->expected(1, 2);
    c->add_flag("--json", o->json, "Print JSON");
  }
  transfer::addCommands(*snapshot, exitCode);
  addScheduleCommands(*snapshot, exitCode);
}

}  // namespace cairn::tools
