// A connection to the MDS without a session, for the requests that client::Filesystem lacks. It
// connects at the first request. One reactor thread. Call close() before the object is destroyed.
#pragma once

#include <functional>
#include <vector>

#include "common/cluster/mds_clients.h"
#include "common/schema/mds.capnp.h"

namespace cairn::s3 {

class MdsLink {
 public:
  MdsLink(Env& env, const std::vector<Endpoint>& servers) : mds_(env, servers, {}) {}

  // Waits for a group to find its leader, but not for a single server to restart.
  Task<Result<InMessage>> ask(std::function<void(schema::MdsRequest::Builder)> fill) {
    return mds_.callAny(
        [fill = std::move(fill)] {
          OutMessage message;
          fill(message.body<schema::MdsRequest>());
          return message;
        },
        20s);
  }
  Task<void> close() { return mds_.close(); }

 private:
  MdsClients mds_;
};

}  // namespace cairn::s3
