// One simulated world with a metadata server, clients and OSDs. The OSDs are fakes that answer
// only requests to remove chunks.
#pragma once

#include <doctest/doctest.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/cluster/cluster_map.h"
#include "common/schema/osd.capnp.h"
#include "common/sim/sim_world.h"
#include "common/wire/rpc.h"
#include "mds/server/mds.h"

namespace cairn::mds::test {

inline constexpr Uuid kCluster{0xc1, 0x05};
inline constexpr uint16_t kPort = 7700;

// A reply or an error.
struct Got {
  Result<InMessage> result;
  [[nodiscard]] Errc code() const { return result ? Errc::kOk : result.error().code; }
  [[nodiscard]] schema::MdsReply::Reader reply() const {
    REQUIRE_MESSAGE(result.has_value(), (result ? "" : result.error().text()));
    return result->body<schema::MdsReply>();
  }
};

// A process with a connection to the MDS.
class Peer {
 public:
  Peer(sim::SimWorld& world, const std::string& host, Identity self, std::string mdsHost = "mds");
  virtual ~Peer();
  Peer(const Peer&) = delete;
  Peer& operator=(const Peer&) = delete;

  using Fill = std::function<void(schema::MdsRequest::Builder)>;
  Got call(const Fill& fill, Duration timeout = 5s);
  // Sends a request without waiting. The reply is stored in `slot` when it arrives.
  void start(const Fill& fill, std::shared_ptr<std::optional<Got>> slot, Duration timeout = 5s);

  sim::SimWorld& world;
  sim::SimNode& node;
  Env env;
  std::unique_ptr<RpcClient> rpc;
  std::vector<uint64_t> pushedEpochs;

 protected:
  virtual void onRecall(schema::Recall::Reader) {}
  virtual void onLockGranted(schema::LockGrant::Reader) {}
  virtual void onLockProbe(schema::LockProbe::Reader) {}
  virtual void onAccessed(capnp::List<uint64_t>::Reader) {}
  // Called before the reply is passed to the caller.
  virtual void onAnswer(schema::MdsRequest::Reader, const Got&) {}
  virtual Task<Result<void>> onConnect(RpcClient&) { co_return Result<void>{}; }

 private:
  Task<Got> exchange(OutMessage message, Duration timeout);
  Task<void> exchangeInto(OutMessage message, Duration timeout,
                          std::shared_ptr<std::optional<Got>> slot);
};

// Fills in a mutation.
using Change = std::function<void(schema::Mutation::Builder)>;
namespace changes {
Change create(InodeId parent, std::string name);  // also opens the file
Change makeDirectory(InodeId parent, std::string name);
Change unlink(InodeId parent, std::string name);
Change rename(InodeId parent, std::string name, InodeId newParent, std::string newName,
              uint32_t flags = 0);
Change link(InodeId ino, InodeId parent, std::string name);
Change chmod(InodeId ino, uint32_t mode);
Change truncate(InodeId ino, uint64_t size);
Change setxattr(InodeId ino, std::string name, std::string value);
Change removexattr(InodeId ino, std::string name);
Change commit(InodeId ino, uint64_t size);
Change allocate(InodeId ino, uint32_t count, uint32_t first = 0);
Change accessed(std::vector<InodeId> inodes, int64_t atNs);
}  // namespace changes

// Acts as a mount: it has a session, and gives each mutation a sequence number.
class Client : public Peer {
 public:
  explicit Client(sim::SimWorld& world, const std::string& host = "client");

  Got openSession();
  using Slot = std::shared_ptr<std::optional<Got>>;
  // If `seq` is 0, sends a new mutation. Otherwise retries the mutation with that sequence number.
  Got mutate(const Change& fill, uint64_t seq = 0);
  Got ask(const Fill& fill);
  // Like mutate() and ask(), but without waiting. The returned Slot is set when the reply arrives.
  Slot startMutate(const Change& fill);
  Slot startAsk(const Fill& fill);

  Got create(InodeId parent, std::string name);  // also opens the file
  Got makeDirectory(InodeId parent, std::string name);
  Got unlink(InodeId parent, std::string name);
  Got rename(InodeId parent, std::string name, std::string newName);
  Got lookup(InodeId parent, std::string name);
  Got open(InodeId ino);
  Got release(InodeId ino);
  Got reclaim(std::vector<InodeId> inodes);
  Got getattr(InodeId ino);
  Got allocate(InodeId ino, uint32_t count, uint32_t first = 0);

  uint64_t session = 0;
  uint64_t nextSeq = 1;
};

// Acts as an OSD: it registers, sends heartbeats, adopts the maps in the MDS's replies, and removes
// chunks.
class FakeOsd : public Peer, public RpcHandler {
 public:
  FakeOsd(sim::SimWorld& world, uint32_t number, std::string host);
  ~FakeOsd() override;

  Got enroll();
  Got beat();
  // A primary's report about a member of its group.
  struct Report {
    uint32_t pg = 0;
    OsdId member;
    bool synced = false;
    uint64_t epoch = 0;  // 0: use the group's epoch from `map`
  };
  Got report(const ClusterMap& map, const std::vector<Report>& changes);
  void keepBeating(Duration every);
  void stopBeating();
  // While this is true, the OSD refuses requests to remove chunks.
  bool refuse = false;

  Identity identity() override;
  Task<Result<OutMessage>> handle(const InMessage& request, RpcPeer& peer) override;

  uint32_t number;
  OsdId id;
  uint64_t incarnation = 1, progress = 0;
  MapEpoch mapEpoch;  // the epoch of the map that this OSD holds
  MapEpoch adopted;   // from the MDS's latest reply: all serving OSDs have at least this epoch
  bool takesMaps = true;
  schema::DeviceClass deviceClass = schema::DeviceClass::SSD;
  uint64_t bytesUsed = 1 * kGiB, bytesTotal = 100 * kGiB;
  bool nearlyFull = false;
  std::string unfit;      // why the OSD's disk is unfit to serve; empty if the disk is fit
  bool unleased = false;  // true if the MDS's last reply granted no lease, e.g. due to `unfit`
  uint64_t chunksLeft = 0, bytesLeft = 0, bytesDone = 0;
  std::multiset<uint64_t> removed;
  size_t requests = 0;

 private:
  void fill(schema::Heartbeat::Builder beat) const;
  void take(schema::MapReply::Reader news);
  Task<void> beatLoop(Duration every, std::shared_ptr<Event> stop);
  std::shared_ptr<Event> stop_;
  RpcServer server_;
};

class Rig {
 public:
  explicit Rig(uint64_t seed = 1);
  ~Rig();

  // Starts the MDS's process.
  void startMds();
  void stopMds();                 // clean shutdown
  void crashMds(sim::Crash how);  // crashes the node, then calls stopMds()
  void restartMds(sim::Crash how) {
    crashMds(how);
    startMds();
  }
  // Starts `count` OSDs, which register and send heartbeats.
  void startOsds(size_t count);

  bool until(const std::function<bool()>& predicate, Duration limit = 30s) {
    return world.runUntil(predicate, limit);
  }
  StateMachine& state() { return mds->state(); }
  const PlacementGroup& group(uint32_t pg = 0) { return state().map().pool(PoolId{1})->pgs[pg]; }
  FakeOsd& osd(OsdId id) { return *osds.at(id.value - 1); }
  // Makes each primary in the first pool report that its joining members are in sync.
  void syncAll();

  sim::SimWorld world;
  MdsOptions options;
  sim::SimNode* node = nullptr;
  std::optional<Env> env;
  std::unique_ptr<Mds> mds;
  std::vector<std::unique_ptr<FakeOsd>> osds;
};

inline InodeId inoOf(const Got& got) {
  return InodeId{got.reply().getEntry().getAttr().getIno()};
}

}  // namespace cairn::mds::test
