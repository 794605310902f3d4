// The status reply of the MDS, as values and in the JSON format that the commands print. Used by
// `status`, `df`, `osd ls` and `pool ls`.
#pragma once

#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "common/cluster/activity.h"
#include "common/cluster/cluster_map.h"
#include "common/cluster/health.h"
#include "common/schema/mds.capnp.h"
#include "tools/cairn/command.h"

namespace cairn::tools {

struct PoolView {
  PoolId id;
  std::string name, redundancy, deviceClass;
  uint64_t chunks = 0, bytes = 0;
  size_t width = 0;
  PgCounts pgs;
  uint16_t minSize = 0;
  std::string failureDomain;
  Compression compression = Compression::kNone;
  CompressedSize compressed = {};  // the sum over all OSDs that are up

  [[nodiscard]] nlohmann::json compressionJson() const;
};

// Parses the value of a `--failure-domain` or `failure-domain=` argument. An unknown name gives
// FailureDomain::OSD.
schema::FailureDomain failureDomainNamed(std::string_view name);

struct ClusterView {
  struct Mds {
    uint32_t id = 0, pid = 0;
    std::string addr, role, host;
    Activity activity;
    bool inSync = true;
  };
  struct Client {
    uint64_t id = 0;
    std::string addr, mount, host;
    uint32_t pid = 0, leases = 0;
    Activity activity;
    bool heard = false;  // true if the MDS has heard from this client since the MDS started
    KeyId key = {};      // 0: the cluster's key
    uint32_t openFiles = 0, locks = 0, silentMs = 0;
  };
  struct Tierd {
    std::string host, version;
    uint32_t pid = 0;
  };
  ClusterMap map;
  std::vector<Mds> mds;
  std::vector<Tierd> tierds;
  std::vector<PoolView> pools;
  std::vector<Client> clients;
  std::vector<std::string> problems;
  std::vector<std::string> notices;  // information for the administrator; not problems
  struct Recovery {
    uint64_t chunksLeft = 0, bytesLeft = 0, bytesPerSec = 0;
  };
  Recovery recovery;
  struct Scrub {
    uint64_t groupsLeft = 0, errorsFound = 0, errorsRepaired = 0, unrepairable = 0;
    // Each placement group has the time of its last scrub. This is the oldest of these times, as
    // Unix time; 0 if no OSD reports a time. If a primary has never scrubbed a group, it reports
    // the time at which its scrubber first saw the group.
    int64_t oldestNs = 0;
  };
  Scrub scrub;
  // Counts of the connections to the MDS. An MDS of an older release does not report them.
  struct Connections {
    // Each connection counts in one of these:
    //   - `open`: the peer has not proved that it has the cluster's key.
    //   - `proven`: the key is proved, but the connection is not encrypted.
    //   - `encrypted`: the key is proved, and the connection uses TLS.
    uint32_t open = 0, proven = 0, encrypted = 0;
    std::string keyFile;  // "" = the cluster has no key
    bool keyRequired = false;
  };
  std::optional<Connections> connections;
  std::string health;
  uint64_t inodes = 0, garbageChunks = 0;
  struct Disk {
    uint64_t badBlocks = 0;
    int64_t lastBadNs = 0;  // Unix time; 0: never
  };
  std::map<OsdId, Disk> disks;            // only OSDs with bad blocks
  std::map<OsdId, uint64_t> downMs;       // how long the MDS has seen each OSD as down
  std::map<OsdId, Activity> osdActivity;  // only OSDs that are up

  static ClusterView read(schema::StatusReply::Reader reply);
  [[nodiscard]] nlohmann::json json() const;
  // The OSD's release; empty if the OSD is down or does not report it.
  [[nodiscard]] std::string versionOf(OsdId id) const;
};

// Asks for the status once, and leaves the connection open.
Task<Result<ClusterView>> fetchView(MdsConnection& mds);

// Asks the MDS of `target` for its status, and passes the ClusterView to `use`. If `use` returns an
// error, the command fails.
int withClusterView(const Target& target,
                    const std::function<Result<void>(const ClusterView&)>& use);

// Fetches the view after a successful change, for use in the command's message. If the MDS does not
// answer, returns an empty view. The function never reports an error, because an error would make a
// script repeat the successful change.
ClusterView viewAfterChange(const Target& target);

// For a command that has changed the placement of data: prints the message `done`, and then the
// message `moves`.
// While rebalancing is paused, prints a notice about the pause in place of `moves`. With an empty
// view, prints only `done`.
void printMoves(const ClusterView& v, const std::string& done, const std::string& moves);

// Prints left-aligned columns. The first row is the heading.
void printTable(const std::vector<std::vector<std::string>>& rows);

}  // namespace cairn::tools
