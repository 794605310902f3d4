#include "test/sim/tiering.h"

namespace cairn::sim::test {
namespace {

std::vector<Endpoint> simulatedMds() {
  return {{SimCluster::mdsHost(), 7700}};
}

Task<Result<void>> withoutRest() {
  co_return Result<void>{};
}

}  // namespace

TierAdmin::TierAdmin(SimCluster& cluster)
    : node(cluster.world.addNode("admin")),
      env(node.env()),
      link(env, simulatedMds()),
      cluster_(cluster) {}

TierAdmin::~TierAdmin() {
  CHECK(cluster_.world.await(node, link.close()));
  CHECK(cluster_.world.drain(node));
}

PoolId TierAdmin::makePool(const char* name, bool striped, std::optional<schema::DeviceClass> on) {
  cluster_.administer([&](schema::Mutation::Builder m) {
    auto pool = m.initPoolCreate();
    pool.setName(name);
    pool.setReplicas(striped ? 0 : 2);
    pool.setEcData(striped ? 2 : 0);
    pool.setEcParity(striped ? 1 : 0);
    pool.setAnyClass(!on);
    if (on) pool.setDeviceClass(*on);
    pool.setAutoDomain(true);
    pool.setPgCount(4);
  });
  cluster_.waitForService();
  succeeded(node, link.refresh(0s));
  return link.map().poolByName(name)->id;
}

void TierAdmin::setRule(InodeId dir, const tiering::Rule& rule) {
  succeeded(node, link.set(dir, [&](auto set) { rule.write(set.initRule()); }));
}

Result<void> TierAdmin::pin(InodeId ino, PoolId pool) {
  const tiering::Pin pin{pool, link.now() + Duration(1h).count()};
  return cluster_.world.await(node, link.set(ino, [&](auto set) { pin.write(set.initPin()); }))
      .value();
}

uint64_t TierAdmin::copy(InodeId ino, PoolId pool) {
  succeeded(node, link.refresh(0s));
  const tiering::Link::Fill begin = [&](schema::TierRequest::Builder request) {
    auto args = request.initBeginMove();
    args.setIno(ino.value);
    args.setPool(pool.value);
    args.initIndexes(1);
  };
  const InMessage reply = succeeded(node, link.ask(begin));
  const auto move = tiering::tierReply(reply).getMove();
  tiering::ChunkCopy copy(link, move.getCopies()[0], move.getFile().getSize());
  succeeded(node, copy.measure());
  succeeded(node, copy.run(kMiB, withoutRest));
  return move.getId();
}

Errc TierAdmin::finish(uint64_t move) {
  const tiering::Link::Fill fill = [&](schema::TierRequest::Builder request) {
    request.initFinishMove().setMove(move);
    request.getFinishMove().setWritten({true});
  };
  const auto reply = cluster_.world.await(node, link.ask(fill)).value();
  return reply ? Errc::kOk : reply.error().code;
}

double TierAdmin::percent(PoolId pool) {
  succeeded(node, link.refresh(0s));
  return tiering::Room(link.map()).percent(pool);
}

std::string TierAdmin::problems() {
  const InMessage reply = succeeded(node, link.state([](auto) {}));
  std::string all;
  for (auto daemon : tiering::tierReply(reply).getState().getDaemons())
    for (auto problem : daemon.getProblems()) all += problem.cStr();
  return all;
}

SimTierd::SimTierd(SimCluster& cluster, unsigned sharePercent)
    : node_(cluster.world.addNode("tierd")),
      env_(node_.env()),
      stop_(env_.reactor),
      service_(env_, stop_, {.mds = simulatedMds(), .interval = 1s, .sharePercent = sharePercent}) {
  node_.spawn(service_.run());
}

SimTierd::~SimTierd() {
  node_.world().kill(node_);
  stop_.set();
  CHECK_MESSAGE(node_.world().drain(node_), "tierd: tasks are left");
}

uint64_t SimTierd::movedBytes(const char* pool) {
  return env_.metrics.counter("tier_moved_bytes", "", metricLabel("pool", pool));
}

}  // namespace cairn::sim::test
