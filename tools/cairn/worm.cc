// `cairn worm`: write-once directories. See cairn-worm(7).
#include <iomanip>
#include <iostream>

#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/find/search.h"
#include "tools/cairn/output.h"
#include "tools/cairn/parsed_option.h"

namespace cairn::tools {
namespace worm {
namespace {

constexpr uint32_t kForever = UINT32_MAX;

struct Arguments {
  Target target;
  std::string dir;
  finder::FindOptions files;
  uint32_t keepSec = 0, afterSec = 0, forSec = 0;
  bool json = false;
};

Result<uint32_t> parseRetention(const std::string& text) {
  constexpr uint32_t kDaySec = 86400;
  if (text == "forever") return kForever;
  auto seconds = parseSeconds(text);
  // Laws count calendar years, so add as many leap days as these years can have.
  if (seconds && text.ends_with('y')) *seconds += (*seconds / (365 * kDaySec) + 3) / 4 * kDaySec;
  return seconds;
}

std::string spanText(uint32_t seconds) {
  return seconds == kForever ? "forever" : tiering::ageText(seconds * 1s);
}

// ---- rules ----

Task<Result<void>> setRule(MdsConnection& mds, const Arguments& a, InodeId dir) {
  const auto fill = [&](schema::MdsRequest::Builder b) {
    auto rule = b.initMutate().initWormSet();
    rule.setDir(dir.value);
    rule.setKeepSec(a.keepSec);
    rule.setAfterSec(a.afterSec);
  };
  CO_TRY(co_await mds.ask(fill, kRecallPatience));
  auto stored = co_await mds.ask([=](auto b) { b.setWormDirs(dir.value - 1); });
  CO_TRY(stored);
  for (auto row : stored->body<schema::MdsReply>().getWormDirs())
    if (const auto rule = row.getRule(); rule.getDir() == dir.value)
      std::cout << "Files below " << shownName(a.dir) << " are sealed after "
                << spanText(rule.getAfterSec()) << " without a change, and then stay "
                << (rule.getKeepSec() == kForever ? "" : "for ") << spanText(rule.getKeepSec())
                << ".\n";
  co_return {};
}

Task<Result<void>> printRules(MdsConnection& mds, bool json) {
  std::multimap<std::string, std::pair<uint32_t, uint32_t>> rules;  // by path
  for (uint64_t after = 0;;) {
    auto page = co_await mds.ask([=](auto b) { b.setWormDirs(after); });
    CO_TRY(page);
    const auto dirs = page->body<schema::MdsReply>().getWormDirs();
    if (dirs.size() == 0) break;
    for (auto row : dirs) {
      const auto rule = row.getRule();
      rules.emplace(nameText(row.getPath()), std::pair(rule.getKeepSec(), rule.getAfterSec()));
      after = rule.getDir();
    }
  }
  rules.erase("");  // removed directories
  nlohmann::json all = nlohmann::json::array();
  std::vector<std::vector<std::string>> rows{{"KEEP", "AFTER", "DIRECTORY"}};
  for (const auto& [path, times] : rules) {
    const auto [keepSec, afterSec] = times;
    all.push_back({{"keep_seconds", keepSec != kForever ? nlohmann::json(keepSec) : nullptr},
                   {"after_seconds", afterSec}});
    setName(all.back(), "dir", path);
    rows.push_back({spanText(keepSec), spanText(afterSec), shownName(path)});
  }
  if (json)
    printJson(all);
  else if (all.empty())
    std::cout << "No directory is write-once; make one with: cairn worm set DIR --keep 30d\n";
  else
    printTable(rows);
  co_return {};
}

Task<Result<void>> set(Env& env, const Arguments& a) {
  auto at = mountedPath(a.dir);
  CO_TRY(at);
  Result<void> done = fail(Errc::kInvalid, "name an empty directory outside of snapshots");
  MdsConnection mds(env, at->servers);
  if (at->isDirectory && viewOf(at->ino) == 0) done = co_await setRule(mds, a, at->ino);
  co_await mds.close();
  if (!done) done.error().message.insert(0, quotedName(a.dir) + ": ");
  co_return done;
}

Task<Result<void>> status(Env& env, const Arguments& a) {
  auto servers = a.target.endpoints();
  CO_TRY(servers);
  MdsConnection mds(env, std::move(*servers));
  auto done = co_await printRules(mds, a.json);
  co_await mds.close();
  co_return done;
}

// ---- files ----

enum class Verb { kList, kSeal, kRelease };

class Files final : public finder::MatchHandler {
 public:
  Files(const Arguments& a, Verb verb, WallNs now) : a_(a), verb_(verb), now_(now) {}

  Task<Result<bool>> act(tiering::Link& link, const finder::Entry& e) override {
    if (!e.writeOnce)
      co_return fail(Errc::kInvalid, "it is not in a write-once directory; see: cairn worm status");
    if (e.type() != 'f') co_return false;
    if (verb_ == Verb::kList) co_return true;
    const bool sealed = e.sealedUntilNs != 0;
    if (verb_ == Verb::kRelease ? !sealed : sealed && a_.forSec == 0) co_return false;
    const auto fill = [&](schema::MdsRequest::Builder b) {
      if (verb_ == Verb::kRelease) return b.initMutate().initWormRelease().setIno(e.ino.value);
      auto seal = b.initMutate().initWormSeal();
      seal.setIno(e.ino.value);
      seal.setForSec(a_.forSec);
    };
    const auto done = co_await link.askMds(fill);
    if (!done && done.error().code == Errc::kInvalid) co_return false;  // a working file of Cairn
    CO_TRY(done);
    co_return true;
  }

  void report(const finder::Entry& e) override {
    ++count;
    if (verb_ != Verb::kList) return;
    const bool ends = e.sealedUntilNs != 0 && e.sealedUntilNs != INT64_MAX;
    const char* state = e.sealedUntilNs == 0     ? "unsealed"
                        : e.sealedUntilNs > now_ ? "sealed"
                                                 : "removable";
    if (a_.json) {
      nlohmann::json line{{"state", state},
                          {"until", ends ? nlohmann::json(timeText(e.sealedUntilNs)) : nullptr},
                          {"bytes", e.sizeBytes}};
      setName(line, "path", e.path);
      std::cout << line.dump(-1, ' ', true) << '\n';
      return;
    }
    const std::string until = ends                   ? timeText(e.sealedUntilNs)
                              : e.sealedUntilNs == 0 ? "-"
                                                     : "forever";
    std::cout << std::left << std::setw(11) << state << std::setw(20) << until << std::right
              << std::setw(12) << formatBytes(e.sizeBytes) << "  " << shownName(e.path) << '\n';
  }

  uint64_t count = 0;

 private:
  const Arguments& a_;
  const Verb verb_;
  const WallNs now_;
};

template <Verb verb>
Task<Result<void>> visitFiles(Env& env, const Arguments& a) {
  Files files(a, verb, env.reactor.wallNow());
  auto done = co_await findFiles(env, a.files, &files);
  if (verb != Verb::kList && (done || files.count != 0))
    std::cout << (verb == Verb::kSeal ? "Sealed " : "Released ") << files.count
              << (files.count == 1 ? " file.\n" : " files.\n");
  co_return done;
}

Task<Result<void>> run(Env& env, const Arguments& a, decltype(&set) action) {
  auto done = co_await action(env, a);
  if (!done && done.error().code == Errc::kNotSupported)
    done.error().message = "the metadata server has no write-once directories: update cairn-mds";
  co_return done;
}

}  // namespace
}  // namespace worm

void addWormCommand(CLI::App& app, int& exitCode) {
  using worm::Verb;
  auto* group =
      app.add_subcommand("worm", "Write-once directories, whose files even root cannot change");
  group->require_subcommand(1);
  const auto a = std::make_shared<worm::Arguments>();
  const auto add = [&](const char* name, const char* help, decltype(&worm::set) action) {
    auto* command = group->add_subcommand(name, help);
    addTargetOptions(*command, a->target);
    return command->callback([a, action, &exitCode] {
      exitCode = runInWorld([&](Env& env, UringReactor&) { return worm::run(env, *a, action); },
                            a->target.keyFile());
    });
  };
  auto* set = add("set", "Make an empty directory write-once, or change its times", worm::set);
  set->add_option("DIR", a->dir, "Directory on a mount")->required();
  addParsed(*set, "--keep", "TIME", a->keepSec, worm::parseRetention,
            "How long a sealed file must stay: 30d, 10y or forever");
  addParsed(*set, "--after", "TIME", a->afterSec, parseSeconds,
            "Seal a file after this time without a change (default: 1h)");
  add("status", "List the write-once directories", worm::status)
      ->add_flag("--json", a->json, "Print JSON");
  auto* ls = add("ls", "List files, and until when they must stay", worm::visitFiles<Verb::kList>);
  ls->add_flag("--json", a->json, "Print one JSON object a line");
  auto* seal =
      add("seal", "Seal files at once, or keep them longer", worm::visitFiles<Verb::kSeal>);
  addParsed(*seal, "--for", "TIME", a->forSec, worm::parseRetention,
            "Keep them at least this long from now on: 10y or forever");
  auto* release = add("release", "Allow the removal of sealed files; needs the cluster's key",
                      worm::visitFiles<Verb::kRelease>);
  for (auto* command : {ls, seal, release})
    command->add_option("PATH", a->files.paths, "Files or directories on a mount")->required();
}

}  // namespace cairn::tools
