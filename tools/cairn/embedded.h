// An *embedded* cluster is a small cluster whose daemons all run as processes on this machine. All
// its files are in one directory, DIR:
//
//   DIR/embedded.json   the *plan*, made by `cairn up`: ports, number of OSDs, copies, mount point
//   DIR/key             the cluster's secret key; clusters of older releases have none
//   DIR/cairn.conf      optional settings for the daemons, written by the user
//   DIR/metrics.json    the daemons' addresses for metrics, if they serve any (embedded_metrics.h)
//   DIR/mds/ osd1/ ...  the daemons' data
//   DIR/mds2/ ...       the data and dumps of further metadata servers, if they form a group
//   DIR/members         the record that lists the members of that group
//   DIR/backup/         dumps of the metadata
//   DIR/run/NAME.pid    a daemon's process id; the running daemon holds a flock(2) on this file
//   DIR/run/NAME.removing-ID  empty; lets `cairn osd rm ID` finish after an interruption
//   DIR/log/NAME.log
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/result.h"
#include "common/net/network.h"

namespace cairn::tools {

struct EmbeddedBucket {
  std::string url;          // "" if the OSD's data is on the local disk
  std::string credentials;  // an absolute path
};

struct EmbeddedOsd {
  unsigned number = 0;  // the N in the name of the OSD's directory, osdN
  uint16_t port = 0;
  std::string deviceClass = "ssd";
  EmbeddedBucket bucket = {};
  uint64_t bytes = 0;  // size of its store; 0: Embedded::osdBytes
};

class Embedded {
 public:
  // Errors: kNotFound, with advice, if there is no cluster in `directory`.
  static Result<Embedded> load(const std::string& directory);
  static bool exists(const std::string& directory);
  // Describes a new cluster; nothing is written until save().
  static Embedded make(std::string directory);
  // Durable when it returns.
  [[nodiscard]] Result<void> save() const;

  std::string directory;
  std::vector<uint16_t> mdsPorts;  // one port for each metadata server
  unsigned replicas = 0;
  std::vector<EmbeddedOsd> osds;
  std::string mount;      // the mount point; "" if `up` does not mount the cluster
  std::string cluster;    // the cluster's UUID; "" until the MDS has started once
  std::string diskKey;    // the file of disk keys; "" if the cluster is not encrypted
  uint64_t osdBytes = 0;  // the default size of an OSD's store

  // The cluster UUID that is stored in the MDS's data; "" if there is none.
  [[nodiscard]] std::string storedCluster() const;
  // Checks that the MDS's data exists and belongs to this cluster. A cluster that has never run
  // passes the check without that data. Errors: kNotFound if the data is missing, kWrongCluster if
  // it belongs to another cluster.
  [[nodiscard]] Result<void> checkMetadata() const;

  [[nodiscard]] std::vector<Endpoint> mdsEndpoints() const;
  // The names of the metadata servers and their directories: mds, mds2, ...
  [[nodiscard]] std::vector<std::string> mdsNames() const;
  // The cairn-mds arguments that give the file paths for the metadata server called `name`.
  [[nodiscard]] std::vector<std::string> mdsArguments(const std::string& name) const;
  [[nodiscard]] std::string dumpDirectory(const std::string& name) const {
    return path(name == "mds" ? "backup" : name + "/backup");
  }
  [[nodiscard]] bool hasMetadata(const std::string& name) const;
  [[nodiscard]] bool anyMdsRuns() const;
  [[nodiscard]] std::string path(const std::string& name) const { return directory + "/" + name; }
  // DIR/key, which authenticates both ends of every connection; empty if the cluster has no key.
  [[nodiscard]] std::string keyFile() const;
  static constexpr const char* kConfigName = "cairn.conf";
  // DIR/cairn.conf; empty if there is no such file.
  [[nodiscard]] std::string configFile() const;
};

// A command that changes an embedded cluster takes this lock before it loads the plan, and holds it
// until it has saved the plan. So concurrent commands do not undo each other's changes. The lock is
// on the directory itself: a new cluster's directory must be empty, so it cannot hold a lock file.
// Daemons that the command starts do not inherit the lock.
class EmbeddedLock {
 public:
  // If another process holds the lock, prints a message and waits. Errors: kNotFound if there is no
  // such directory.
  static Result<EmbeddedLock> take(const std::string& directory);
  EmbeddedLock(EmbeddedLock&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  EmbeddedLock& operator=(EmbeddedLock&&) = delete;
  ~EmbeddedLock();

 private:
  explicit EmbeddedLock(int fd) : fd_(fd) {}
  int fd_;
};

// Returns a port that is free at the time of the call, and not reserved (embedded_ports.h).
Result<uint16_t> freePort();

// One daemon of an embedded cluster as a process.
class DaemonProcess {
 public:
  DaemonProcess(const Embedded& cluster, std::string name);
  // The daemon's process id; nullopt if the daemon is not running.
  [[nodiscard]] std::optional<int> running() const;
  // Starts `argv` with setsid(2), and sends the process's output to its log file. Waits until the
  // process prints "ready ...". If the process exits before that, the error message is the last
  // line of its output. The process runs in "/", so all paths in `argv` must be absolute.
  // If the caller catches stop signals (stop_signals.h), such a signal ends the wait and
  // kills the process; the error is kInterrupted.
  [[nodiscard]] Result<void> start(const std::vector<std::string>& argv, int timeoutSec) const;
  // Sends `signal` and waits for the process to exit. Errors: kTimeout if it keeps running.
  [[nodiscard]] Result<void> stop(int signal, int timeoutSec) const;
  // Like stop(), but sends no signal. Use it if the process was already told to stop.
  [[nodiscard]] Result<void> awaitEnd(int timeoutSec) const;
  // Returns the error that the process printed at its exit; empty if it printed none. Use it only
  // if the process ran the program `cairn` and has ended.
  [[nodiscard]] std::string exitError() const;

 private:
  std::string name_, pidFile_, logFile_;
};

// Finds another Cairn binary ("cairn-mds"): beside this program, in the build tree, or on PATH.
// Returns an absolute path.
Result<std::string> siblingBinary(const std::string& name);
// This program's own path.
std::string ownPath();

// How long a command waits for a daemon to exit.
inline constexpr int kStopSec = 60;

// Prints one line about the progress of a command.
void step(const std::string& text);
// Makes `path` absolute, and removes ".", ".." and trailing slashes. Does not follow links.
std::string normalPath(const std::string& path);

}  // namespace cairn::tools
