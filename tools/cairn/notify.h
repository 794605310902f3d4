// `cairn notify`: sends a message when a problem begins, lasts and ends (cairn-notify(7)).
#pragma once

#include "tools/cairn/command.h"

namespace cairn::tools::notify {

struct Options {
  Target target;
  std::vector<std::string> mail, ignored;
  std::string webhook, webhookFile, tokenFile, caFile, exec, name;
  Duration delay = 1min, repeat = 24h;
  bool json = false, test = false;
};

void addCommand(CLI::App& app, int& exitCode);
// Returns the exit code. Without `options.test`, it returns only if it cannot start.
int run(const Options& options);

}  // namespace cairn::tools::notify
