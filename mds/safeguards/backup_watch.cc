#include "mds/safeguards/backup_watch.h"

namespace cairn::mds {
namespace {

constexpr const char* kBackupLagSetting = "mds.backup_max_lag";
constexpr const char* kUsualBackupLag = "15min";  // enough for a reboot, or to fetch a large dump

}  // namespace

void BackupWatch::useSettings(const Config& config) {
  maxLag_ = config.duration(kBackupLagSetting);
  lacksSetting_ = config.source(kBackupLagSetting) == "default";
}

Task<void> BackupWatch::noteCopied() {
  copiedNs_ = env_.reactor.wallNow();
  silentSince_ = env_.reactor.now();
  if (!lacksSetting_) co_return;
  Draft draft;
  StoredSetting{kBackupLagSetting, kUsualBackupLag}.write(draft.mutation().initConfigSet());
  (void)co_await proposer_.propose(std::move(draft));  // after a failure the next call repeats it
}

void BackupWatch::judge(Health& out) const {
  if (maxLag_ == 0s) return;
  HistoryEvent alert{"metadata-backup", "copy",
                     "the copy of the metadata has not been up to date for over " +
                         formatDuration(maxLag_) +
                         "; check `cairn mds backup --follow` on its machine, or, if it was "
                         "stopped for good: cairn config unset " +
                         kBackupLagSetting};
  if (env_.reactor.now() - silentSince_ > maxLag_)
    out.alerts.push_back(std::move(alert));
  else if (copiedNs_ == 0)
    out.undecided.push_back(alert.topic());
}

}  // namespace cairn::mds
