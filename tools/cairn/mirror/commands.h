// Implements the subcommands of `cairn mirror`. See cairn-mirror(7).
#pragma once

#include <optional>

#include "common/base/env.h"
#include "common/net/network.h"
#include "common/reactor/uring_reactor.h"

namespace cairn::tools::mirror {

// The checked command line. An unset option keeps its stored or default value.
struct Arguments {
  std::string dir;
  std::optional<std::string> name;                          // of the target
  std::string host, path;                                   // the parts of TARGET, as in Settings
  std::string shell = "ssh", program = "cairn", targetKey;  // never stored
  std::optional<Duration> every, timeout, maxLag;
  std::optional<uint64_t> keep, rateBytesPerSec;
  std::optional<Endpoint> metrics;  // where the runner serves them
  bool once = false, json = false, asIs = false;
};

using Command = Task<Result<void>>(Env& env, UringReactor& reactor, const Arguments& args);

Command setMirror;                                   // settings.cc
Command promote, demote, allowResync, removeMirror;  // roles.cc
Command runMirror;                                   // runner.cc
Command serveRound;                                  // serve.cc
// Fails if the mirror has a problem.
Command reportStatus;  // report.cc

}  // namespace cairn::tools::mirror
