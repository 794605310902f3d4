// `cairn mds dump`, `backup`, `restore` and `recover`: save the metadata, and bring it back.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <iostream>

#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/command.h"
#include "tools/cairn/embedded.h"
#include "tools/cairn/mds_backup.h"
#include "tools/cairn/mds_group.h"
#include "tools/cairn/output.h"
#include "tools/cairn/spawn.h"
#include "tools/cairn/stop_signals.h"
#include "tools/cairn/whole_file.h"

namespace cairn::tools {

namespace {

constexpr Duration kMakeTimeout = 6h;  // enough to dump a very large namespace
constexpr Duration kReadTimeout = 1min;

Task<Result<void>> fetchDump(MdsConnection& connection, const std::string& path) {
  WholeFile file(path);
  CO_TRY(file.open(WholeFile::IfExists::kReplace));  // fail early, before the MDS makes a dump
  auto made = co_await connection.ask([](auto b) { b.initDump(); }, kMakeTimeout);
  CO_TRY(made);
  const auto dump = made->body<schema::MdsReply>().getDump();
  const std::string name = dump.getName().cStr();
  const uint64_t bytes = dump.getBytes();
  for (uint64_t offset = 0; offset < bytes;) {
    auto part = co_await connection.ask(
        [&](auto b) {
          auto p = b.initDump();
          p.setName(name);
          p.setOffset(offset);
        },
        kReadTimeout);
    CO_TRY(part);
    const auto data = part->body<schema::MdsReply>().getDump().getData();
    if (data.size() == 0)
      co_return fail(Errc::kIo, "the dump ended after " + std::to_string(offset) + " of " +
                                    std::to_string(bytes) + " bytes; run this again");
    CO_TRY(file.append({data.asChars().begin(), data.size()}));
    offset += data.size();
  }
  CO_TRY(file.finish());
  std::cout << shownName(path) << ": " << formatBytes(bytes) << ", all metadata as it is now\n";
  co_return Result<void>{};
}

Task<Result<void>> dump(Env& env, std::vector<Endpoint> servers, std::string path) {
  MdsConnection connection(env, std::move(servers));
  auto done = co_await fetchDump(connection, path);
  co_await connection.close();
  co_return done;
}

struct RestoreOptions {
  std::string dump;  // empty: recover from `member`
  std::string data, config, until, member = "mds";
  bool loseData = false;
};

// The member `kept` may have been down while files were moved between pools. All journals are
// copies of the leader's, so the longest file of a day is the complete one.
Result<void> gatherJournals(const Embedded& e, const std::string& kept) try {
  namespace fs = std::filesystem;
  const fs::path into = e.dumpDirectory(kept);
  for (const std::string& name : e.mdsNames()) {
    if (name == kept || !fs::exists(e.dumpDirectory(name))) continue;
    for (const auto& file : fs::directory_iterator(e.dumpDirectory(name))) {
      const fs::path to = into / file.path().filename();
      if (to.extension() != ".moves" || (fs::exists(to) && fs::file_size(to) >= file.file_size()))
        continue;
      fs::create_directories(into);
      std::vector<char> bytes(file.file_size());
      if (!std::ifstream(file.path()).read(bytes.data(), std::ssize(bytes)))
        return fail(errnoError(errno, quotedName(file.path().string())));
      WholeFile copy(to);
      TRY(copy.open(WholeFile::IfExists::kReplace));
      TRY(copy.append({bytes.data(), bytes.size()}));
      TRY(copy.finish());
    }
  }
  return {};
} catch (const std::filesystem::filesystem_error& error) {
  return fail(Errc::kIo, std::string("the journal of moves: ") + error.what());
}

// The other members of an embedded group join again, with empty directories.
Result<void> setOthersAside(const Embedded& e, const std::string& kept) {
  for (const std::string& name : e.mdsNames()) {
    if (name == kept || !e.hasMetadata(name)) continue;
    std::string aside = e.path(name + ".replaced-XXXXXX");
    if (::mkdtemp(aside.data()) == nullptr || ::rename(e.path(name).c_str(), aside.c_str()) != 0)
      return fail(errnoError(errno, quotedName(e.path(name)) + " has to be moved away"));
    std::cout << "The data of " << name << " is now in " << shownName(aside)
              << ", with its audit trail and dumps.\n";
  }
  return {};
}

// cairn-mds finishes a restore after Ctrl-C, so this process must stay until then too.
int runToEnd(const std::vector<std::string>& command) {
  catchStopSignals();
  return runAndWait(command);
}

// Delegates to cairn-mds, which knows the layout of its files.
Result<int> restore(const RestoreOptions& o) {
  auto binary = siblingBinary("cairn-mds");
  TRY(binary);
  std::vector<std::string> command{*binary, o.dump.empty() ? "--recover" : "--restore"};
  if (!o.dump.empty()) command.push_back(std::filesystem::absolute(o.dump).string());
  if (!o.until.empty()) command.insert(command.end(), {"--until", o.until});
  if (o.loseData) command.emplace_back("--lose-data");
  if (!o.config.empty()) {
    command.insert(command.end(), {"--config", o.config});
    return runToEnd(command);
  }
  const std::string directory = o.data.empty() ? defaultDataDirectory() : o.data;
  auto lock = EmbeddedLock::take(directory);
  TRY(lock);
  auto embedded = Embedded::load(directory);
  TRY(embedded);
  if (embedded->anyMdsRuns())
    return fail(Errc::kBusy, quotedName(directory) +
                                 ": the cluster is running; stop it first: cairn down --data " +
                                 quotedName(directory));
  if (std::ranges::count(embedded->mdsNames(), o.member) == 0)
    return fail(Errc::kNotFound, "--member " + quotedName(o.member) +
                                     ": name the directory of a metadata server in " +
                                     quotedName(directory) + ", such as mds2");
  std::ranges::copy(embedded->mdsArguments(o.member), std::back_inserter(command));
  if (const std::string file = embedded->configFile(); !file.empty())
    command.insert(command.end(), {"--config", file});
  const int code = runToEnd(command);
  if (code != 0) return code;
  TRY(gatherJournals(*embedded, o.member));
  TRY(setOthersAside(*embedded, o.member));
  std::cout << "Start the cluster again: cairn up --data " << shownName(directory) << "\n";
  return code;
}

void addDump(CLI::App& mds, int& exitCode) {
  struct Options {
    Target target;
    std::string path;
  };
  auto o = std::make_shared<Options>();
  auto* c = mds.add_subcommand("dump", "Write all metadata to a file, and verify it while writing");
  c->add_option("FILE", o->path, "Output file; an existing regular file is replaced")->required();
  addTargetOptions(*c, o->target);
  c->callback([o, &exitCode] {
    auto servers = o->target.endpoints();
    if (!servers) {
      printError(servers.error());
      exitCode = 1;
      return;
    }
    exitCode = runInWorld([&](Env& env, UringReactor&) { return dump(env, *servers, o->path); },
                          o->target.keyFile());
  });
}

void addBackup(CLI::App& mds, int& exitCode) {
  auto o = std::make_shared<MdsBackupOptions>();
  auto* c =
      mds.add_subcommand("backup", "Copy the newest dump and all later changes to a directory");
  c->add_option("DIR", o->directory, "A new directory, or that of an earlier run")->required();
  c->add_flag("--follow", o->follow, "Keep running, and copy new changes each second");
  addTargetOptions(*c, o->target);
  c->callback([o, &exitCode] { exitCode = runMdsBackup(*o); });
}

// The options and the action that `restore` and `recover` share.
void addRestoring(CLI::App* c, std::shared_ptr<RestoreOptions> o, int& exitCode) {
  auto* data = c->add_option("--data", o->data,
                             "Embedded cluster on this machine (default: ~/.local/share/cairn)")
                   ->type_name("DIR");
  c->add_option("--config", o->config,
                "Settings of a metadata server that is a service of this machine")
      ->type_name("FILE")
      ->excludes(data);
  c->callback([o, &exitCode] {
    auto code = restore(*o);
    if (!code) printError(code.error());
    exitCode = code ? *code : 1;
    std::cout.flush();
    raiseStopSignal();
  });
}

void addRestore(CLI::App& mds, int& exitCode) {
  auto o = std::make_shared<RestoreOptions>();
  auto* c = mds.add_subcommand("restore",
                               "Replace the metadata of a stopped metadata server with a backup");
  c->add_option(
       "SOURCE", o->dump,
       "A directory of backups, for the latest state; or one dump, for the state of that dump")
      ->required()
      ->check([](const std::string& file) { return file.empty() ? "the name is empty" : ""; });
  c->add_option("--until", o->until,
                "Restore no changes after this time, such as 2026-01-31T23:59:59Z")
      ->type_name("TIME");
  c->add_flag("--lose-data", o->loseData, "Go on even if some changes are missing or damaged");
  addRestoring(c, o, exitCode);
}

void addRecover(CLI::App& mds, int& exitCode) {
  auto o = std::make_shared<RestoreOptions>();
  auto* c = mds.add_subcommand("recover",
                               "End a stopped group, and go on with the metadata of one member");
  addRestoring(c, o, exitCode);
  c->add_option("--member", o->member,
                "In an embedded cluster: the member's directory (default: mds)")
      ->type_name("NAME")
      ->excludes("--config");
  c->add_flag("--lose-data", o->loseData, "Go on even if the member may lack the latest changes");
}

}  // namespace

void addMdsCommand(CLI::App& app, int& exitCode) {
  auto* mds = app.add_subcommand(
      "mds", "List and remove metadata servers; back up and restore the metadata");
  mds->require_subcommand(1);
  addGroupCommands(*mds, exitCode);
  addDump(*mds, exitCode);
  addBackup(*mds, exitCode);
  addRestore(*mds, exitCode);
  addRecover(*mds, exitCode);
}

}  // namespace cairn::tools
