// An in-memory metadata server with files in one directory, the root. It follows mds.capnp,
// including sessions and stored replies for retried mutations. Tests can inject faults.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "common/cluster/cluster_map.h"
#include "common/reactor/sync.h"
#include "common/schema/mds.capnp.h"
#include "common/wire/rpc.h"

namespace cairn::client::test {

inline constexpr Uuid kCluster{0x1234, 0x5678};
inline constexpr PoolId kPool{1};

// The cluster's events, in order: "osd write CHUNK OFFSET LENGTH", "mds commit SIZE"…
using Events = std::vector<std::string>;

// What a fault does to one request.
enum class Fault : uint8_t {
  kNone,
  kDropBefore,  // the connection breaks before the request is executed
  kDropAfter,   // the request is executed, but the reply is lost
  kRefuse,      // kUnavailable; the request is not executed
};

struct FakeFile {
  uint32_t mode = 0, nlink = 1, uid = 0, gid = 0;
  uint64_t size = 0, changeVersion = 1, dataVersion = 1;
  int64_t atimeNs = 0, mtimeNs = 0, ctimeNs = 0;
  std::string target;  // symbolic links
  std::map<std::string, std::string> xattrs;
  bool tailUnclean = false, sparse = false;
  std::map<uint32_t, uint64_t> chunks;  // index -> chunk
};

class FakeMds final : public RpcHandler {
 public:
  FakeMds(Reactor& reactor, Events& events) : reactor_(reactor), events_(events) {}

  Identity identity() override { return {schema::Hello::Role::MDS, kCluster, 1}; }
  Task<Result<void>> onHello(const Identity& peer) override;
  Task<Result<OutMessage>> handle(const InMessage& request, RpcPeer& peer) override;
  void onConnected(RpcPeer& peer) override { peers_.push_back(&peer); }
  void onDisconnected(RpcPeer& peer) override { std::erase(peers_, &peer); }

  void pushMap();
  void expire(uint64_t session) {
    sessions_.erase(session);
    leases.clear();
  }
  FakeFile& file(const std::string& name) { return files[names.at(name)]; }
  // Asks the client to return its lease on the file. The lease stays in `leases` until the client
  // has returned it.
  void recall(const std::string& name, bool toRead = false);

  // Simulates a read by another client, and notifies the lease holder.
  void readByOther(const std::string& name, int64_t atNs);

  // A lock that the client has requested or reclaimed. A *reclaim* is the request in which a
  // client lists its open files, leases and locks after a reconnect. `id` is nonzero only for a
  // blocking request.
  struct AskedLock {
    uint64_t ino = 0, owner = 0;
    schema::LockSpace space{};
    schema::LockType type{};
    uint64_t start = 0, end = 0, id = 0;
    bool gone = false;
  };
  // `asked`: all lock requests. `reclaimedLocks`: the locks that the latest reclaim listed.
  std::vector<AskedLock> asked, reclaimedLocks;
  std::vector<uint64_t> canceled;
  // Decides the outcome of each lock request. If `onLock` is not set, all requests are granted.
  std::function<schema::LockReply::Outcome(const AskedLock&)> onLock;
  std::function<void(uint64_t id)> onCancel;  // called before the reply
  void grantLock(uint64_t id);
  // Pushes a lockProbe, which asks whether the client still holds its locks on the file. Before the
  // client answers, it must send the unlock requests that result from all earlier close() calls on
  // the file (common/schema/LOCKS.md).
  void probeLocks(const std::string& name, uint64_t serial);
  std::vector<uint64_t> probed;  // serials of answered probes, in order
  size_t askedWhenProbed = 0;    // size of `asked` when the last probe was answered

  ClusterMap map;
  std::set<uint64_t> written;  // chunks reported to hold data
  std::map<std::string, uint64_t> names;
  std::map<uint64_t, FakeFile> files;
  std::function<void(uint64_t chunk)> onChunkGone;
  // Injected conditions.
  std::optional<PoolId> nearlyFull;  // the pool reported as nearly full
  bool freeing = false;              // reported as MapReply.freeing
  // If set, called for every request.
  std::function<Fault(schema::MdsRequest::Reader)> fault;
  // If set, called before a mutation is executed. If it returns an error code, the mutation is not
  // executed, and the reply is that error.
  std::function<Errc(schema::Mutation::Reader)> refuse;
  Duration delay{};
  uint64_t barrier = 0;     // in every reply, see MdsReply.barrier
  std::set<uint64_t> open;  // the inodes that any session has open
  // There is only one client, so every lease request is granted.
  std::map<uint64_t, schema::Lease> leases;  // by inode
  bool openBringsLease = true;
  bool openBringsWrite = true;  // opening for writing grants the write lease
  size_t leaseRequests = 0, leaseReturns = 0;
  std::set<uint64_t> reclaimedRead, reclaimedWrite;  // inodes in the latest reclaim
  std::vector<std::set<uint64_t>> reclaims;
  std::map<std::string, uint64_t> executed;  // counts mutations by kind, without retries
  std::optional<uint64_t> freedFrom;         // of the last commit that has freed reserved space
  // received["repeated"] counts the retried mutations that were answered with a stored reply.
  std::map<std::string, uint64_t> received;
  uint64_t lastSession = 0, ackedBelow = 0;

 private:
  struct Answer {
    Errc code = Errc::kOk;
    std::function<void(schema::MdsReply::Builder)> fill;
  };
  Answer answer(schema::MdsRequest::Reader request);
  Answer mutate(schema::Mutation::Reader m);
  Answer make(schema::Make::Reader m);
  Answer setattr(schema::Setattr::Reader s);
  Answer entry(uint64_t ino);
  Answer attr(uint64_t ino);
  Answer chunksIn(uint64_t ino, uint32_t first, uint32_t count);
  void grant(uint64_t ino, schema::Lease lease);
  void writeAttr(uint64_t ino, schema::Attr::Builder a);
  void dropChunks(FakeFile& f, uint32_t first, uint64_t end);
  int64_t tick() { return ++clock_; }

  Reactor& reactor_;
  Events& events_;
  std::vector<RpcPeer*> peers_;
  std::map<uint64_t, std::map<uint64_t, Answer>> sessions_;  // replies by sequence number
  uint64_t nextIno_ = 2, nextChunk_ = 100, nextSession_ = 7;
  int64_t clock_ = 1'000;
  uint64_t leaseSerial_ = 0, reclaimedAs_ = 0, lockSerial_ = 0;
  std::map<uint64_t, uint64_t> grantedAs_;  // by inode: the serial of its last lease request
};

}  // namespace cairn::client::test
