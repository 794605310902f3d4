// Collects the OSDs' reports about their disks, and warns of bad disks (cairn-disks(7)). Only the
// labels of the devices are durable. One reactor thread.
#pragma once

#include <set>

#include "common/wire/rpc.h"
#include "mds/disks/labels.h"
#include "mds/disks/slow_disks.h"
#include "mds/server/proposer.h"

namespace cairn::mds {

class DiskService {
 public:
  // The references must outlive this object.
  DiskService(Env& env, StateMachine& state, Proposer& proposer)
      : env_(env), state_(state), proposer_(proposer) {}
  ~DiskService() { removeGauges(); }
  DiskService(const DiskService&) = delete;
  DiskService& operator=(const DiskService&) = delete;

  void heartbeat(schema::Heartbeat::Reader beat);
  // Compares the disks, and records new labels. Call about once a second.
  Task<void> check();

  // One page of the answer to MdsRequest.disks.
  Result<OutMessage> list(OsdId from);
  // For `cairn status`.
  [[nodiscard]] std::vector<std::string> notices() const;
  // The worst finding of each OSD.
  [[nodiscard]] std::vector<HistoryEvent> alerts() const;
  // Call before each scrape.
  void publishGauges();

 private:
  Task<void> record(OsdId id, DeviceLabels labels);
  // The worst finding and its remedy; empty if there is none.
  [[nodiscard]] std::string warning(const OsdEntry& osd) const;
  void removeGauges();

  Env& env_;
  StateMachine& state_;
  Proposer& proposer_;
  std::map<OsdId, DiskReport> reports_;
  SlowDisks slow_;
  std::set<std::string> gauges_;
};

}  // namespace cairn::mds
