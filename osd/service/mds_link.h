// The OSD's connection to the MDS. It registers the store, sends heartbeats, adopts new maps and
// renews the map lease. One reactor thread.
//
// Heartbeats are sent every fifth of the lease time (between 20 ms and 1 s), so the lease survives
// the loss of a few heartbeats. An OSD that gets no reply keeps asking the metadata servers in
// turn. Meanwhile the OSD serves clients until its lease expires.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <vector>

#include "common/base/env.h"
#include "common/base/uuid.h"
#include "common/cluster/activity.h"
#include "common/cluster/disk_report.h"
#include "common/cluster/mds_clients.h"
#include "common/config/live_config.h"
#include "common/reactor/sync.h"
#include "common/schema/kj_fix.h"
// clang-format off
#include "common/schema/mds.capnp.h"
// clang-format on
#include "common/wire/rpc.h"
#include "osd/service/held_map.h"
#include "osd/service/kept_seals.h"
#include "osd/service/map_state.h"
#include "osd/store.h"

namespace cairn::osd {

// A primary's report about another member of its group: see GroupChange in mds.capnp.
struct GroupReport {
  GroupId group;
  MapEpoch epoch;
  OsdId member;
  bool synced = false;  // true: the member is now in sync; false: it failed
};

// The work that is left to bring joining members up to date, in the groups that this OSD *leads*
// (is the primary of).
struct RecoveryProgress {
  uint64_t chunksLeft = 0, bytesLeft = 0, bytesDone = 0;
  uint64_t slowedTo = 0;  // see Throttle::slowedTo()
};

// The scrub status of the groups that this OSD leads.
struct ScrubProgress {
  uint64_t groupsLeft = 0;
  uint64_t errorsFound = 0, errorsRepaired = 0;  // since this OSD started
  uint64_t unrepairable = 0;                     // number of chunks with lost blocks
  WallNs oldestNs = 0;  // last scrub of the least recently scrubbed group; 0: no groups
  // Groups with unrepairable chunks, or with chunks that gave a read error and are not checked yet.
  std::set<GroupId> damaged;
  // Groups that this OSD has left, but whose primary may still need this OSD's old data
  // (Recovery::kept).
  std::set<GroupId> kept;
  static constexpr size_t kMaxDamaged = 4096;  // for each of the two sets
};

// The calls that the rest of the OSD makes to the MDS.
class MapSource {
 public:
  virtual ~MapSource() = default;
  // Fetches the map, unless ours has at least epoch `atLeast`. Only one fetch runs at a time, and
  // the calls that wait meanwhile share the next fetch. If that fetch fails, at most one call gets
  // the error, and the other calls succeed. So after success the map may still be older than
  // `atLeast`.
  virtual Task<Result<void>> refresh(MapEpoch atLeast) = 0;
  // Sends a heartbeat at once. Its reply updates MapState::adopted(), the epoch that all serving
  // OSDs have reached.
  virtual void poke() = 0;
  // Sends the reports, then calls refresh() to get a map that shows their effect. On success the
  // reports are durable at the MDS, but our map may still be the old one (see refresh()). On
  // failure the outcome is unknown.
  virtual Task<Result<void>> report(std::vector<GroupReport> changes) = 0;
};

struct MdsLinkOptions {
  std::vector<Endpoint> mds;
  std::string host, rack;
  schema::DeviceClass deviceClass = schema::DeviceClass::SSD;
  uint32_t pid = 0;
  uint64_t incarnation = 0;
  Duration callTimeout = 1s;
  Duration retryEvery = 200ms;     // while no MDS replies
  Duration refusalPatience = 15s;  // how long to retry while the MDS refuses the registration
  // Called once, when this OSD is registered and ready: normally when it gets its first lease.
  // After a metadata restore, the MDS grants no lease until other OSDs have started too. But if the
  // OSDs are started one by one, the next OSD starts only when this OSD is ready. Waiting for the
  // lease would then be a deadlock. So after a restore, this OSD is ready as soon as it has sent
  // its stored map to the MDS.
  std::function<void()> onJoined;
  // Called before each heartbeat; returns an error if the disk is unfit. That error is reported to
  // the MDS, which may then tell this OSD to give up its lease, so that other OSDs take over.
  std::function<Result<void>()> fit = [] { return Result<void>(); };
  std::function<std::string()> detour = {};  // optional; for Heartbeat.detour
  std::function<DiskReport()> disk = {};     // optional; for Heartbeat.disk
  // Optional. Adopts the settings that the MDS sends; `onSettings` is called after each change.
  LiveConfig* live = nullptr;
  std::function<void()> onSettings = {};
};

class MdsLink final : public MapSource {
 public:
  // The references must outlive this object.
  MdsLink(Env& env, MdsLinkOptions options, Store& store, MapState& map);
  MdsLink(const MdsLink&) = delete;
  MdsLink& operator=(const MdsLink&) = delete;

  // Sets our candidate addresses, as HOST:PORT, the likeliest first. Call before run(). The first
  // address that the MDS can reach is registered. If the MDS can reach none of the addresses, a new
  // OSD is not registered. But an OSD that has registered before continues, and uses the first
  // address in `addrs`.
  void setAddresses(std::vector<std::string> addrs) { candidates_ = std::move(addrs); }
  // The registered address; empty before registration.
  [[nodiscard]] const std::string& address() const { return addr_; }
  // Registers this OSD, then sends heartbeats. Runs until close() is called or a permanent error
  // occurs. Examples of permanent errors are a wrong cluster, protocol or OSD id, and an address
  // that the MDS keeps refusing.
  Task<Result<void>> run();
  Task<Result<void>> refresh(MapEpoch atLeast) override;
  void poke() override;
  Task<Result<void>> report(std::vector<GroupReport> changes) override;
  // The callbacks run for each heartbeat.
  void showProgress(std::function<RecoveryProgress()> recovery,
                    std::function<ScrubProgress()> scrub, std::function<Activity()> activity) {
    activity_ = std::move(activity);
    recovery_ = std::move(recovery);
    scrub_ = std::move(scrub);
  }
  // Ends run() and every refresh(). Waits for the refresh() calls, but not for run(): the owner
  // must await run() separately.
  Task<void> close();

  // The result of run()'s latest attempt to register or to send a heartbeat.
  [[nodiscard]] const Result<void>& lastOutcome() const { return outcome_; }

 private:
  Task<Result<void>> chooseAddress();
  Task<Result<void>> enroll();
  Task<Result<void>> beat();
  Task<Result<InMessage>> call(OutMessage message, Duration timeout);
  void onPush(const InMessage& push);
  void noteJoined();
  void adoptSettings(schema::MapReply::Reader news);
  Task<Result<void>> step();
  void note(const Result<void>& outcome);

  Env& env_;
  MdsLinkOptions options_;
  std::vector<std::string> candidates_;
  std::string addr_;
  Store& store_;
  MapState& map_;
  MdsClients mds_;
  HeldMap held_;
  KeptSeals seals_;
  bool tellHeld_ = false;  // true if the MDS has asked for the map in `held_`
  bool enrolled_ = false, joined_ = false, closed_ = false;
  Duration interval_;
  uint64_t steps_ = 0;  // calls of step() begun so far
  Result<void> outcome_;
  AsyncMutex beating_;
  bool poked_ = false;
  Event wake_;  // set by poke() and close()
  std::function<RecoveryProgress()> recovery_;
  std::function<ScrubProgress()> scrub_;
  std::function<Activity()> activity_;
};

// Asks the metadata servers in turn for the cluster map, until one replies. Returns kCanceled if
// `stop` is set. If `patience` runs out, returns kUnavailable with the message of the last error.
Task<Result<ClusterMap>> askMap(Env& env, std::vector<Endpoint> mds, Duration patience,
                                Event& stop);

}  // namespace cairn::osd
