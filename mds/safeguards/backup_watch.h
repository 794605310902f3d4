// Notices that `cairn mds backup --follow` has stopped (README.md). One reactor thread.
#pragma once

#include "common/config/config.h"
#include "mds/server/proposer.h"
#include "mds/server/status.h"

namespace cairn::mds {

class BackupWatch {
 public:
  // The references must outlive this object.
  BackupWatch(Env& env, Proposer& proposer) : env_(env), proposer_(proposer) {}

  void useSettings(const Config& config);
  // Call when `cairn mds backup --follow` reports that its copy of the metadata is up to date. If
  // mds.backup_max_lag is not set, sets it to 15 minutes.
  Task<void> noteCopied();
  // The time of the last such report; 0 if this leader has received none.
  [[nodiscard]] WallNs copiedNs() const { return copiedNs_; }
  void judge(Health& out) const;

 private:
  Env& env_;
  Proposer& proposer_;
  Duration maxLag_{};
  bool lacksSetting_ = false;
  WallNs copiedNs_ = 0;
  TimePoint silentSince_ = env_.reactor.now();
};

}  // namespace cairn::mds
