// A mover's connections to the MDS and the OSDs, and its copy of the cluster's state. A *mover* is
// a process that moves chunks between pools: cairn-tierd or `cairn tier run`. A mover has no
// session and therefore no leases, so clients never wait for a mover to return a lease. One reactor
// thread. Call close() before the object is destroyed.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "common/cluster/cluster_map.h"
#include "common/cluster/mds_clients.h"
#include "common/reactor/sync.h"
#include "common/schema/mds.capnp.h"
#include "common/schema/osd.capnp.h"
#include "common/tiering/rule.h"
#include "common/wire/rpc.h"

namespace cairn::tiering {

// A *policy* (a tiering rule and a pin), and the file or directory on which it is set.
struct PlacedPolicy {
  Policy policy;
  bool directory = false;
  std::string path;  // from the root of the filesystem; "inode N" if it is not known
};

Policy effective(const std::vector<PlacedPolicy>& path, WallNs now);
schema::TierReply::Reader tierReply(const InMessage& message);

class Link {
 public:
  // Called for each MDS request to fill in the caller's identity, for the audit trail. May be null.
  void (*nameCaller)(schema::Caller::Builder) = nullptr;

  struct Cluster {
    std::shared_ptr<const ClusterMap> map = std::make_shared<ClusterMap>();
    bool paused = false;
    uint64_t version = 0;           // the version of the rules and pins
    std::vector<uint64_t> daemons;  // ids of the cairn-tierd daemons, ascending
    double load = 0;                // average number of client requests in progress at a time
  };
  using Fill = std::function<void(schema::TierRequest::Builder)>;
  using FillOsd = std::function<void(schema::OsdRequest::Builder)>;

  Link(Env& env, const std::vector<Endpoint>& servers);
  // Makes all running and later calls fail with kCanceled.
  Task<void> close();

  [[nodiscard]] Env& env() { return env_; }
  [[nodiscard]] const Cluster& cluster() const { return cluster_; }
  [[nodiscard]] const ClusterMap& map() const { return *cluster_.map; }  // valid until a co_await
  // The current time by the clock of the MDS.
  [[nodiscard]] WallNs now() const { return clockNs_ + (env_.reactor.now() - heard_).count(); }
  // Fetches the cluster's state and map. Does nothing if the last map is younger than `fresh`.
  Task<Result<void>> refresh(Duration fresh = 500ms);
  // Always fetches the cluster's state. The reply includes the cluster map only if `fill` asks for
  // it. `fill` can also add a tiering report to the request.
  Task<Result<InMessage>> state(std::function<void(schema::TierRequest::State::Builder)> fill);

  Task<Result<InMessage>> askMds(std::function<void(schema::MdsRequest::Builder)> fill);
  Task<Result<InMessage>> ask(Fill fill);
  Task<Result<std::vector<PlacedPolicy>>> policies(bool filePaths);
  // Returns the policies of the inode and of the directories above it, the outermost first. If the
  // MDS has no record of the inode's parent, the MDS uses `directory` as the parent. If `paths` is
  // true, the MDS also fills in PlacedPolicy::path for the directories.
  Task<Result<std::vector<PlacedPolicy>>> inherited(InodeId ino, InodeId directory = {},
                                                    bool paths = false);
  Task<Result<void>> set(InodeId ino, std::function<void(schema::TierSet::Builder)> fill);

  Task<Result<InMessage>> askOsd(std::string address, OutMessage request, Duration extraTime = {});
  // Sends a request to the primary of the chunk's group. The request is repeated only if the OSD
  // has refused it, never if its outcome is unknown.
  // After any error, the caller must abandon the chunk into which it is copying. A write that was
  // reported as failed may still reach the OSD later. If the chunk were part of the file by then,
  // the late write could overwrite a client's newer data.
  Task<Result<InMessage>> askPrimary(PoolId pool, ChunkId chunk, FillOsd fill,
                                     Buffer payload = {}) {
    return askMember({}, pool, chunk, std::move(fill), std::move(payload));
  }
  // Like askPrimary(), for any OSD of the group. If `member` is unset, asks the primary.
  Task<Result<InMessage>> askMember(OsdId member, PoolId pool, ChunkId chunk, FillOsd fill,
                                    Buffer payload = {});

 private:
  void noteLoad(uint64_t clientUs);

  Env& env_;
  MdsClients mds_;
  std::map<std::string, std::unique_ptr<RpcClient>> osds_;  // by address
  bool closed_ = false;
  AsyncMutex refreshing_;
  Cluster cluster_;
  MapEpoch barrier_;
  WallNs clockNs_ = 0;
  uint64_t clientUs_ = 0;
  TimePoint heard_{}, mapHeard_{}, loadHeard_{};
};

}  // namespace cairn::tiering
