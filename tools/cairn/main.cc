// cairn: the command line of Cairn. Under other names it is the helper of mount(8) and umount(8).
#include <sys/utsname.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <cstring>
#include <set>
#include <string_view>

#include "common/base/text.h"
#include "common/daemon/daemon.h"
#include "tools/cairn/audit.h"
#include "tools/cairn/bulk.h"
#include "tools/cairn/command.h"
#include "tools/cairn/completion/answer.h"
#include "tools/cairn/find.h"
#include "tools/cairn/history.h"
#include "tools/cairn/limit.h"
#include "tools/cairn/mirror.h"
#include "tools/cairn/notify.h"
#include "tools/cairn/plan.h"
#include "tools/cairn/proof.h"
#include "tools/cairn/report.h"
#include "tools/cairn/speed.h"
#include "tools/cairn/tier.h"
#include "tools/cairn/watch.h"
#include "tools/cairn/watchdog.h"

namespace {

// Adding all commands takes a third of a short command's time. So if `wanted` names a command, this
// adds only that one.
void addCommands(CLI::App& app, std::string_view wanted, int& exitCode) {
  using namespace cairn::tools;
  static constexpr std::pair<std::string_view, void (*)(CLI::App&, int&)> kCommands[] = {
      {"up", addUpCommand},
      {"down", addDownCommand},
      {"mount", addMountCommand},
      {"sync", addSyncCommand},
      {"reload", addReloadCommand},
      {"cache", addCacheCommand},
      {"cp", bulk::addCpCommand},
      {"du", bulk::addDuCommand},
      {"rm", bulk::addRmCommand},
      {"trace", speed::addTraceCommand},
      {"bench", speed::addBenchCommand},
      {"limit", addLimitCommand},
      {"status", addStatusCommand},
      {"history", addHistoryCommand},
      {"notify", notify::addCommand},
      {"top", addTopCommand},
      {"web", addWebCommand},
      {"df", addDfCommand},
      {"plan", addPlanCommand},
      {"osd", addOsdCommand},
      {"client", addClientCommand},
      {"config", addConfigCommand},
      {"pool", addPoolCommand},
      {"layout", addLayoutCommand},
      {"stat", addStatCommand},
      {"why", addWhyCommand},
      {"find", finder::addCommand},
      {"report", bugreport::addCommand},
      {"scrub", addScrubCommand},
      {"volume", addVolumeCommand},
      {"fsck", addFsckCommand},
      {"mds", addMdsCommand},
      {"snapshot", addSnapshotCommand},
      {"mirror", mirror::addCommand},
      {"quota", addQuotaCommand},
      {"readonly", addReadOnlyCommand},
      {"worm", addWormCommand},
      {"trash", addTrashCommand},
      {"expire", addExpireCommand},
      {"tier", tier::addCommand},
      {"dedupe", addDedupeCommand},
      {"audit", addAuditCommand},
      {"watch", watch::addCommand},
      {"proof", proof::addProofCommand},
      {"verify", proof::addVerifyCommand},
      {"key", addKeyCommand},
      {"view", addViewCommand},
  };
  for (const auto& [name, add] : kCommands)
    if (name == wanted) return add(app, exitCode);
  for (const auto& [name, add] : kCommands) add(app, exitCode);
}

void removeEndMarks(CLI::App& command) {
  for (CLI::Option* option : command.get_options())
    option->transform([](std::string value) {
      if (value.ends_with('\0')) value.pop_back();
      return value;
    });
  for (CLI::App* sub : command.get_subcommands({})) removeEndMarks(*sub);
}

// Where a command takes several names, CLI11 reads "[a,b]" as the two names a and b. A NUL after
// the bracket prevents that, and cannot occur in a real argument.
void parseArguments(CLI::App& app, int argc, char** argv) {
  std::vector<std::string> words(argv + std::min(argc, 1), argv + argc);
  const std::set<std::string> takeNames = {"cache",    "du",   "find", "rm",
                                           "snapshot", "sync", "trash"};
  if (!words.empty() && takeNames.contains(words[0])) {
    for (std::string& word : words)
      if (word.starts_with('[') && word.ends_with(']')) word.push_back('\0');
    removeEndMarks(*app.get_subcommand(words[0]));
  }
  std::ranges::reverse(words);  // as CLI11 expects them
  app.parse(std::move(words));
}

// Vendors add system calls to old kernels, so the version alone does not decide.
cairn::Result<void> checkKernel() {
  utsname system{};
  if (::uname(&system) != 0 || ::strverscmp(system.release, "5.10") >= 0 ||
      ::close_range(~0U, ~0U, 0) == 0)
    return {};
  return cairn::fail(cairn::Errc::kNotSupported, std::string("Linux ") + system.release +
                                                     " is too old; Cairn needs 5.10 or later");
}

}  // namespace

int main(int argc, char** argv) {
  using namespace cairn::tools;
  if (const auto usable = checkKernel(); !usable) return exitCodeOf(usable);
  std::string_view name = argv[0];
  name = name.substr(name.rfind('/') + 1);
  if (name == Watchdog::kName) return watchdogMain();
  if (const auto code = successorMain(argc, argv, name.data())) return *code;
  // mount(8) derives the second name from the type of an existing mount.
  if (name == "mount.cairn" || name == "mount.fuse.cairn") return mountHelperMain(argc, argv);
  if (name == "umount.fuse.cairn") return unmountHelperMain(argc, argv);

  CLI::App app("Cairn: a distributed filesystem that people mount and trust with their data",
               "cairn");
  app.set_version_flag("--version", std::string("cairn ") + std::string(cairn::versionText()));
  app.require_subcommand(1);
  int exitCode = 0;
  if (argc == 3 && std::string_view(argv[1]) == "__complete") {
    const auto line = completion::lineOf(argv[2]);
    addCommands(app, line.words.size() > 2 ? line.words[1] : "", exitCode);
    std::fputs(completion::answer(app, line).c_str(), stdout);
    return 0;
  }
  addCommands(app, argc > 1 ? argv[1] : "", exitCode);
  // A closed pipe or terminal is no failure: its reader wants no more output.
  const bool printsToFile = ::lseek(STDOUT_FILENO, 0, SEEK_CUR) >= 0;
  try {
    parseArguments(app, argc, argv);
  } catch (const CLI::ParseError& e) {
    if (e.get_exit_code() == 0) return app.exit(e);
    app.exit(CLI::ParseError(cairn::printable(e.what()), e.get_exit_code()));
    return 2;
  }
  if (exitCode == 0 && printsToFile && (std::fflush(stdout) != 0 || std::ferror(stdout) != 0)) {
    printError(cairn::Error(cairn::Errc::kIo,
                            "the command ran, but its output could not be written; check the free "
                            "space of the output file's disk"));
    return 1;
  }
  return exitCode;
}
