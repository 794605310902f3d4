// A fake mount that follows the lease protocol (common/schema/LEASES.md). It records the leases
// that it gets, answers recalls, and sends keepalives. On every new connection it sends a
// *reclaim*: a request that lists its leases and open files.
#pragma once

#include "test/unit/mds/server/fixture.h"

namespace cairn::mds::test {

class LeaseClient : public Client {
 public:
  LeaseClient(sim::SimWorld& world, const std::string& host);
  ~LeaseClient() override;

  Got openSession();
  bool snapshots = true;  // announces support for snapshots
  // Simulates a crash. The client stops sending keepalives and replies, and does not reconnect.
  void die();

  Got lease(InodeId ino, bool write);
  Slot startLease(InodeId ino, bool write);
  Got openFor(InodeId ino, bool write);
  Got readdirPlus(InodeId dir);
  // Gives the lease back to the MDS. Each grant of a lease has a serial number; the request carries
  // the largest serial that the client has seen for this lease.
  Got giveBack(InodeId ino, bool keepRead = false);
  Got giveBackAs(InodeId ino, uint64_t serial, bool keepRead = false);

  struct Recalled {
    InodeId ino;
    uint64_t serial;
    bool toRead;
  };
  std::vector<Recalled> recalls;
  // If false, recalls are recorded but not answered.
  bool answers = true;
  // The client's view of a lease, with its serial.
  struct Held {
    LeaseMode mode = LeaseMode::kNone;
    uint64_t serial = 0;
    // The inode's Attr.changeVersion; nullopt until attributes arrive under this lease.
    std::optional<uint64_t> version;
    // For a directory: the inode of each name that was looked up; 0 if the name is absent.
    std::map<std::string, InodeId> names;
  };
  std::map<InodeId, Held> held;
  [[nodiscard]] LeaseMode mode(InodeId ino) const {
    auto it = held.find(ino);
    return it == held.end() ? LeaseMode::kNone : it->second.mode;
  }
  std::set<InodeId> opens;  // the inodes that a reclaim lists as open
  uint64_t barrier = 0;     // the largest MdsReply.barrier received
  TimePoint renewedAt;      // send time of the last acknowledged keepalive
  size_t reclaims = 0;
  uint64_t lastSerial = 0;            // the largest MdsReply.leaseSerial received
  std::vector<InodeId> readByOthers;  // inodes that other sessions have read, as the MDS reports

 protected:
  // Adds `more` to the use count of the lease on `ino`. The answer to a recall waits until
  // the count is 0.
  void uses(InodeId ino, int more) { uses_[ino] += more; }
  void onRecall(schema::Recall::Reader recall) override;
  void onAccessed(capnp::List<uint64_t>::Reader inodes) override {
    for (uint64_t ino : inodes) readByOthers.emplace_back(ino);
  }
  void onAnswer(schema::MdsRequest::Reader request, const Got& got) override;
  Task<Result<void>> onConnect(RpcClient& rpc) override;
  virtual void addToReclaim(schema::Reclaim::Builder) {}

 private:
  void granted(InodeId ino, LeaseMode mode, uint64_t serial);
  void noteAttr(schema::Attr::Reader attr, uint64_t serial);
  Task<void> answer(Recalled recall);
  Task<void> keepAlive(std::shared_ptr<Event> stop);
  std::map<InodeId, int> uses_;
  std::shared_ptr<Event> stop_;
  bool dead_ = false;
};

}  // namespace cairn::mds::test
