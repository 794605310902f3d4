// A whole Cairn cluster in one simulated world: one MDS, some mounts, and some OSDs with small
// stores. Each has its own host and runs the production code; only the environment is simulated.
//
// Call these functions from the body of the test, never from a coroutine, because they run the
// simulation until their work is done. The test fails if a daemon does not start or stop properly.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/core/filesystem.h"
#include "common/sim/sim_world.h"
#include "mds/server/mds.h"
#include "osd/service/osd.h"
#include "test/sim/sim_group.h"

namespace cairn::sim::test {

// An erasure-coded pool.
struct StripedPool {
  uint16_t data = 0, parity = 0;
  uint32_t stripeUnit = 0;  // bytes
  uint16_t minSize = 0;
};

struct ClusterOptions {
  size_t osds = 3;
  uint16_t replicas = 3;
  size_t clients = 2;
  Duration outAfter = 10min;                // an OSD that is down this long is marked out
  std::optional<StripedPool> striped = {};  // if set, all files are in this pool
  uint32_t stripedGroups = 16;              // groups of that pool; few, so files share groups
  uint64_t storeBytes = 128 * kMiB;         // the size of each OSD's store
  // The failure domains that OSDs report to the MDS. OSD i reports the host `i / osdsPerHost`; host
  // h is in rack `h / hostsPerRack`. Each OSD still runs on its own simulated machine, osdHost(i).
  size_t osdsPerHost = 1, hostsPerRack = 1;
  size_t ssds = SIZE_MAX;  // the first `ssds` OSDs are SSDs, the others HDDs
  // The drift of the monotonic clocks from the world's clock, in parts per million.
  //   - Faster by this much: the MDS, odd-numbered OSDs and odd-numbered mounts.
  //   - Slower by this much: even-numbered OSDs and even-numbered mounts.
  int64_t driftPpm = 0;
  Duration requestTimeout{};  // of the mounts; zero: none
  size_t members = 0;         // the size of the MDS group (SimGroup); 0: a single MDS

  // The number of OSDs in a placement group.
  [[nodiscard]] size_t width() const {
    return striped ? size_t{striped->data} + striped->parity : replicas;
  }
  bool compresses = true;  // if true, the pool has compression in half of the runs
  size_t batching = 0;     // the first `batching` mounts have Options::batches
  size_t parallel = 0;     // likewise, for Options::parallelWrites
  bool relocks = false;    // for all mounts
  Duration outageGrace{};
  // If true, the MDS keeps the *journal of moves*, which lists the chunks that tiering has moved. A
  // restore of the metadata applies these moves again (cairn-mds-backup(7)).
  bool journal = false;
  bool audit = false;  // if true, a single MDS keeps the audit trail; a group always does
};

class SimCluster {
 public:
  SimCluster(uint64_t seed, ClusterOptions options);
  ~SimCluster();
  SimCluster(const SimCluster&) = delete;
  SimCluster& operator=(const SimCluster&) = delete;

  SimWorld world;

  [[nodiscard]] const ClusterOptions& options() const { return options_; }
  static std::string mdsHost() { return "mds"; }
  static std::string osdHost(size_t i) { return "osd" + std::to_string(i); }
  static std::string clientHost(size_t i) { return "client" + std::to_string(i); }
  [[nodiscard]] std::vector<std::string> daemonHosts() const;

  // ---- The MDS ----
  void startMds();
  void endMds();  // stops it cleanly, or cleans up after a crash
  // Dumps all metadata to a file on the MDS's machine.
  void dumpMds(const std::string& path);
  // The next startMds() will restore the metadata from the dump at `path`.
  void restoreMds(std::string path) { restoreFrom_ = std::move(path); }
  // The database of the single MDS, or of the leader of the MDS group.
  [[nodiscard]] mds::StateMachine& metadata() const;
  [[nodiscard]] SimGroup& group() { return *group_; }
  // mds() and mdsNode() require a cluster with a single MDS, not an MDS group.
  [[nodiscard]] mds::Mds& mds() { return *mds_.daemon; }
  [[nodiscard]] SimNode& mdsNode() { return *mds_.node; }

  // ---- OSDs, indexed from 0 ----
  void startOsd(size_t i);
  void endOsd(size_t i);
  [[nodiscard]] bool running(size_t i) const { return osds_[i].daemon != nullptr; }
  // Starts an additional OSD and returns its index.
  size_t addOsd();
  [[nodiscard]] size_t osds() const { return osds_.size(); }
  [[nodiscard]] size_t hostOf(size_t i) const { return i / options_.osdsPerHost; }
  // Kills the OSD and discards its disk. The next startOsd(i) creates a new store, which the MDS
  // registers as a new OSD.
  void loseOsd(size_t i);
  // The pool of new files.
  [[nodiscard]] const char* poolName() const;
  // Runs an administrative command, which must succeed.
  void administer(const std::function<void(schema::Mutation::Builder)>& fill);
  // Runs an administrative command that may be refused.
  Result<void> tryToAdminister(const std::function<void(schema::Mutation::Builder)>& fill);
  void putIn(OsdId osd, bool in);
  void removeOsd(OsdId osd, bool force = false);
  // Runs a full deep scrub and returns the number of errors found. The test fails if any of them
  // was not repaired.
  uint64_t scrub();
  // Stops the OSD, flips a bit in each of its data blocks, and restarts it.
  void rot(size_t i);
  // The fault settings of an OSD's disk.
  DiskFaults& diskOf(size_t i) { return world.machine(osdHost(i)).disk.faults; }
  // Returns settings for diskOf(i) that limit faults to chunk data.
  [[nodiscard]] DiskFaults dataOnly(size_t i) const;
  [[nodiscard]] osd::Osd& osd(size_t i) { return *osds_[i].daemon; }
  [[nodiscard]] SimNode& osdNode(size_t i) { return *osds_[i].node; }
  // Runs the offline checker on a stopped OSD and returns its findings.
  [[nodiscard]] std::vector<std::string> checkStoreOf(size_t i);

  // ---- Mounts, indexed from 0 ----
  void mount(size_t i);
  void unmount(size_t i);    // everything is flushed
  void killMount(size_t i);  // SIGKILL, then cleanup
  void killMounts();         // all of them
  [[nodiscard]] client::Filesystem& fs(size_t i) { return *mounts_[i].fs; }
  [[nodiscard]] SimNode& clientNode(size_t i) { return *mounts_[i].node; }
  [[nodiscard]] Env& clientEnv(size_t i) { return *mounts_[i].env; }

  // ---- All ----
  void startDaemons();
  // Like startDaemons(), but does not wait until the daemons serve.
  void startAll();
  // Cuts the power of all machines at once, and cleans up their processes.
  void losePower();
  // True if every placement group has exactly its full set of members, all in sync.
  [[nodiscard]] bool whole() const;
  // True if the OSD is listed in some placement group.
  [[nodiscard]] bool uses(OsdId osd) const;
  // The index of the first OSD that is taking over a group as its new primary. That is, the old
  // primary has stopped serving, and the new primary is still resolving the changes that were in
  // flight.
  [[nodiscard]] std::optional<size_t> takingOver() const;
  // The index of the first running OSD that holds a staged change of a stripe.
  [[nodiscard]] std::optional<size_t> withStaged() const;
  // The number of non-empty *staged chunks* (the chunks that hold slots) on all OSDs.
  [[nodiscard]] size_t staged() const;
  // Runs until every OSD is up and healthy, and whole() is true. Restarts OSDs that exit meanwhile.
  void waitForService();

 private:
  struct Idle {};
  SimCluster(uint64_t seed, ClusterOptions options, Idle);  // nothing runs yet
  struct MdsProcess {
    SimNode* node = nullptr;
    std::optional<Env> env;
    std::unique_ptr<mds::Mds> daemon;
  };
  struct OsdProcess {
    SimNode* node = nullptr;
    std::optional<Env> env;
    std::unique_ptr<Event> stopping;
    size_t disk = 0;  // counts the replacements of its disk
    std::unique_ptr<osd::Osd> daemon;
  };
  struct Mounted {
    SimNode* node = nullptr;
    std::optional<Env> env;
    std::unique_ptr<client::Filesystem> fs;
  };
  [[nodiscard]] osd::StoreOptions storeOptions(size_t i) const;
  [[nodiscard]] NodeOptions nodeOptions(std::string name, int64_t driftPpm = 0) const;
  [[nodiscard]] int64_t driftOf(size_t i) const {
    return i % 2 == 0 ? -options_.driftPpm : options_.driftPpm;
  }
  Result<InMessage> tryToAsk(const Endpoint& daemon, OutMessage message);
  // Sends a request to a daemon and returns the reply, which must be a success.
  InMessage ask(const Endpoint& daemon, OutMessage message);
  // The scrub state that the OSDs have reported.
  struct Scrubbed {
    uint64_t groupsLeft = 0, found = 0;
  };
  Scrubbed scrubbed();
  void abandonMounts();
  [[nodiscard]] size_t stagedOn(size_t i) const;
  void makeStripedPool(const StripedPool& pool);

  const ClusterOptions options_;
  void restoreNow();
  [[nodiscard]] mds::MdsOptions mdsOptions() const;
  [[nodiscard]] std::vector<Endpoint> mdsAddresses() const;
  [[nodiscard]] Endpoint leaderAddress() const;
  bool mdsMade_ = false;
  std::string mdsDirectory_ = "mds", restoreFrom_;
  MdsProcess mds_;
  std::optional<SimGroup> group_;
  std::deque<OsdProcess> osds_;  // a deque keeps their addresses stable
  std::vector<Mounted> mounts_;
};

}  // namespace cairn::sim::test
