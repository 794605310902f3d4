// Keeps one connection to each OSD that this client uses. The OSD's address comes from the cluster
// map. One reactor thread; call close() before destruction.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "common/cluster/cluster_map.h"
#include "common/reactor/sync.h"
#include "common/wire/rpc.h"

namespace cairn::client {

class OsdLinks {
 public:
  OsdLinks(Env& env, TaskScope& scope) : env_(env), scope_(scope) {}
  OsdLinks(const OsdLinks&) = delete;
  OsdLinks& operator=(const OsdLinks&) = delete;

  // Sets the identity presented to the OSDs. Drops all connections; requests in flight are retried
  // under the new identity.
  void identify(Uuid cluster, uint64_t session);
  // Errors: kUnavailable if the address in `osd` is invalid. If another daemon answers at that
  // address, calls through the returned RpcClient fail with kUnavailable.
  Result<std::shared_ptr<RpcClient>> to(const OsdEntry& osd);
  // Records the outcome of a request to the OSD. Logs a warning once the OSD has been unreachable
  // for 10 s.
  void note(const OsdEntry& osd, const Result<InMessage>& outcome);
  // The OSDs that have been unreachable for at least 10 s, each with the reason. Omits an OSD if
  // the last failed request to it was a minute or more ago.
  [[nodiscard]] std::map<OsdId, std::string> unreached() const;
  // Disconnects from OSDs that the map marks as down. Requests that wait for those OSDs then fail,
  // and are retried at the new primary.
  void follow(const ClusterMap& map);
  Task<void> close();

 private:
  struct Link {
    std::string addr;
    std::shared_ptr<RpcClient> client;
    std::optional<TimePoint> unreachedSince = {};
    TimePoint lastFailure{};
    std::string reason = {};
    bool logged = false;
  };
  static Task<void> retire(std::shared_ptr<RpcClient> client);
  Env& env_;
  TaskScope& scope_;
  Identity self_{schema::Hello::Role::CLIENT, {}, 0};
  std::map<OsdId, Link> links_;
  bool closed_ = false;
};

}  // namespace cairn::client
