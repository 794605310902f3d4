// `cairn cp`, `cairn du` and `cairn rm`.
#pragma once

namespace CLI {
class App;
}

namespace cairn::tools::bulk {

// Adds the subcommands to `app`. When one of them runs, it sets `exitCode`.
void addCpCommand(CLI::App& app, int& exitCode);
void addDuCommand(CLI::App& app, int& exitCode);
void addRmCommand(CLI::App& app, int& exitCode);

}  // namespace cairn::tools::bulk
