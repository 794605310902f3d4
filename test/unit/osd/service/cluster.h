// A simulated world with some OSD services, a client, and a fake MDS that keeps only the cluster
// map.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <vector>

#include "common/cluster/cluster_map.h"
#include "common/schema/mds.capnp.h"
#include "common/sim/sim_world.h"
#include "common/wire/rpc.h"
#include "osd/service/mds_link.h"
#include "osd/service/service.h"
#include "test/unit/osd/service/fake_store.h"

namespace cairn::osd::test {

inline constexpr Uuid kCluster{0x1234, 0x5678};
inline constexpr PoolId kPool{1};
inline constexpr ChunkId kChunk{42};
inline constexpr uint32_t kB = kBlockSize;

// Answers registrations, heartbeats and map requests. The test sets the map. FakeMds updates a
// group's members when a primary reports a change. It does not mark an OSD down when heartbeats
// stop; the test must call markDown().
class FakeMds final : public RpcHandler {
 public:
  Identity identity() override { return {schema::Hello::Role::MDS, cluster, 1}; }
  Task<Result<OutMessage>> handle(const InMessage& request, RpcPeer& peer) override;

  Uuid cluster = kCluster;
  ClusterMap map;
  bool admitNew = false;  // if true, an OSD with an unknown store may register and gets an id
  Duration lease = 2s;
  bool mute = false;                // refuses everything with kUnavailable
  std::map<OsdId, bool> mutedOsds;  // refuses only these OSDs' heartbeats
  bool ignoreReports = false;
  // If true, an OSD that reports its disk as unfit gets no lease, and is added to `resting`.
  bool letsRest = true;
  std::set<OsdId> resting;
  uint64_t heartbeats = 0, registrations = 0, reports = 0;
  std::vector<uint64_t> runs;  // a copy of OsdRegister.runs from the latest registration

  // Marks the OSD down, as when its lease expires. The OSD leaves its group, unless it is the last
  // in-sync member.
  void markDown(OsdId id);
  // The OSDs that should be in the group.
  std::vector<OsdId> target;
  // Starts a new map epoch, and updates the group's members. The real MDS makes the same update on
  // every map change (mds/ops/groups.h).
  void newEpoch();

 private:
  void writeNews(schema::MapReply::Builder out, MapEpoch known) const;
  void report(schema::GroupChange::Reader change);
  [[nodiscard]] MapEpoch adopted() const;
  std::map<OsdId, MapEpoch> told_;
};

// One OSD process, and the disk that outlives it.
struct TestOsd {
  TestOsd(sim::SimNode& node, std::shared_ptr<FakeDisk> disk);
  Task<void> stop();

  sim::SimNode& node;
  Env env;
  std::shared_ptr<FakeDisk> disk;
  FakeStore store;
  MapState map;
  MdsLink link;
  Service service;
  RpcServer server;
  TaskScope scope;
  std::vector<Error> storeErrors;
  bool stopped = false;
};

class TestCluster {
 public:
  // Starts `count` OSDs, and creates a replicated pool with one group. All OSDs are members of the
  // group, and osd.1 is its primary.
  explicit TestCluster(size_t count, uint64_t seed = 1);
  // Describes a cluster of `data` + `parity` OSDs, and one erasure-coded pool with one group. osd.1
  // holds shard 0, osd.2 shard 1, and so on. `unit` is the stripe unit, in blocks.
  struct Stripes {
    uint16_t data, parity;
    uint32_t unit;
    uint16_t minSize = 0;  // in-sync members needed for writes; 0: as many as `data`
  };
  explicit TestCluster(Stripes stripes, uint64_t seed = 1);
  ~TestCluster();

  sim::SimWorld world;
  FakeMds mds;

  // Indexed from 1, like OSD ids.
  TestOsd& osd(size_t i) { return *osds_[i - 1]; }
  FakeDisk& disk(size_t i) { return *disks_[i - 1]; }
  static std::string host(size_t i) { return "osd" + std::to_string(i); }

  void kill(size_t i);
  [[nodiscard]] bool alive(size_t i) const { return osds_[i - 1] != nullptr; }
  void restart(size_t i);  // after kill
  // Starts a new epoch in which the group consists of `osds`, in this order.
  void setGroup(std::vector<uint32_t> osds);
  // Runs until every live OSD holds the MDS's map and a lease.
  void waitForMap();
  void run(Duration d) { world.run(d); }

  // ---- The client ----
  MapEpoch epoch;  // the group's epoch that the client puts into its requests
  struct Got {
    bool hole = false;
    std::vector<uint8_t> data;
    uint64_t version = 0;
  };
  Result<uint64_t> write(size_t to, uint64_t chunk, uint32_t offset, std::vector<uint8_t> data);
  Result<Got> read(size_t from, uint64_t chunk, uint32_t offset, uint32_t length);
  Result<uint64_t> zero(size_t to, uint64_t chunk, uint32_t offset, uint32_t length);
  Result<uint64_t> clone(size_t to, uint64_t source, uint32_t from, uint64_t target, uint32_t at,
                         uint32_t length);
  Result<uint64_t> allocate(size_t to, uint64_t chunk, uint32_t offset, uint32_t length);
  // Sends any request, in the role `as`. `peer` is the sender's id in that role. For a client,
  // `peer` 0 stands for session 77.
  Result<InMessage> ask(size_t to, OutMessage message,
                        schema::Hello::Role as = schema::Hello::Role::CLIENT,
                        Duration timeout = 10s, uint64_t peer = 0);
  // askLater() is like ask(), but does not wait. Its Answer is set when the reply arrives.
  using Answer = std::shared_ptr<std::optional<Result<InMessage>>>;
  Answer askLater(size_t to, OutMessage message, Duration timeout = 10s,
                  schema::Hello::Role as = schema::Hello::Role::CLIENT, uint64_t peer = 0);
  // Returns false if a reply is still missing after `limit`.
  bool waitFor(const std::vector<Answer>& answers, Duration limit = 60s);

  OutMessage request();  // a request with only the pool, the group and `epoch` filled in
  OutMessage writeRequest(uint64_t chunk, uint32_t offset, const std::vector<uint8_t>& data);
  OutMessage readRequest(uint64_t chunk, uint32_t offset, uint32_t length);
  OutMessage readCopyRequest(uint64_t chunk, uint32_t offset, uint32_t length);
  OutMessage cloneRequest(uint64_t source, uint32_t from, uint64_t target, uint32_t at,
                          uint32_t length);
  OutMessage replicateRequest(uint64_t chunk, uint32_t offset, const std::vector<uint8_t>& data,
                              uint64_t version);

  // Kills the OSD and marks it down.
  void lose(size_t i) {
    kill(i);
    mds.markDown(OsdId{static_cast<uint32_t>(i)});
    epoch = group().epoch;
  }
  [[nodiscard]] const PlacementGroup& group() { return mds.map.pools[kPool].pgs[0]; }
  // Runs until `count` members are in sync and none is joining.
  bool waitForCopies(size_t count, Duration limit = 30s);
  // Runs until the group's primary serves it.
  bool waitForActive(Duration limit = 30s);
  // The next two functions send the request to the primary. After a retryable error they look up
  // the primary in the current map and try again, as a client does.
  Result<uint64_t> writeUntilDone(uint64_t chunk, uint32_t offset, const std::vector<uint8_t>& data,
                                  int attempts = 200);
  Result<Got> readUntilDone(uint64_t chunk, uint32_t offset, uint32_t length, int attempts = 200);
  [[nodiscard]] size_t primary() { return group().osds.front().value; }

  // Checks that all OSDs hold the same bytes in this range, and returns them.
  std::vector<uint8_t> everywhere(uint64_t chunk, uint32_t offset, uint32_t length);

  [[nodiscard]] Env& clientEnv() { return clientEnv_; }

 private:
  TestCluster(Pool pool, uint64_t seed);
  RpcClient& client(size_t to, schema::Hello::Role as, uint64_t peer);
  static Task<void> store(RpcClient& client, OutMessage message, Duration timeout, Answer answer);

  sim::SimNode& mdsNode_;
  Env mdsEnv_;
  RpcServer mdsServer_;
  sim::SimNode& clientNode_;
  Env clientEnv_;
  std::vector<std::shared_ptr<FakeDisk>> disks_;
  std::vector<std::unique_ptr<TestOsd>> osds_;
  std::vector<std::unique_ptr<TestOsd>> dead_;
  std::map<std::tuple<size_t, schema::Hello::Role, uint64_t>, std::unique_ptr<RpcClient>> clients_;
};

std::vector<uint8_t> bytesOf(size_t count, uint32_t seed);

// The daily hours for scrubs. Each OSD takes this value when it starts. A test that sets the value
// must reset it afterwards.
inline DailyHours scrubHours;

}  // namespace cairn::osd::test
