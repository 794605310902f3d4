#include "tools/cairn/report.h"

#include <CLI/CLI.hpp>

#include "tools/cairn/report/archive.h"

namespace cairn::tools::bugreport {

void addCommand(CLI::App& app, int& exitCode) {
  auto o = std::make_shared<Options>();
  auto* c = app.add_subcommand("report", "Collect state and logs, without keys, for a bug report");
  addTargetOptions(*c, o->target);
  c->add_option("FILE", o->file, "The new archive (default: cairn-report-TIME.tar.gz)");
  c->add_option("--timeout", o->timeoutSec, "Give up on a part after this time (default: 8)")
      ->type_name("SECONDS")
      ->check(CLI::Range(1, 3600));
  c->callback([o, &exitCode] { exitCode = exitCodeOf(writeArchive(*o)); });
}

}  // namespace cairn::tools::bugreport
