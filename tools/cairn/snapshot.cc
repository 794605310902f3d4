// `cairn snapshot`: administration of snapshots of directories and files. Users find them in
// DIR/.snap.
#include "tools/cairn/snapshot.h"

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
#include "tools/cairn/parsed_option.h"
#include "tools/cairn/snapshot_diff.h"
#include "tools/cairn/snapshot_list.h"
#include "tools/cairn/snapshot_transfer.h"

namespace cairn::tools {

// An older server rejects the request as unknown.
Error explainedForSnapshots(Error error) {
  if (error.code == Errc::kNotSupported)
    error.message =
        "the metadata server does not support snapshots, or their locks: update cairn-mds";
  return error;
}

namespace {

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
  if (!reply) co_return fail(explainedForSnapshots(std::move(reply).error()));
  bool any = false;
  for (auto s : reply->entries) any |= isMeant(o, s);
  if (o.missing && !any) co_return fail(*o.missing);
  co_return reply;
}

// Of a snapshot that is locked.
std::string lockEndText(schema::SnapshotInfo::Reader s) {
  return s.getLockedUntilNs() == INT64_MAX ? "forever" : timeText(s.getLockedUntilNs());
}

enum class SnapshotChange : uint8_t { kRemove, kLock, kUnlock };

Task<Result<void>> changeSnapshot(MdsConnection& mds, const SnapshotOptions& o, InodeId dir,
                                  std::string name, SnapshotChange change) {
  const auto named = [&](auto s) {
    s.setDir(dir.value);
    s.setName(nameData(name));
    s.setFile(nameData(o.file));
    return s;
  };
  auto reply = co_await mds.ask([&](schema::MdsRequest::Builder b) {
    auto m = b.initMutate();
    if (change == SnapshotChange::kLock)
      named(m.initSnapshotLock()).setForSec(o.lockSec.value_or(0));
    else
      named(change == SnapshotChange::kRemove ? m.initSnapshotRemove() : m.initSnapshotUnlock());
  });
  if (!reply) co_return fail(explainedForSnapshots(std::move(reply).error()));
  co_return {};
}

// `create --lock` takes two requests, so an interruption can leave the snapshot unlocked. Fails
// with advice if the named snapshot is in that state.
Task<Result<void>> checkNotUnlocked(MdsConnection& mds, const SnapshotOptions& o, InodeId dir) {
  auto listed = co_await askForSnapshots(mds, o, dir);
  CO_TRY(listed);
  const std::string& name = o.names.front();
  for (auto s : listed->entries)
    if (s.getDir() == dir.value && nameText(s.getFile()) == o.file &&
        nameText(s.getName()) == name && !s.getRemoved() && s.getLockedUntilNs() == 0)
      co_return fail(
          Errc::kExists,
          quotedName(o.path) + " has a snapshot " + quotedName(name) + " already, from " +
              timeText(s.getTimeNs()) +
              ", but it is not locked; choose another name, or lock it with: cairn snapshot lock " +
              quotedName(o.path) + " " + quotedName(name) + " --for " +
              formatDuration(std::chrono::seconds(*o.lockSec)));
  co_return {};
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
  if (!reply && reply.error().code == Errc::kNotFound && !o.file.empty())
    co_return fail(Errc::kNotFound,
                   quotedName(o.path) + ": no such file; spell its name exactly as ls shows it");
  if (!reply && reply.error().code == Errc::kExists && o.lockSec && !o.names.empty())
    CO_TRY(co_await checkNotUnlocked(mds, o, dir));
  if (!reply) co_return fail(explainedForSnapshots(std::move(reply).error()));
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
    if (!o.lockSec) break;
    auto locked =
        co_await changeSnapshot(mds, o, dir, nameText(list[i].getName()), SnapshotChange::kLock);
    if (!locked) locked.error().message.insert(0, "the snapshot was taken, but not locked: ");
    co_return locked;
  }
  co_return Result<void>{};
}

// Checks all names before it changes the first snapshot.
template <SnapshotChange kChange>
Task<Result<void>> changeSnapshots(Env&, MdsConnection& mds, const SnapshotOptions& o,
                                   InodeId dir) {
  constexpr bool kRemoves = kChange == SnapshotChange::kRemove;
  auto listed = co_await askForSnapshots(mds, o, dir);
  CO_TRY(listed);
  const std::set<std::string> wanted(o.names.begin(), o.names.end());
  std::set<std::string> unknown = wanted;
  std::vector<std::string> names;  // oldest first, so that a removal moves the fewest versions
  for (auto s : listed->entries) {
    const std::string name = nameText(s.getName());
    if (s.getRemoved() || !isMeant(o, s) || !wanted.contains(name)) continue;
    if (kRemoves && s.getLockedUntilNs() != 0)
      co_return fail(Errc::kPermission,
                     "the snapshot " + quotedName(name) + " is locked " +
                         (s.getLockedUntilNs() == INT64_MAX ? "" : "until ") + lockEndText(s) +
                         ", so none was removed; lift the lock with: cairn snapshot unlock");
    if (unknown.erase(name) != 0) names.push_back(name);
  }
  if (!unknown.empty())
    co_return fail(Errc::kNotFound, quotedName(o.path) + " has no snapshot " +
                                        quotedName(*unknown.begin()) + ", so none was " +
                                        (kRemoves ? "removed" : "changed") +
                                        "; see: cairn snapshot ls");
  for (const std::string& name : names) {
    auto done = co_await changeSnapshot(mds, o, dir, name, kChange);
    // Its schedule may have removed it meanwhile.
    if (!done && !(kRemoves && done.error().code == Errc::kNotFound)) co_return done;
  }
  co_return {};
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
  bool anyLocked = false, anyInUse = false;
  for (auto s : reply->entries) {
    if (s.getRemoved() || !isMeant(o, s)) continue;
    numbers.push_back(s.getNumber());
    anyLocked |= s.getLockedUntilNs() != 0;
    anyInUse |= s.getInUse();
  }
  if (anyLocked) rows[0].insert(rows[0].end() - 1, "LOCKED UNTIL");
  if (anyInUse) rows[0].insert(rows[0].end() - 1, "IN USE BY");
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
    const bool locked = s.getLockedUntilNs() != 0;
    all.back()["locked_until"] = locked ? nlohmann::json(lockEndText(s)) : nullptr;
    if (anyLocked) rows.back().insert(rows.back().end() - 1, locked ? lockEndText(s) : "-");
    all.back()["in_use"] = s.getInUse();
    const std::string user = s.hasUsedBy() ? s.getUsedBy().cStr() : "unknown";  // an older MDS
    all.back()["used_by"] = s.getInUse() ? nlohmann::json(user) : nullptr;
    if (anyInUse) rows.back().insert(rows.back().end() - 1, s.getInUse() ? shownName(user) : "-");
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

}  // namespace

void addLockOption(CLI::App& command, const char* name, SnapshotOptions& o, bool allowsNone,
                   const char* help) {
  const auto parse = [=](const std::string& text) -> Result<uint32_t> {
    return allowsNone && text == "none" ? 0 : parseSeconds(text);
  };
  addParsed(command, name, "TIME", o.lockSec, parse, help);
}

int runSnapshot(SnapshotOptions& o, SnapshotAction action) {
  InodeId dir;
  Result<std::vector<Endpoint>> servers;
  if (!o.path.empty() || !o.pathIsOptional) {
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
    addLockOption(*c, "--lock", *o, false, "Forbid its removal for this time: 30d");
  }
  {
    auto [c, o] = add("ls", "List the snapshots of a directory, or all", listSnapshots);
    o->pathIsOptional = true;
    c->add_option("DIR", o->path, "Directory or file on a mount");
    c->add_flag("--json", o->json, "Print JSON");
    c->add_flag("--size", o->size,
                "Also show how much space removing only that snapshot would free");
  }
  using enum SnapshotChange;
  const auto rm = add("rm", "Remove snapshots; their space is freed in the background",
                      changeSnapshots<kRemove>);
  const auto lock = add("lock", "Forbid the removal of snapshots", changeSnapshots<kLock>);
  const auto unlock = add("unlock", "Lift the locks of snapshots; needs the cluster's key",
                          changeSnapshots<kUnlock>);
  addLockOption(*lock.first, "--for", *lock.second, false,
                "How long: 30d, 7y (default: until it is unlocked)");
  for (const auto& [c, o] : {rm, lock, unlock}) {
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
  addVersionsCommand(*snapshot, exitCode);
  transfer::addCommands(*snapshot, exitCode);
  addScheduleCommands(*snapshot, exitCode);
}

}  // namespace cairn::tools
