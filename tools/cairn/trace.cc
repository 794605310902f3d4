// `cairn trace MOUNT`: the command line. The work is done in speed/trace_run.cc.
#include <CLI/CLI.hpp>

#include "common/config/config.h"
#include "tools/cairn/command.h"
#include "tools/cairn/speed.h"
#include "tools/cairn/speed/trace_run.h"

namespace cairn::tools::speed {

void addDurationOption(CLI::App& command, const char* flag, std::optional<Duration>& value,
                       const char* help) {
  auto parse = [flag, &value](const std::string& text) {
    const auto duration = parseDuration(text);
    if (!duration || *duration > 365 * 24h)
      throw CLI::ValidationError(flag, "give a time of up to 365d, such as 500us, 10ms or 30s");
    value = *duration;
  };
  command.add_option_function<std::string>(flag, parse, help)->type_name("DURATION");
}

void addTraceCommand(CLI::App& app, int& exitCode) {
  auto path = std::make_shared<std::string>();
  auto o = std::make_shared<TraceOptions>();
  auto* c = app.add_subcommand("trace", "Show each request to a mount, with process and latency");
  c->add_option("MOUNT", *path, "A mount, or any file on it")->required();
  addDurationOption(*c, "--slower", o->slower, "Only requests that take this long or longer");
  c->add_option("--pid", o->pid, "Only requests of this process or thread")
      ->check(CLI::Range(1, INT32_MAX));
  c->add_option("--op", o->ops, "Only these operations")
      ->delimiter(',')
      ->check(CLI::IsMember(traceOpNames()).description(""))
      ->type_name("NAME");
  c->add_flag("--summary", o->summary, "Print totals at the end instead of each request");
  addDurationOption(*c, "--for", o->length, "End after this time, and not only at Ctrl-C");
  c->add_flag("--json", o->json, "Print JSON: a line for each request, or one summary");
  c->callback([path, o, &exitCode] {
    const auto found = locatePath(*path);
    exitCode = exitCodeOf(found ? runTrace(found->mount, *o) : fail(found.error()));
  });
}

}  // namespace cairn::tools::speed
