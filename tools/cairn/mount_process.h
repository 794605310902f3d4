// The process that serves a mount: its settings, its log, its signals, and both ends of a reload.
#pragma once

#include <string>

#include "client/fuse/mount.h"
#include "common/logging/log.h"
#include "tools/cairn/successor.h"

namespace cairn::tools {

// Settings of a mount's process: where it logs, and how it reports to its parent.
struct Serving {
  LogLevel level = LogLevel::kInfo;
  int readyFd = -1;          // for announceReady(); -1 = no process waits for the mount
  int logFd = -1;            // -1 = stay in the foreground, and log to standard error
  std::string keyFile = {};  // if empty, the servers send the path of the key
  std::string cacheKeyFile = {};
  std::optional<Endpoint> metricsAt = {};
  bool needsMetrics = false;  // the command line gave `metricsAt`
  Duration poll{};
  bool mounted = false;
  int signal = 0;  // the last signal that has arrived
  MountRecipe recipe = {};
  Predecessor* predecessor = nullptr;  // set after a reload or a crash
};

// Reads the settings and fills in `o`, for a new mount and for one that is taken over.
Result<Serving> prepareMount(const MountRecipe& recipe, const client::GivenOptions& given,
                             client::MountOptions& o);

// Serves until the mount ends, and returns the exit code. Does not return after a reload.
int serveMountHere(const client::MountOptions& options, Serving serving);
// Forks before any other setup, because an io_uring belongs to the thread that created it. Returns
// in the parent when the filesystem is mounted.
int serveMountInBackground(const client::MountOptions& options, Serving serving);

}  // namespace cairn::tools
