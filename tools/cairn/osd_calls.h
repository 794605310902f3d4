// Sends requests to OSDs, over one connection per OSD. Call close() before destroying the object.
#pragma once

#include <map>
#include <memory>

#include "common/cluster/cluster_map.h"
#include "common/schema/osd.capnp.h"
#include "common/wire/rpc.h"

namespace cairn::tools {

class OsdCalls {
 public:
  explicit OsdCalls(Env& env) : env_(env) {}

  // Returns a reply or an error within `timeout`. The caller may destroy `to` once the task has
  // suspended for the first time.
  Task<Result<InMessage>> ask(const OsdEntry& to, OutMessage request, Duration timeout);
  Task<void> close();

 private:
  Env& env_;
  std::map<std::string, std::unique_ptr<RpcClient>> clients_;  // by address
};

}  // namespace cairn::tools
