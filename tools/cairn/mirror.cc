#include "tools/cairn/mirror.h"

#include <CLI/CLI.hpp>
#include <csignal>
#include <filesystem>

#include "common/base/text.h"
#include "common/config/config.h"
#include "common/mirror/records.h"
#include "tools/cairn/mirror/commands.h"
#include "tools/cairn/parsed_option.h"
#include "tools/cairn/transfer/stream_io.h"

namespace cairn::tools::mirror {

namespace {

// A colon before the first slash ends the name of a host.
void parseTarget(Arguments& args, const std::string& text) {
  const size_t colon = text.rfind(':', text.find('/'));
  if (colon != text.npos) {
    args.host = text.substr(0, colon);
    args.path = text.substr(colon + 1);
  } else {
    std::error_code ignored;  // the path is then empty
    args.path = std::filesystem::absolute(text, ignored);
  }
  while (args.path.ends_with('/')) args.path.pop_back();
  if (colon == 0 || !cairn::mirror::isValidTarget(args.host, args.path))
    throw CLI::ValidationError(
        "TARGET",
        quotedName(text) + " is not valid; write DIR, or HOST:/DIR with an absolute path");
}

void addDuration(CLI::App& c, const char* flag, std::optional<Duration>& value, const char* help) {
  auto parse = [flag, &value](const std::string& text) {
    auto duration = parseDuration(text);
    if (!duration || *duration < 1s || *duration > 365 * 24h)
      throw CLI::ValidationError(flag, "give a time from 1s to 365d, such as 30s, 5min or 1h");
    value = *duration;
  };
  c.add_option_function<std::string>(flag, parse, help)->type_name("TIME");
}

std::string notBlank(const std::string& text) {
  return text.find_first_not_of(" \t") == text.npos ? "the value is empty" : "";
}

void addTargetName(CLI::App& c, Arguments& a, const char* help) {
  const auto parse = [&a](const std::string& text) {
    if (!cairn::mirror::isValidTargetName(text))
      throw CLI::ValidationError(
          "--name",
          quotedName(text) + " is not valid; use up to 32 letters, digits, - and _, as in far-2");
    a.name = text;
  };
  c.add_option_function<std::string>("--name", parse, help)->type_name("NAME");
}

void addSettings(CLI::App& c, Arguments& a) {
  c.add_option_function<std::string>("TARGET", std::bind_front(parseTarget, std::ref(a)),
                                     "New directory on a mount of the other cluster")
      ->type_name("[HOST:]DIR");
  addDuration(c, "--every", a.every, "Interval between rounds (default: 5min)");
  c.add_option_function<int>(
       "--keep", [&a](int n) { a.keep = n; },
       "Number of the mirror's snapshots to keep on each side (default: 12)")
      ->check(CLI::Range(1, 1000));
  addParsed(c, "--bwlimit", "SIZE", a.rateBytesPerSec, transfer::parseRate,
            "Most bytes to send in a second (default: 0, no limit)");
}

void addRunnerOptions(CLI::App& c, Arguments& a) {
  c.add_option_function<std::string>("TARGET", std::bind_front(parseTarget, std::ref(a)),
                                     "The mirror's target; the runner sends to no other")
      ->type_name("[HOST:]DIR")
      ->required();
  auto* once = c.add_flag("--once", a.once, "Run one round, and exit");
  const auto parseMetrics = [&a](const std::string& text) {
    auto at = parseEndpoint(text);
    if (!at) throw CLI::ValidationError("--metrics-listen", at.error().message);
    a.metrics = *at;
  };
  c.add_option_function<std::string>("--metrics-listen", parseMetrics,
                                     "Serve the mirror's lag to Prometheus at this address")
      ->type_name("HOST:PORT")
      ->excludes(once);
  c.add_option("-e,--rsh", a.shell, "Remote shell (default: ssh)")
      ->type_name("COMMAND")
      ->check(notBlank);
  c.add_option("--remote-cairn", a.program, "Command that runs cairn on HOST (default: cairn)")
      ->type_name("COMMAND")
      ->check(notBlank);
  c.add_option("--target-key", a.targetKey, "The other cluster's key, on the target's machine")
      ->type_name("FILE");
}

}  // namespace

void addCommand(CLI::App& app, int& exitCode) {
  auto* mirror = app.add_subcommand("mirror", "Replicate a directory to another cluster");
  mirror->require_subcommand(1);
  auto args = std::make_shared<Arguments>();
  auto cluster = std::make_shared<Target>();
  auto add = [&](const char* name, Command* command, const char* help) {
    auto* c = mirror->add_subcommand(name, help);
    c->add_option("DIR", args->dir, "Directory on a mount")->required()->check(notBlank);
    c->add_option("--key", cluster->key,
                  "The cluster's key (default: the file that its servers name)")
        ->type_name("FILE");
    c->callback([args, cluster, command, &exitCode] {
      std::signal(SIGPIPE, SIG_IGN);  // a cut link must not end the process
      exitCode =
          runInWorld([&](Env& env, UringReactor& reactor) { return command(env, reactor, *args); },
                     cluster->keyFile());
    });
    return c;
  };
  auto* set = add("set", setMirror, "Set up a mirror, add a target, or change the settings");
  addSettings(*set, *args);
  auto* run = add("run", runMirror, "Send the changes to the target, at the mirror's interval");
  addRunnerOptions(*run, *args);
  auto* status =
      add("status", reportStatus, "Show the lag and the last error; exit 1 if not healthy");
  status->add_flag("--json", args->json, "Print JSON");
  addDuration(*status, "--max-lag", args->maxLag,
              "Lag that counts as a problem (default: three intervals, at least 1min)");
  add("promote", promote, "Make a target the source, in its last complete state")
      ->add_flag("--as-is", args->asIs, "Do not roll the directory back");
  add("demote", demote, "Make a source the target");
  add("resync", allowResync, "Let the next round undo the changes of a target");
  auto* rm =
      add("rm", removeMirror, "Take a directory out of its mirror; files and snapshots stay");
  addTargetName(*set, *args, "Add or change the target with this name; the others stay");
  addTargetName(*run, *args, "The name that the target was set with");
  addTargetName(*status, *args, "Show only the target with this name");
  addTargetName(*rm, *args, "Stop sending to the target with this name; the others stay");
  auto* serve = add("serve", serveRound, "Receive one round; `cairn mirror run` starts this");
  for (auto* c : {set, serve})
    addDuration(*c, "--timeout", args->timeout,
                "Give up a link that is silent for this long (default: 1min)");
}

}  // namespace cairn::tools::mirror
