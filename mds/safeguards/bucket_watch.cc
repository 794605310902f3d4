#include "mds/safeguards/bucket_watch.h"

namespace cairn::mds {

void BucketWatch::heartbeat(schema::Heartbeat::Reader beat) {
  constexpr size_t kLongestReport = 512;
  if (const OsdEntry* osd = state_.map().osd(OsdId(beat.getOsd())))
    reports_[osd->id] = std::string_view(beat.getUpkeep().cStr()).substr(0, kLongestReport);
}

void BucketWatch::judge(Health& out) const {
  HistoryEvent alert{"bucket-upkeep"};
  size_t count = 0;
  for (const auto& [id, osd] : state_.map().osds) {
    if (!osd.up) continue;
    const auto report = reports_.find(id);
    if (report == reports_.end())
      out.undecided.push_back(alert.topic());
    else if (!report->second.empty() && ++count == 1)
      alert.text = "osd." + std::to_string(id.value) + " " + report->second;
  }
  if (count == 0) return;
  if (count > 1) alert.text += "; in all, " + std::to_string(count) + " OSDs have such a problem";
  alert.text +=
      "; if the service refuses, check the key's rights, and the bucket's policy and quota";
  out.alerts.push_back(std::move(alert));
}

}  // namespace cairn::mds
