// `cairn bench DIR`: the command line. The work is done in speed/bench_run.cc.
#include <CLI/CLI.hpp>

#include "common/config/config.h"
#include "tools/cairn/command.h"
#include "tools/cairn/speed.h"
#include "tools/cairn/speed/bench_run.h"
#include "tools/cairn/stop_signals.h"

namespace cairn::tools::speed {

void addBenchCommand(CLI::App& app, int& exitCode) {
  auto o = std::make_shared<BenchOptions>();
  auto* c = app.add_subcommand("bench", "Measure the speed of a directory on any filesystem");
  c->add_option("DIR", o->directory, "A directory in which you may write")->required();
  auto parseSize = [o](const std::string& text) {
    const auto bytes = parseBytes(text);
    if (!bytes || *bytes < kMiB || *bytes > kMaxFileSize)
      throw CLI::ValidationError("--size", "give a size from 1MiB to 1PiB, such as 4GiB");
    o->sizeBytes = *bytes;
  };
  c->add_option_function<std::string>("--size", parseSize,
                                      "Size of the large files together (default: up to 1GiB)")
      ->type_name("SIZE");
  c->add_option("--files", o->files, "Number of small files (default: up to 2000)")
      ->check(CLI::Range(1, 100'000'000));
  c->add_option("--threads", o->threads, "Number of threads (default: 4)")
      ->check(CLI::Range(1, 256));
  addDurationOption(*c, "--time", o->randomTime, "Length of each random test (default: 3s)");
  c->add_flag("--json", o->json, "Print JSON");
  c->callback([o, &exitCode] {
    o->onCairn = mountedPath(o->directory).has_value();
    exitCode = exitCodeOf(runBench(*o));
    raiseStopSignal();
  });
}

}  // namespace cairn::tools::speed
