// Whether an OSD can be reached under the address that it is about to register.
#include "common/schema/osd.capnp.h"
#include "mds/server/server.h"

namespace cairn::mds {

Task<Server::Answer> Server::reach(schema::Reach::Reader sender) {
  constexpr Duration kPatience = 3s;
  const std::string addr = sender.getAddr().cStr();
  auto to = parseEndpoint(addr);
  CO_TRY(to);
  RpcClient::Options options;
  options.to = *to;
  // Use peer id 0. With an id, this would supersede the garbage collector's connection.
  options.self = {schema::Hello::Role::MDS, state_.map().cluster, 0};
  options.connectTimeout = kPatience;
  RpcClient client(env_, std::move(options));
  OutMessage ask;
  ask.body<schema::OsdRequest>().setIncarnation();
  auto answer = co_await client.call(std::move(ask), kPatience);
  const Identity there = client.peerIdentity();
  co_await client.close();

  std::string problem;
  if (there.cluster && there.role != schema::Hello::Role::OSD)
    problem = "another daemon answers there";
  else if (!answer && answer.error().code != Errc::kNotSupported)
    problem = answer.error().message;
  else if (!answer || !answer->body<schema::OsdReply>().isIncarnation() ||
           answer->body<schema::OsdReply>().getIncarnation() != sender.getIncarnation())
    problem =
        (there.peer != 0 ? "osd." + std::to_string(there.peer) : "another OSD") + " answers there";
  OutMessage out;
  out.body<schema::MdsReply>().setUnreached(problem);
  co_return out;
}

}  // namespace cairn::mds
