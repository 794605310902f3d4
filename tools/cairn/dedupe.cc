// The command line of `cairn dedupe`.
#include <CLI/CLI.hpp>

#include "common/config/config.h"
#include "tools/cairn/dedupe_run.h"
#include "tools/cairn/parsed_option.h"

namespace cairn::tools {

void addDedupeCommand(CLI::App& app, int& exitCode) {
  auto* c = app.add_subcommand("dedupe", "Store equal data only once, while the files are in use");
  auto o = std::make_shared<DedupeOptions>();
  c->add_option("PATH", o->paths, "Files or directories on a mount")->required();
  c->add_flag("--dry-run", o->dryRun, "Only show the duplicates, and the space that they take");
  addParsed(*c, "--min-size", "SIZE", o->minBytes, parseBytes,
            "Leave out smaller files (default: 16KiB)");
  addParsed(*c, "--min-age", "TIME", o->minAgeSec, parseSeconds,
            "Leave out files that were modified within this time");
  c->add_option("--share", o->sharePercent,
                "While clients are active, work for this share of the time (default: 10)")
      ->check(CLI::Range(1, 100))
      ->type_name("PERCENT");
  c->add_flag("--summary", o->summary, "Print only the totals and the files that were skipped");
  c->add_flag("--json", o->json, "Print JSON");
  c->add_option("--key", o->target.key, "An admin key, or the cluster's key")->type_name("FILE");
  c->callback([o, &exitCode] {
    exitCode =
        runInWorld([&](Env& env, UringReactor&) { return dedupe(env, *o); }, o->target.keyFile());
  });
}

}  // namespace cairn::tools
