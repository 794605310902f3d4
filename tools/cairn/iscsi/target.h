// `cairn volume iscsi`: serves one volume with tgtd. See cairn-iscsi(7). All calls block.
//
// tgtd opens its disk by path, and takes no lock. If tgtd opened the volume's file, it would go on
// writing after the mount has lost its session and another gateway has taken over. So tgtd gets a
// mapping (volume_map.h), whose requests all fail once the lock is lost.
#pragma once

#include <map>

#include "tools/cairn/volume_map.h"

namespace cairn::tools::iscsi {

struct TargetOptions {
  std::string listen, chapFile;
  unsigned threads = 1;
  bool thin = false;
};

struct TargetSettings {
  std::vector<Endpoint> portals;
  std::map<std::string, std::string> secrets;  // by user
  unsigned threads = 1;
  bool thin = false;
};

// Checks the options, and that tgt is installed. Creates a missing file of secrets.
Result<TargetSettings> prepare(const TargetOptions& options);

// Prints the URLs, and serves until SIGTERM, SIGINT or SIGHUP. Fails if tgtd ends or the lock is
// lost. Requires: the process has one thread.
Result<void> serve(const TargetSettings& settings, const volume::LockedVolume& volume);

}  // namespace cairn::tools::iscsi
