#include "tools/cairn/stop_signals.h"

#include <unistd.h>

#include <atomic>
#include <csignal>

namespace cairn::tools {

namespace {
std::atomic<int> caughtSignal = 0;
std::atomic<unsigned> signalPatienceSec = 0;
}  // namespace

void catchStopSignals(unsigned patienceSec) {
  signalPatienceSec = patienceSec;
  auto note = [](int signal) {
    if (caughtSignal.exchange(signal) == 0) ::alarm(signalPatienceSec);
  };
  std::signal(SIGINT, note);
  std::signal(SIGTERM, note);
  if (std::signal(SIGHUP, note) == SIG_IGN) std::signal(SIGHUP, SIG_IGN);  // nohup(1)
}

bool stopSignalled() {
  return caughtSignal != 0;
}

void raiseStopSignal() {
  if (!stopSignalled()) return;
  std::signal(caughtSignal, SIG_DFL);
  std::raise(caughtSignal);
}

}  // namespace cairn::tools
