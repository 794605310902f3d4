#include "mds/safeguards/scrub_watch.h"

namespace cairn::mds {
namespace {

// 0 if these scrubs are off, or if the OSD is too old to report its settings.
Duration scrubInterval(const UsedSettings& settings, std::string_view name) {
  for (const UsedSetting& setting : settings)
    if (setting.name == name) return parseDuration(setting.value).value_or(0s);
  return 0s;
}

}  // namespace

void ScrubWatch::heartbeat(schema::Heartbeat::Reader beat) {
  const OsdEntry* osd = state_.map().osd(OsdId(beat.getOsd()));
  if (osd == nullptr) return;
  const auto scrub = beat.getScrub();
  if (scrub.getGroupsLeft() == 0) {
    late_.erase(osd->id);
    return;
  }
  const UsedSettings settings = readUsedSettings(beat.getSettings());
  const bool cloud = osd->deviceClass == schema::DeviceClass::CLOUD;
  const Duration light = scrubInterval(settings, "osd.scrub_interval");
  const Duration deep =
      scrubInterval(settings, cloud ? "osd.bucket_scrub_interval" : "osd.deep_scrub_interval");
  const Duration every = light != 0s ? light : deep;
  // osd.scrub_hours can double the interval. Then the group may wait for the others' deep scrubs.
  const Duration limit = 2 * every + deep;
  if (every == 0s || scrub.getOldestNs() >= env_.reactor.wallNow() - limit.count()) {
    late_.erase(osd->id);
    return;
  }
  // An OSD that takes over a group, or was off, starts with old times. Let it catch up first.
  // Only a new best value is progress: beside a stuck group, others become due and are scrubbed.
  Late& late = late_[osd->id];
  if (scrub.getOldestNs() > late.oldestNs || scrub.getGroupsLeft() < late.groupsLeft)
    late.alertAt = env_.reactor.now() + every / 4;
  late.oldestNs = std::max(late.oldestNs, scrub.getOldestNs());
  late.groupsLeft = std::min(late.groupsLeft, scrub.getGroupsLeft());
  late.limit = limit;
}

void ScrubWatch::judge(Health& out) const {
  HistoryEvent alert{"scrub-overdue"};
  size_t count = 0;
  for (const auto& [id, late] : late_) {
    const OsdEntry* osd = state_.map().osd(id);
    if (osd == nullptr || !osd->up) continue;
    if (env_.reactor.now() < late.alertAt)
      out.undecided.push_back(alert.topic());
    else if (++count == 1)
      alert.text = "osd." + std::to_string(id.value) +
                   " has not scrubbed some of its placement groups for over " +
                   formatDuration(late.limit);
  }
  if (count == 0) return;
  if (count > 1) alert.text += ", and in all " + std::to_string(count) + " OSDs are late";
  alert.text +=
      "; scrubs wait for unavailable or recovering groups and for busy disks, see: cairn status, "
      "cairn scrub status";
  out.alerts.push_back(std::move(alert));
}

}  // namespace cairn::mds
