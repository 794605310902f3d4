// `cairn key`: the secret key of a cluster, and the disk keys of encryption at rest.
#include <CLI/CLI.hpp>
#include <iostream>

#include "common/crypto/disk_keys.h"
#include "common/crypto/key_file.h"
#include "common/wire/cluster_key.h"
#include "tools/cairn/command.h"
#include "tools/cairn/key_clients.h"
#include "tools/cairn/output.h"

namespace cairn::tools {
namespace {

std::string newDiskKeyLine() {
  return DiskKeys::lineOf(randomSecret(&systemRandom64)) + "\n";
}

Result<void> newClusterKey(const std::string& path) {
  TRY(makeKeyFile(path));
  std::cout << "Made " << shownName(path)
            << ". Copy it to every machine of the cluster, and give its path in the settings "
               "mds.key, osd.key and client.key.\n";
  return {};
}

Result<void> newDiskKey(const std::string& path) {
  TRY(createKeyFile(
      path,
      "# Disk keys of a Cairn cluster; the first is current. See cairn-encryption(7).\n"
      "# Without this file, the encrypted data and its dumps are lost.\n" +
          newDiskKeyLine()));
  auto keys = DiskKeys::read(path);
  TRY(keys);
  std::cout << "Made the disk key " << keys->currentId() << " in " << shownName(path)
            << ".\nKeep a copy outside the cluster: without the key, the encrypted data is lost.\n"
               "Use it with `cairn up --disk-key`, or in the settings mds.disk_key and "
               "osd.disk_key.\n";
  return {};
}

Result<void> rotateDiskKey(const std::string& path) {
  auto file = readKeyFile(path);
  TRY(file);
  TRY(DiskKeys::parse(file->text, path, &systemRandom64));
  std::string text = file->text;
  text.insert(static_cast<size_t>(keyLines(text).front().data() - text.data()), newDiskKeyLine());
  TRY(replaceKeyFile(path, *file, text));
  auto keys = DiskKeys::read(path);
  TRY(keys);
  std::cout << "Added the disk key " << keys->currentId() << " to " << shownName(path)
            << ".\nUpdate your copies of the file first. Each daemon changes to the new key at its "
               "next start.\n";
  return {};
}

}  // namespace

void addKeyCommand(CLI::App& app, int& exitCode) {
  struct Options {
    std::string path;
    bool disk = false;
  };
  auto o = std::make_shared<Options>();
  const auto finish = [&exitCode](const Result<void>& done) {
    exitCode = done ? 0 : 1;
    if (!done) printError(done.error());
  };
  auto* key = app.add_subcommand("key", "Secret keys, for connections and for encryption at rest");
  key->require_subcommand(1);

  auto* make =
      key->add_subcommand("new", "Create the cluster's key; see cairn-mds(8) for where it goes");
  make->add_option("FILE", o->path, "Where to write it; it must not exist")->required();
  make->add_flag("--disk", o->disk, "Create a disk key instead; see cairn-encryption(7)");
  make->callback([o, finish] { finish(o->disk ? newDiskKey(o->path) : newClusterKey(o->path)); });

  auto* rotate =
      key->add_subcommand("rotate", "Add a new disk key; the older ones stay in the file");
  rotate->add_option("FILE", o->path, "A file of disk keys")->required();
  rotate->callback([o, finish] { finish(rotateDiskKey(o->path)); });

  addClientKeyCommands(*key, exitCode);
}

}  // namespace cairn::tools
