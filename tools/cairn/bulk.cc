#include "tools/cairn/bulk.h"

#include <CLI/CLI.hpp>
#include <climits>

#include "tools/cairn/bulk/commands.h"

namespace cairn::tools::bulk {

void addCpCommand(CLI::App& app, int& exitCode) {
  auto o = std::make_shared<CopyOptions>();
  auto* c =
      app.add_subcommand("cp", "Copy a tree into, out of or within Cairn, many files at once");
  c->add_option("SOURCE", o->source, "A directory or a file, on any filesystem")->required();
  c->add_option("TARGET", o->target, "The path of the copy itself, whether it exists or not")
      ->required();
  c->add_option("--exclude", o->excluded, "Leave out the entries that match; may be repeated")
      ->type_name("PATTERN")
      ->allow_extra_args(false);
  c->add_flag("--delete", o->deletes, "First remove the entries of TARGET that SOURCE lacks");
  auto most = std::make_shared<size_t>();
  auto* limit =
      c->add_option("--max-delete", *most, "Change nothing if more entries would be removed")
          ->check(CLI::Range(0, INT_MAX))
          ->needs("--delete");
  c->add_flag("-n,--dry-run", o->dryRun, "List the changes, and make none");
  c->add_flag("--verify", o->verify, "Compare the contents of all files, new and unchanged");
  c->add_flag("--json", o->json, "Print JSON");
  c->callback([o, most, limit, &exitCode] {
    if (*limit) o->maxDelete = *most;
    exitCode = copyTree(*o);
  });
}

void addDuCommand(CLI::App& app, int& exitCode) {
  auto o = std::make_shared<UsageOptions>();
  auto* c = app.add_subcommand("du", "Show the size of trees and their largest subdirectories");
  c->add_option("PATH", o->paths, "Files or directories on a mount")->required();
  c->add_option("--depth", o->depth, "Levels of subdirectories to show (default 1)")
      ->check(CLI::Range(0, 100));
  c->add_option("--top", o->top, "Subdirectories, owners or types to show (default 10; 0: all)")
      ->check(CLI::Range(0, 1'000'000'000));
  c->add_flag("--fast", o->fast, "Ask the metadata server, which remembers earlier counts");
  static const std::map<std::string, UsageBy> kinds = {
      {"user", UsageBy::kUser},     {"group", UsageBy::kGroup}, {"age", UsageBy::kAge},
      {"access", UsageBy::kAccess}, {"size", UsageBy::kSize},   {"type", UsageBy::kType}};
  auto by = std::make_shared<std::string>();
  c->add_option("--by", *by, "Sum the files by this property, and not by directory")
      ->check(CLI::IsMember(kinds))
      ->excludes("--depth", "--fast");
  c->add_flag("--json", o->json, "Print JSON");
  c->callback([o, by, &exitCode] {
    exitCode = by->empty() ? showUsage(*o) : showBreakdown(*o, kinds.at(*by));
  });
}

void addRmCommand(CLI::App& app, int& exitCode) {
  auto o = std::make_shared<RemovalOptions>();
  auto* c = app.add_subcommand("rm", "Remove trees, in many directories at once");
  c->add_option("PATH", o->paths, "Files or directories on a mount")->required();
  c->add_flag("-r,--recursive", o->recursive, "Remove directories and everything in them");
  c->add_flag("-f,--force", o->force, "Ignore a missing PATH, and remove write-protected files");
  c->callback([o, &exitCode] { exitCode = removeTrees(*o); });
}

}  // namespace cairn::tools::bulk
