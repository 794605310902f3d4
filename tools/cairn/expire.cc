// `cairn expire`: rules that remove unused files. See cairn-expiry(7).
#include <filesystem>
#include <iomanip>
#include <iostream>

#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/command.h"
#include "tools/cairn/output.h"
#include "tools/cairn/parsed_option.h"

namespace cairn::tools {
namespace expire {
namespace {

struct Arguments {
  Target target;
  std::string path;
  uint32_t afterSec = 0, withinSec = 0;
  uint16_t dirsFrom = 0;
  bool ignoreReads = false, now = false, dryRun = false, json = false;
};

// `dir` is the inode of Arguments::path.
using Action = Task<Result<void>> (*)(MdsConnection&, const Arguments&, InodeId dir);

void writeRule(const Arguments& a, InodeId dir, schema::ExpirySet::Builder rule) {
  rule.setDir(dir.value);
  rule.setAfterSec(a.afterSec);
  rule.setIgnoreReads(a.ignoreReads);
  rule.setDirsFrom(a.dirsFrom);
  rule.setNow(a.now);
}

void printDue(const std::string& path, schema::ExpiryPage::Due::Reader due, bool json) {
  if (!json) {
    std::cout << timeText(due.getDueNs()) << std::setw(12) << formatBytes(due.getSize()) << "  "
              << shownName(path + (due.getIsDirectory() ? "/" : "")) << "\n";
    return;
  }
  nlohmann::json line{{"due", timeText(due.getDueNs())},
                      {"bytes", due.getSize()},
                      {"uid", due.getUid()},
                      {"is_dir", due.getIsDirectory()}};
  setName(line, "path", path);
  std::cout << line.dump() << "\n";
}

// Prints each name as it is found, because a tree can have millions.
Task<Result<void>> listFiles(MdsConnection& mds, const Arguments& a, InodeId top) {
  struct Place {
    std::filesystem::path path;
    InodeId dir;
    uint64_t cookie = 0;
  };
  uint64_t count = 0, bytes = 0;
  for (std::vector<Place> ahead{{a.path, top}}; !ahead.empty() && std::cout;) {
    const Place at = std::move(ahead.back());
    ahead.pop_back();
    auto reply = co_await mds.ask([&](schema::MdsRequest::Builder b) {
      auto list = b.initExpiryList();
      list.setDir(at.dir.value);
      list.setCookie(at.cookie);
      list.setWithinSec(a.withinSec);
      if (a.dryRun) writeRule(a, top, list.initTrial());
    });
    CO_TRY(reply);
    const auto page = reply->body<schema::MdsReply>().getExpiryPage();
    if (at.dir == top && !page.getRuled() && !a.dryRun)
      co_return fail(Errc::kNotFound,
                     "no rule removes files in this directory; see: cairn expire status");
    for (auto due : page.getDue()) {
      printDue(at.path / nameText(due.getName()), due, a.json);
      ++count;
      bytes += due.getSize();
    }
    if (page.getNext() != 0) ahead.push_back({at.path, at.dir, page.getNext()});
    for (auto below : page.getSubdirectories())
      ahead.push_back({at.path / nameText(below.getName()), InodeId(below.getIno())});
  }
  if (!a.json)
    std::cout << count << (count == 1 ? " entry, " : " entries, ") << formatBytes(bytes) << "\n";
  co_return {};
}

Task<Result<void>> setRule(MdsConnection& mds, const Arguments& a, InodeId dir) {
  if (a.dryRun) co_return co_await listFiles(mds, a, dir);
  CO_TRY(co_await mds.ask([&](auto b) { writeRule(a, dir, b.initMutate().initExpirySet()); }));
  if (a.afterSec == 0) co_return {};
  auto stored = co_await mds.ask([=](auto b) { b.setExpiryRules(dir.value - 1); });
  CO_TRY(stored);
  for (auto row : stored->body<schema::MdsReply>().getExpiryRules()) {
    if (row.getRule().getDir() != dir.value) continue;
    std::cout << "From " << (row.getFirstDueNs() != 0 ? timeText(row.getFirstDueNs()) : "now")
              << " on, files below " << shownName(a.path) << " are removed after "
              << tiering::ageText(a.afterSec * 1s) << " without "
              << (a.ignoreReads ? "a change" : "use") << ".\n";
  }
  co_return {};
}

Task<Result<void>> unsetRule(MdsConnection& mds, const Arguments&, InodeId dir) {
  CO_TRY(co_await mds.ask([=](auto b) { b.initMutate().initExpiryUnset().setDir(dir.value); }));
  co_return {};
}

nlohmann::json ruleJson(schema::ExpiryRule::Reader row) {
  const auto number = [](uint32_t n) { return n != 0 ? nlohmann::json(n) : nullptr; };
  const auto time = [](int64_t ns) { return ns != 0 ? nlohmann::json(timeText(ns)) : nullptr; };
  nlohmann::json j{{"after_seconds", number(row.getRule().getAfterSec())},
                   {"ignore_reads", row.getRule().getIgnoreReads()},
                   {"dirs_from", number(row.getRule().getDirsFrom())},
                   {"starts", time(row.getFirstDueNs())},
                   {"last_pass", time(row.getPassedNs())},
                   {"in_use", row.getInUse()},
                   {"removed", row.getRemoved()},
                   {"removed_bytes", row.getRemovedBytes()}};
  setName(j, "dir", nameText(row.getPath()));
  return j;
}

std::vector<std::string> ruleCells(schema::ExpiryRule::Reader row) {
  const auto rule = row.getRule();
  const std::string path = shownName(nameText(row.getPath()));
  if (rule.getAfterSec() == 0) return {"never", "-", "-", "-", "-", "-", path};
  return {tiering::ageText(rule.getAfterSec() * 1s) +
              (rule.getIgnoreReads() ? " unchanged" : " unused"),
          rule.getDirsFrom() != 0 ? std::to_string(rule.getDirsFrom()) : "-",
          row.getFirstDueNs() != 0 ? "starts " + timeText(row.getFirstDueNs())
          : row.getPassedNs() != 0 ? timeText(row.getPassedNs())
                                   : "-",
          std::to_string(row.getInUse()),
          std::to_string(row.getRemoved()),
          formatBytes(row.getRemovedBytes()),
          path};
}

Task<Result<void>> showRules(MdsConnection& mds, const Arguments& a, InodeId) {
  nlohmann::json all = nlohmann::json::array();
  std::vector<std::vector<std::string>> rows{
      {"AFTER", "DIRS FROM", "LAST PASS", "IN USE", "REMOVED", "SIZE", "DIRECTORY"}};
  for (uint64_t after = 0;;) {
    auto page = co_await mds.ask([=](auto b) { b.setExpiryRules(after); });
    CO_TRY(page);
    const auto rules = page->body<schema::MdsReply>().getExpiryRules();
    if (rules.size() == 0) break;
    for (auto row : rules) {
      after = row.getRule().getDir();
      if (row.getPath().size() == 0) continue;  // the directory is removed
      all.push_back(ruleJson(row));
      rows.push_back(ruleCells(row));
    }
  }
  std::ranges::sort(rows.begin() + 1, rows.end(), {}, [](const auto& row) { return row.back(); });
  if (a.json)
    printJson(all);
  else if (all.empty())
    std::cout << "No files expire; make a rule with: cairn expire set DIR --after 30d\n";
  else
    printTable(rows);
  co_return {};
}

Task<Result<void>> run(Env& env, const Arguments& a, Action action) {
  InodeId dir;
  Result<std::vector<Endpoint>> servers;
  if (action == showRules) {
    servers = a.target.endpoints();
  } else {
    auto at = mountedPath(a.path);
    CO_TRY(at);
    if (!at->isDirectory || viewOf(at->ino) != 0)
      co_return fail(Errc::kInvalid,
                     quotedName(a.path) + ": name a directory outside of snapshots and views");
    dir = at->ino;
    servers = at->servers;
  }
  CO_TRY(servers);
  MdsConnection mds(env, std::move(*servers));
  auto done = co_await action(mds, a, dir);
  co_await mds.close();
  if (!done && done.error().code == Errc::kNotSupported)
    done.error().message = "the metadata server has no expiry rules: update cairn-mds";
  if (!done && dir) done.error().message.insert(0, quotedName(a.path) + ": ");
  co_return done;
}

Result<uint32_t> parseAfter(const std::string& text) {
  return text == "never" ? 0 : parseSeconds(text);
}

}  // namespace
}  // namespace expire

void addExpireCommand(CLI::App& app, int& exitCode) {
  auto* group = app.add_subcommand("expire", "Let the cluster remove files that are not used");
  group->require_subcommand(1);
  const auto a = std::make_shared<expire::Arguments>();
  const auto add = [&](const char* name, const char* help, expire::Action action) {
    auto* command = group->add_subcommand(name, help);
    addTargetOptions(*command, a->target);
    return command->callback([a, action, &exitCode] {
      exitCode = runInWorld([&](Env& env, UringReactor&) { return expire::run(env, *a, action); },
                            a->target.keyFile());
    });
  };
  auto* set = add("set", "Remove the files below a directory when they have aged", expire::setRule);
  addParsed(*set, "--after", "TIME", a->afterSec, expire::parseAfter,
            "Time without use: 30d; 'never' exempts the directory")
      ->required();
  set->add_flag("--ignore-reads", a->ignoreReads, "Only changes keep a file");
  set->add_option("--dirs-from", a->dirsFrom, "Also remove empty directories from this depth on")
      ->type_name("DEPTH")
      ->check(CLI::Range(1, 4096));
  auto* now = set->add_flag("--now", a->now, "Remove old files at once, not after a first period");
  set->add_flag("-n,--dry-run", a->dryRun, "Only list the files that --now would remove")
      ->needs(now);
  auto* unset = add("unset", "Let a directory follow the rule above it", expire::unsetRule);
  auto* ls = add("ls", "List the files that are due, or soon will be", expire::listFiles);
  addParsed(*ls, "--within", "TIME", a->withinSec, parseSeconds, "Look this far ahead: 7d");
  ls->add_flag("--json", a->json, "Print one JSON object a line");
  for (auto* command : {set, unset, ls})
    command->add_option("DIR", a->path, "Directory on a mount")->required();
  add("status", "List the rules, and how much each has removed", expire::showRules)
      ->add_flag("--json", a->json, "Print JSON");
}

}  // namespace cairn::tools
