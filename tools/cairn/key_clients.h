// `cairn key create`, `export`, `ls` and `revoke`: the keys of client machines (cairn-keys(7)).
#pragma once

namespace CLI {
class App;
}

namespace cairn::tools {

// Adds the subcommands to `key`. When one of them runs, it sets `exitCode`.
void addClientKeyCommands(CLI::App& key, int& exitCode);

}  // namespace cairn::tools
