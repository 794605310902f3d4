// The shared part of every daemon's main(): command line, configuration, Env, metrics port,
// signals, readiness and the one-line report of a fatal error.
//
//   --config FILE            settings in TOML (see cairn.conf(5))
//   --set section.key=value  one setting; repeatable; wins over the file
//   --check-config           check the settings, and exit
//   --version, --help
//   --ready-fd N             where to write the readiness line (default: standard output)
// DaemonSpec::addOptions may add more options.
//
// Ready: when the daemon starts serving, it writes and flushes one line "ready HOST:PORT". It also
// sends READY=1 to NOTIFY_SOCKET (see sd_notify(3)). The parent process can wait for the line or
// for the notification.
//
// Signals: SIGTERM and SIGINT set the event Daemon::stopping(). The daemon's main task then closes
// everything that it opened, and returns. If another SIGTERM or SIGINT arrives at least one second
// after the first, the process ends at once. SIGPIPE is ignored.
//
// Exit code: the main task's return value, or 2 after a usage error. After any other failure, the
// daemon prints "PROGRAM: SUBJECT: REASON; REMEDY" on standard error and exits with 1. Under a
// service manager, an error that only an administrator can fix gives 78 instead of 1, so that the
// daemon is not restarted.
//
// Thread: the reactor runs on the thread that calls runDaemon().
#pragma once

#include <functional>
#include <span>
#include <string>

#include "common/base/env.h"
#include "common/base/result.h"
#include "common/config/live_config.h"
#include "common/net/network.h"
#include "common/reactor/sync.h"

namespace CLI {
class App;
}

namespace cairn {

struct DaemonSpec {
  std::string program;      // "cairn-osd"
  std::string description;  // one line for --help
  // For example "osd". Used as the component name in the log, and as the configuration section that
  // holds `log_level` and `metrics_listen`.
  std::string section;
  std::span<const Setting> settings;
  // Optional. Adds the command-line options that only this daemon has. The variables that receive
  // the values of these options must outlive runDaemon().
  std::function<void(CLI::App&)> addOptions;
  // Optional; called after the command line is parsed. Returns true if the command line asks for a
  // one-off job instead of a running service. In that case no metrics port is opened.
  std::function<bool()> isErrand;
  // How much of the buffer pool's memory to register with io_uring. Registration succeeds only if
  // the process may lock that much memory. Useful for daemons that move data between disk and
  // network.
  size_t registeredBytes = 0;
};

class Daemon {
 public:
  // The referenced objects must outlive the Daemon.
  Daemon(Env& env, const Config& config, const DaemonSpec& spec, int readyFd);
  Daemon(const Daemon&) = delete;
  Daemon& operator=(const Daemon&) = delete;

  [[nodiscard]] Env& env() { return env_; }
  [[nodiscard]] const Config& config() const { return config_; }
  // The settings of config(), overlaid with the values that the cluster stores. These values apply
  // once the daemon has passed them to LiveConfig::adopt().
  [[nodiscard]] LiveConfig& live() { return live_; }
  // Set by SIGTERM or SIGINT. The main task must then close everything that it opened, and return.
  [[nodiscard]] Event& stopping() { return stopping_; }
  // Announces that the daemon serves at `endpoint` ("HOST:PORT"). Later calls do nothing.
  void ready(const std::string& endpoint);
  // Sets the check that answers /healthz. `health` must stay callable until it is replaced.
  void setHealth(std::function<Result<void>()> health) { health_ = std::move(health); }
  // The result of the check. Fails if there is no check, or if stopping() is set.
  [[nodiscard]] Result<void> health() const;

  // The address at which peers reach this daemon. SECTION below stands for DaemonSpec::section.
  //   - If the setting SECTION.advertise is set, returns its value.
  //   - Otherwise returns the host of SECTION.listen, combined with `port`. If that host is a
  //     wildcard such as 0.0.0.0, hostName() is used instead.
  [[nodiscard]] Result<Endpoint> advertised(uint16_t port) const;

  [[nodiscard]] static std::string hostName();
  [[nodiscard]] static uint32_t pid();

 private:
  Env& env_;
  const Config& config_;
  LiveConfig live_;
  const std::string section_;
  Event stopping_;
  std::function<Result<void>()> health_;
  int readyFd_;
  bool ready_ = false;
};

// Runs the daemon and returns its exit code. `main` is called once, when the Env is complete.
int runDaemon(int argc, char** argv, const DaemonSpec& spec,
              const std::function<Task<Result<int>>(Daemon&)>& main);

// Sends `state` ("READY=1") to the service manager if there is one; see sd_notify(3).
void notifyServiceManager(const std::string& state);

// The project's version, "0.1.0".
std::string_view versionText();

}  // namespace cairn
