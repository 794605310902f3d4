// Lets a command finish its work after SIGINT, SIGTERM or SIGHUP. Any thread.
#pragma once

namespace cairn::tools {

// If `patienceSec` is not 0, SIGALRM ends a process that still runs that long after the signal.
void catchStopSignals(unsigned patienceSec = 0);
bool stopSignalled();
// If a signal was caught, ends the process with it, so that a calling shell stops too.
void raiseStopSignal();

}  // namespace cairn::tools
