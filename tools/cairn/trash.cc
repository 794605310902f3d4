// `cairn trash`: its command line, and the administrator's settings. See cairn-trash(7).
#include <CLI/CLI.hpp>
#include <iostream>

#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/audit_query.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/command.h"
#include "tools/cairn/output.h"
#include "tools/cairn/parsed_option.h"
#include "tools/cairn/trash_files.h"
#include "tools/tierd/rule_text.h"

namespace cairn::tools {
namespace trash {
namespace {

struct Arguments {
  Target target;
  std::string path = ".";
  std::vector<std::string> paths;
  uint32_t keepSec = 0;
  uint64_t maxBytes = 0;
  Selection selection;
};

template <class T>
Result<void> explained(const Result<T>& done) {
  if (done) return {};
  if (done.error().code != Errc::kNotSupported) return fail(done.error());
  return fail(Errc::kNotSupported, "the metadata server has no trash: update cairn-mds");
}

Task<Result<void>> changeSetting(Env& env, const Arguments& a, bool unset) {
  auto at = mountedPath(a.path);
  CO_TRY(at);
  if (!at->isDirectory || viewOf(at->ino) != 0)
    co_return fail(Errc::kInvalid,
                   quotedName(a.path) + ": name a directory outside of snapshots and views");
  MdsConnection mds(env, at->servers);
  auto done = explained(co_await mds.ask([&](schema::MdsRequest::Builder b) {
    auto set = b.initMutate().initTrashSet();
    set.setDir(at->ino.value);
    set.setKeepSec(a.keepSec);
    set.setMaxBytes(a.maxBytes);
    set.setUnset(unset);
  }));
  co_await mds.close();
  if (!done) done.error().message.insert(0, quotedName(a.path) + ": ");
  co_return done;
}

Task<Result<void>> printBins(MdsConnection& mds, bool json) {
  nlohmann::json all = nlohmann::json::array();
  std::vector<std::vector<std::string>> rows{
      {"STATE", "KEEP", "LIMIT", "ENTRIES", "SIZE", "OLDEST", "DIRECTORY"}};
  for (uint64_t after = 0;;) {
    auto page = co_await mds.ask([=](schema::MdsRequest::Builder b) { b.setTrashBins(after); });
    CO_TRY(explained(page));
    const auto bins = page->body<schema::MdsReply>().getTrashBins();
    if (bins.size() == 0) break;
    for (auto b : bins) {
      after = b.getDir();
      const std::string path(b.getPath().asChars().begin(), b.getPath().size());
      const std::string state = b.getState().cStr();
      all.push_back({{"state", state},
                     {"keep_seconds", b.getKeepSec()},
                     {"entries", b.getEntries()},
                     {"bytes", b.getBytes()}});
      auto& j = all.back();
      j["dir"] = j["limit"] = j["oldest"] = nullptr;
      if (!path.empty()) setName(j, "dir", path);
      if (b.getMaxBytes() != 0) j["limit"] = b.getMaxBytes();
      if (b.getEntries() != 0) j["oldest"] = timeText(b.getOldestNs());
      rows.push_back({state, b.getKeepSec() != 0 ? tiering::ageText(b.getKeepSec() * 1s) : "-",
                      b.getMaxBytes() != 0 ? formatBytes(b.getMaxBytes()) : "-",
                      std::to_string(b.getEntries()), formatBytes(b.getBytes()),
                      b.getEntries() != 0 ? timeText(b.getOldestNs()) : "-",
                      path.empty() ? "(removed)" : shownName(path)});
    }
  }
  std::ranges::sort(rows.begin() + 1, rows.end(), {}, [](const auto& row) { return row.back(); });
  if (json)
    printJson(all);
  else if (all.empty())
    std::cout << "No directory has a trash; turn one on with: cairn trash set DIR --keep 7d\n";
  else
    printTable(rows);
  co_return Result<void>{};
}

Task<Result<void>> showStatus(Env& env, const Arguments& a) {
  auto servers = a.target.endpoints();
  CO_TRY(servers);
  MdsConnection mds(env, std::move(*servers));
  auto done = co_await printBins(mds, a.selection.json);
  co_await mds.close();
  co_return done;
}

Result<uint32_t> parseKeep(const std::string& text) {
  if (text == "none") return 0;
  auto keep = tiering::parseAge(text);
  if (keep && *keep >= 1s && *keep <= 3660 * 24h) return static_cast<uint32_t>(*keep / 1s);
  return fail(Errc::kInvalid, "give a time from a second to ten years, like 12h or 7d, or 'none'");
}

Result<uint64_t> parseSize(const std::string& text) {
  auto bytes = parseBytes(text);
  if (bytes && *bytes == 0) return fail(Errc::kInvalid, "to keep nothing, give --keep none");
  return bytes;
}

Result<int64_t> parseTime(const std::string& text) {
  if (auto us = auditTimeUs("", text)) return *us * 1000;
  return fail(Errc::kInvalid, "give an age like 30min or 2d, or UTC like 2026-01-31T12:00");
}

Result<std::string> parseName(const std::string& text) {
  if (!text.empty() && !text.contains('/') && text != "." && text != "..") return text;
  return fail(Errc::kInvalid, "give a name without a directory; move the file afterwards");
}

void addSettingCommands(CLI::App& group, const std::shared_ptr<Arguments>& a, int& exitCode) {
  auto add = [&](const char* name, const char* help,
                 std::function<Task<Result<void>>(Env&, UringReactor&)> body) {
    auto* command = group.add_subcommand(name, help);
    addTargetOptions(*command, a->target);
    command->callback([a, body, &exitCode] { exitCode = runInWorld(body, a->target.keyFile()); });
    return command;
  };
  auto* set = add("set", "Keep the files that are removed below a directory",
                  [a](Env& env, UringReactor&) { return changeSetting(env, *a, false); });
  addParsed(*set, "--keep", "TIME", a->keepSec, parseKeep,
            "How long they are kept: 7d; 'none' turns the trash off here")
      ->required();
  addParsed(*set, "--size", "SIZE", a->maxBytes, parseSize,
            "Above this total, the oldest are purged early (default: no limit)");
  auto* unset = add("unset", "Let a directory follow the setting of the one above it",
                    [a](Env& env, UringReactor&) { return changeSetting(env, *a, true); });
  for (auto* command : {set, unset})
    command->add_option("DIR", a->path, "Directory on a mount")->required();
  add("status", "List the trash settings, and how much each one keeps",
      [a](Env& env, UringReactor&) { return showStatus(env, *a); })
      ->add_flag("--json", a->selection.json, "Print JSON");
}

void addFileCommands(CLI::App& group, const std::shared_ptr<Arguments>& a, int& exitCode) {
  auto add = [&](const char* name, const char* help, decltype(&listFiles) action) {
    return group.add_subcommand(name, help)->callback([a, action, &exitCode] {
      if (a->paths.empty()) a->paths = {a->path};
      if (std::ranges::count(a->paths, "") != 0) throw CLI::ValidationError("PATH", "it is empty");
      for (const std::string& path : a->paths) {
        auto done = action(path, a->selection);
        if (done) continue;
        std::cout.flush();
        printError(Error(done.error().code, quotedName(path) + ": " + done.error().message));
        exitCode = 1;
      }
    });
  };
  Selection& s = a->selection;
  auto* list = add("ls", "List what was removed at or below a path", listFiles);
  list->add_option("PATH", a->path, "Path on a mount (default: the working directory)");
  list->add_flag("--all", s.all, "List the contents of removed directories too");
  list->add_flag("--json", s.json, "Print JSON");
  auto* restore = add("restore", "Bring back a file or tree, or undo a removal below a directory",
                      restoreFiles);
  addParsed(*restore, "--as", "NAME", s.newName, parseName, "Give it another name");
  auto* purge = add("purge", "Delete for good what was removed at or below a path", purgeFiles);
  addParsed(*purge, "--before", "TIME", s.beforeNs, parseTime,
            "Only what was removed before this age or time");
  for (auto* command : {list, restore})
    addParsed(*command, "--since", "TIME", s.sinceNs, parseTime,
              "All that was removed since this age or time, by any process");
  for (auto* command : {restore, purge}) {
    command->add_option("PATH", a->paths, "Path on a mount")->required();
    command
        ->add_option_function<uint64_t>(
            "--id", [&s](uint64_t id) { s.id = id; }, "The entry with this ID in cairn trash ls")
        ->type_name("ID");
  }
}

}  // namespace
}  // namespace trash

void addTrashCommand(CLI::App& app, int& exitCode) {
  auto* group = app.add_subcommand("trash", "Keep removed files for a while, and bring them back");
  group->require_subcommand(1);
  const auto arguments = std::make_shared<trash::Arguments>();
  trash::addFileCommands(*group, arguments, exitCode);
  trash::addSettingCommands(*group, arguments, exitCode);
}

}  // namespace cairn::tools
