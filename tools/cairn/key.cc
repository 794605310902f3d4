// `cairn key`: the secret key of a cluster.
#include <CLI/CLI.hpp>
#include <iostream>

#include "common/wire/cluster_key.h"
#include "tools/cairn/command.h"
#include "tools/cairn/output.h"

namespace cairn::tools {

void addKeyCommand(CLI::App& app, int& exitCode) {
  auto* key = app.add_subcommand("key", "The secret key that the machines of a cluster share");
  key->require_subcommand(1);
  auto* make = key->add_subcommand("new", "Create a key; see cairn-mds(8) for where it goes");
  auto file = std::make_shared<std::string>();
  make->add_option("FILE", *file, "Where to write it; it must not exist")->required();
  make->callback([file, &exitCode] {
    auto made = makeKeyFile(*file);
    exitCode = made ? 0 : 1;
    if (!made) printError(made.error());
    if (made)
      std::cout << "Made " << shownName(*file)
                << ". Copy it to every machine of the cluster, and give its path in the settings "
                   "mds.key, osd.key and client.key.\n";
  });
}

}  // namespace cairn::tools
