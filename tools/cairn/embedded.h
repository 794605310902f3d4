// An embedded cluster: all daemons of a small cluster as processes of this machine, kept in one
// directory.
//
//   DIR/embedded.json   the *plan*, made by `cairn up`: ports, number of OSDs, copies, mount point
//   DIR/key             the cluster's secret key; clusters of older releases have none
//   DIR/mds/ osd1/ ...  the daemons' data
//   DIR/backup/         dumps of the metadata
//   DIR/run/NAME.pid    process id; the file is flock(2)ed by the daemon for as long as it lives
//   DIR/log/NAME.log
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/result.h"
#include "common/net/network.h"

namespace cairn::tools {

struct EmbeddedOsd {
  unsigned number = 0;  // the N in the name of the OSD's directory, osdN
  uint16_t port = 0;
  std::string deviceClass = "ssd";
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
  uint16_t mdsPort = 0;
  unsigned replicas = 0;
  std::vector<EmbeddedOsd> osds;
  std::string mount;      // the mount point; "" if `up` does not mount the cluster
  std::string cluster;    // the cluster's UUID; "" until the MDS has started once
  uint64_t osdBytes = 0;  // size of each OSD's store

  // The cluster UUID that is stored in the MDS's data; "" if there is none.
  [[nodiscard]] std::string storedCluster() const;
  // Checks that the MDS's data exists and is this cluster's. A cluster that has never run needs
  // none. Errors: kNotFound if the data is missing, kWrongCluster if it is another cluster's.
  [[nodiscard]] Result<void> checkMetadata() const;

  [[nodiscard]] Endpoint mdsEndpoint() const { return {"127.0.0.1", mdsPort}; }
  [[nodiscard]] std::string path(const std::string& name) const { return directory + "/" + name; }
  // DIR/key, which authenticates both ends of every connection; empty if the cluster has no key.
  [[nodiscard]] std::string keyFile() const;
};

// A command that changes an embedded cluster takes this lock before it loads the plan, and holds it
// until it has saved the plan. So concurrent commands do not undo each other's changes. The lock is
// on the directory itself, not on a file in it, because a new cluster's directory must be empty.
// Daemons do not inherit the lock.
class EmbeddedLock {
 public:
  // If the lock is held, prints a message and waits. kNotFound: there is no such directory.
  static Result<EmbeddedLock> take(const std::string& directory);
  EmbeddedLock(EmbeddedLock&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  EmbeddedLock& operator=(EmbeddedLock&&) = delete;
  ~EmbeddedLock();

 private:
  explicit EmbeddedLock(int fd) : fd_(fd) {}
  int fd_;
};

// Returns a port that is free at the time of the call.
Result<uint16_t> freePort();

// One daemon of an embedded cluster as a process.
class DaemonProcess {
 public:
  DaemonProcess(const Embedded& cluster, std::string name);
  // The daemon's process id; nullopt if the daemon is not running.
  [[nodiscard]] std::optional<int> running() const;
  // Starts `argv` with setsid(2), sends its output to the log, and waits for its "ready ..." line.
  // If the process exits first, the error is the last line that it wrote.
  [[nodiscard]] Result<void> start(const std::vector<std::string>& argv, int timeoutSec) const;
  // Sends `signal` and waits for the process to exit. kTimeout if it does not.
  [[nodiscard]] Result<void> stop(int signal, int timeoutSec) const;
  // Waits for the exit of a process that was told to stop by other means.
  [[nodiscard]] Result<void> awaitEnd(int timeoutSec) const;

 private:
  std::string name_, pidFile_, logFile_;
};

// Finds another Cairn binary ("cairn-mds"): beside this program, in the build tree, or on PATH.
Result<std::string> siblingBinary(const std::string& name);
// This program's own path.
std::string ownPath();

}  // namespace cairn::tools
