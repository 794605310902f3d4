// Code shared by the commands of `cairn`: cluster selection, MDS requests and error reporting.
#pragma once

#include <functional>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <vector>

#include "common/base/env.h"
#include "common/base/result.h"
#include "common/cluster/cluster_map.h"
#include "common/cluster/mds_clients.h"
#include "common/net/network.h"
#include "common/reactor/uring_reactor.h"
#include "common/schema/mds.capnp.h"
#include "common/wire/rpc.h"

namespace CLI {
class App;
}

namespace cairn::tools {

// The options that every command takes.
struct Target {
  std::string data;     // --data DIR: an embedded cluster (one started by `cairn up`)
  std::string cluster;  // --cluster ADDR[,ADDR...]: any other cluster
  // The directory of the selected embedded cluster. The first case that applies decides:
  //   - --data is given: that directory;
  //   - --cluster or CAIRN_CLUSTER is set: empty;
  //   - defaultDataDirectory() holds a cluster: that directory;
  //   - otherwise: empty.
  [[nodiscard]] std::string embedded() const;
  // The MDS addresses, from --cluster, embedded() or findCluster().
  [[nodiscard]] Result<std::vector<Endpoint>> endpoints() const;
  std::string key;  // --key FILE: a copy of the cluster's key
  // The path of the key file: the value of --key, or else the key file in the --data directory.
  // If there is neither, the result is empty. The command then learns a path from the server's
  // handshake, and reads the key from that path on the local machine.
  [[nodiscard]] std::string keyFile() const;
};
std::string defaultDataDirectory();  // ~/.local/share/cairn

// Adds --data, --cluster and --key.
void addTargetOptions(CLI::App& app, Target& target);

// Runs `body` in a new Env (reactor, network, ...). Returns the exit code: 0, or 1 after printing
// "cairn: MESSAGE" to standard error. `keyFile`: see Target.
int runInWorld(const std::function<Task<Result<void>>(Env&, UringReactor&)>& body,
               const std::string& keyFile = {});

// Unix time as 2026-01-31T23:59:59Z.
std::string timeText(int64_t ns);

// Prints one line, in the same format for all commands.
void printError(const Error& error);
// Returns 0 for success. Otherwise prints the error, and returns 1.
int exitCodeOf(const Result<void>& result);
// The error for a reply that cannot be decoded.
Error unreadableAnswer();

// Identifies this process as the caller of a request, for the audit trail.
void nameThisProcess(schema::Caller::Builder caller);

// A connection for requests to the metadata servers. Call close() before destroying it.
class MdsConnection {
 public:
  MdsConnection(Env& env, std::vector<Endpoint> servers);
  // Tries the servers in turn. Fails with kUnavailable if none answers; the error message then
  // lists all servers and gives advice.
  Task<Result<InMessage>> ask(std::function<void(schema::MdsRequest::Builder)> fill,
                              Duration timeout = 5s);
  Task<void> close();
  // The number of connections made so far. If it has grown, the server may have restarted.
  [[nodiscard]] uint64_t connections() const { return clients_.connections(); }

 private:
  std::vector<Endpoint> servers_;
  MdsClients clients_;
};

// Runs `body` with a connection to the MDS of `target`. Returns the exit code, like runInWorld().
int runWithMds(const Target& target, const std::function<Task<Result<void>>(MdsConnection&)>& body);

// The timeout of a request that recalls leases. It allows time for mounts to write back their
// buffered data, and for a silent mount to expire.
inline constexpr Duration kRecallPatience = 90s;

// Convert between names and the Data fields of messages. nameData() does not copy `text`.
capnp::Data::Reader nameData(const std::string& text);
std::string nameText(capnp::Data::Reader data);

// Returns an MdsReply.entry. If a mount is writing the file, first waits until that mount has
// written back its buffered changes.
Task<Result<InMessage>> lookUp(MdsConnection& mds, InodeId dir, std::string name);

// Resolves the symbolic links in `path`, if it exists.
std::string resolved(const std::string& path);

// Describes a path on a mounted Cairn filesystem: the path's inode, and the mount's MDS addresses.
struct MountedPath {
  std::string mount;  // the mount point
  InodeId ino;
  bool isDirectory = false;
  std::vector<Endpoint> servers;
};
Result<MountedPath> locatePath(const std::string& path);
// Like locatePath(), but also waits until the MDS knows the inode. A mount with the option `batch`
// creates inodes first, and tells the MDS later.
Result<MountedPath> mountedPath(const std::string& path);

// Each of these functions adds a subcommand to `app`. When the subcommand runs, it sets `exitCode`.
void addUpCommand(CLI::App& app, int& exitCode);
void addDownCommand(CLI::App& app, int& exitCode);
void addMountCommand(CLI::App& app, int& exitCode);
void addCacheCommand(CLI::App& app, int& exitCode);
void addSyncCommand(CLI::App& app, int& exitCode);
void addReloadCommand(CLI::App& app, int& exitCode);
void addStatusCommand(CLI::App& app, int& exitCode);
void addTopCommand(CLI::App& app, int& exitCode);
void addWebCommand(CLI::App& app, int& exitCode);
void addDfCommand(CLI::App& app, int& exitCode);
void addOsdCommand(CLI::App& app, int& exitCode);
void addClientCommand(CLI::App& app, int& exitCode);
void addConfigCommand(CLI::App& app, int& exitCode);
void addPoolCommand(CLI::App& app, int& exitCode);
void addLayoutCommand(CLI::App& app, int& exitCode);
void addStatCommand(CLI::App& app, int& exitCode);
void addWhyCommand(CLI::App& app, int& exitCode);
void addVolumeCommand(CLI::App& app, int& exitCode);
void addScrubCommand(CLI::App& app, int& exitCode);
void addMdsCommand(CLI::App& app, int& exitCode);
void addFsckCommand(CLI::App& app, int& exitCode);
void addSnapshotCommand(CLI::App& app, int& exitCode);
void addQuotaCommand(CLI::App& app, int& exitCode);
void addReadOnlyCommand(CLI::App& app, int& exitCode);
void addWormCommand(CLI::App& app, int& exitCode);
void addTrashCommand(CLI::App& app, int& exitCode);
void addExpireCommand(CLI::App& app, int& exitCode);
void addDedupeCommand(CLI::App& app, int& exitCode);
void addKeyCommand(CLI::App& app, int& exitCode);
void addViewCommand(CLI::App& app, int& exitCode);

// The main function of `mount.cairn SOURCE DIR [-sfnv] [-o OPTIONS] [-t TYPE]`. This is the form
// in which mount(8) calls a helper program.
int mountHelperMain(int argc, char** argv);
// If a mount has started this program for a reload, takes the mount over or runs the trial
// (successor.h), and returns the exit code. Otherwise returns nullopt.
std::optional<int> successorMain(int argc, char** argv, const char* programName);
// The main function of `umount.fuse.cairn DIR [OPTION...]`, which umount(8) calls.
int unmountHelperMain(int argc, char** argv);

}  // namespace cairn::tools
