// The process that serves a mirror's target for one round (round.h): `cairn mirror serve`, or a
// remote shell that runs this command on another machine.
#pragma once

#include <sys/types.h>

#include "common/reactor/reactor.h"
#include "tools/cairn/mirror/commands.h"

namespace cairn::tools::mirror {

class Remote {
 public:
  // Builds the command only from this process's command line, never from text stored in the
  // cluster.
  static Result<Remote> start(const Arguments& args, Duration timeout);
  // Waits for the process to end, and kills it after `patience`. Returns the last 1 KiB that the
  // process wrote to standard error. Call this once, after `in` and `out` are closed.
  Task<std::string> finish(Reactor& reactor, Duration patience);

  int in = -1, out = -1;  // the pipes from and to the process; the caller closes them

 private:
  pid_t pid_ = 0;
  int errors_ = -1;
};

}  // namespace cairn::tools::mirror
