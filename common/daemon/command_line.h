// The command-line options that all daemons share. Parse them on any thread, before the reactor
// runs.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <variant>

#include "common/daemon/daemon.h"

namespace cairn {

struct CommandLine {
  std::optional<std::string> configFile;
  std::map<std::string, std::string> settings;  // "section.key" -> text
  int readyFd = 1;
  bool checkConfig = false;
};

// Returns the parsed command line, or an exit code: 0 after --help or --version, 2 after a usage
// error. If the function returns an exit code, it has already printed the text for the user.
std::variant<CommandLine, int> parseCommandLine(int argc, char** argv, const DaemonSpec& spec);

}  // namespace cairn
