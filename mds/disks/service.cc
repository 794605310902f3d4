#include "mds/disks/service.h"

#include <algorithm>

#include "common/logging/log.h"
#include "common/metrics/metrics.h"
#include "mds/history/events.h"

namespace cairn::mds {
namespace {

constexpr size_t kDiskWarningsShown = 5;
constexpr size_t kDevicesPerPage = 512;
constexpr size_t kLabelsRecordedAtOnce = 16;

bool isFailingDevice(const DiskDevice& device) {
  return device.smart && !device.smart->whyFailing().empty();
}

bool isWornDevice(const DiskDevice& device) {
  return device.smart && device.smart->worn();
}

}  // namespace

void DiskService::heartbeat(schema::Heartbeat::Reader beat) {
  if (beat.hasDisk())
    reports_[OsdId(beat.getOsd())] = DiskReport::read(beat.getDisk());
  else
    reports_.erase(OsdId(beat.getOsd()));
}

Task<void> DiskService::check() {
  std::erase_if(reports_, [this](const auto& r) { return state_.map().osd(r.first) == nullptr; });
  std::vector<SlowDisks::Sample> samples;
  std::map<OsdId, DeviceLabels> changed;
  for (const auto& [id, report] : reports_) {
    const OsdEntry& osd = *state_.map().osd(id);
    if (osd.up) samples.push_back({id, osd.deviceClass, report.serviceUs});
    DeviceLabels labels;
    for (const DiskDevice& device : report.devices) labels.push_back(device.label);
    // The first heartbeats of an OSD may precede its first scan.
    if (labels.empty() || changed.size() == kLabelsRecordedAtOnce) continue;
    if (labels != state_.devicesOf(id).value_or(DeviceLabels())) changed[id] = std::move(labels);
  }
  slow_.judge(samples, env_.reactor.now());
  for (auto& [id, labels] : changed) co_await record(id, std::move(labels));
}

Task<void> DiskService::record(OsdId id, DeviceLabels labels) {
  Draft draft(32 * labels.size() + 16);
  auto command = draft.mutation().initOsdDevices();
  command.setOsd(id.value);
  auto list = command.initDevices(static_cast<uint32_t>(labels.size()));
  for (uint32_t i = 0; i < list.size(); ++i) DiskDevice{labels[i]}.write(list[i]);
  if (!co_await proposer_.propose(std::move(draft))) co_return;  // check() repeats it
  // The log keeps the serial number beyond `cairn osd rm`.
  for (const DeviceLabel& label : labels)
    env_.log.info("disk recorded", {{"osd", id.value}, {"device", label.text()}});
}

std::string DiskService::warning(const OsdEntry& osd) const {
  const auto found = reports_.find(osd.id);
  if (found == reports_.end() || found->second.muted) return {};
  const std::vector<DiskDevice>& devices = found->second.devices;
  const std::string id = std::to_string(osd.id.value);
  const std::string disk = "the disk of osd." + id + " on " + osd.host;
  const std::string remedy =
      osd.in ? "to replace it, first move its data away: cairn osd out " + id
             : "when its data has moved, stop the OSD and run: cairn osd rm " + id;
  if (const auto d = std::ranges::find_if(devices, isFailingDevice); d != devices.end())
    return disk + " (" + d->label.text() + ") is failing: " + d->smart->whyFailing() + "; " +
           remedy;
  if (const SlowDisks::Finding* slow = slow_.find(osd.id))
    return disk + " has been slow for " +
           std::to_string((env_.reactor.now() - slow->since) / 1min) +
           " minutes: an operation takes " + std::to_string(found->second.serviceUs / 1000) +
           " ms, " + std::to_string(found->second.serviceUs / slow->usualUs) +
           " times as long as is usual in its class; check dmesg and the disk's other users; " +
           remedy;
  if (const auto d = std::ranges::find_if(devices, isWornDevice); d != devices.end())
    return disk + " (" + d->label.text() + ") is worn: it has used " +
           std::to_string(*d->smart->wearPercent) + "% of its rated writes; " + remedy;
  return {};
}

std::vector<HistoryEvent> DiskService::alerts() const {
  std::vector<HistoryEvent> all;
  for (const auto& [id, osd] : state_.map().osds) {
    std::string text = warning(osd);
    if (text.empty()) continue;
    const bool failing = std::ranges::any_of(reports_.at(id).devices, isFailingDevice);
    const char* kind = failing ? "disk-failing" : slow_.find(id) ? "disk-slow" : "disk-worn";
    all.push_back(osdEvent(kind, osd, std::move(text)));
  }
  return all;
}

std::vector<std::string> DiskService::notices() const {
  std::vector<std::string> all;
  // Disks of one age wear out together, and must not hide a failing one.
  for (const HistoryEvent& alert : alerts())
    all.insert(alert.kind == "disk-failing" ? all.begin() : all.end(), alert.text);
  if (const size_t count = all.size(); count > kDiskWarningsShown) {
    all.resize(kDiskWarningsShown);
    all.push_back(std::to_string(count) + " OSDs in all have a bad disk; see: cairn osd disks");
  }
  return all;
}

Result<OutMessage> DiskService::list(OsdId from) {
  const auto& osds = state_.map().osds;
  std::map<OsdId, DiskReport> page;
  auto next = osds.lower_bound(from);
  for (size_t devices = 0; next != osds.end() && devices < kDevicesPerPage; ++next) {
    DiskReport& report = page[next->first];
    if (reports_.contains(next->first)) report = reports_.at(next->first);
    if (report.devices.empty()) {
      const auto labels = state_.devicesOf(next->first);
      TRY(labels);
      for (const DeviceLabel& label : *labels) report.devices.push_back({label});
    }
    devices += std::max<size_t>(report.devices.size(), 1);
  }
  OutMessage out;
  auto reply = out.body<schema::MdsReply>().initDisks();
  if (next != osds.end()) reply.setNext(next->first.value);
  auto entries = reply.initOsds(static_cast<uint32_t>(page.size()));
  for (uint32_t i = 0; const auto& [id, report] : page) {
    auto entry = entries[i++];
    entry.setId(id.value);
    report.write(entry.initReport());
    entry.setHeard(reports_.contains(id));
    entry.setSlow(slow_.find(id) != nullptr);
    entry.setWarning(warning(osds.at(id)));
  }
  return out;
}

void DiskService::removeGauges() {
  for (const std::string& name : std::exchange(gauges_, {})) env_.metrics.removeGauge(name);
}

void DiskService::publishGauges() {
  removeGauges();
  std::string labels;
  const auto set = [&](const char* name, const char* help, auto value) {
    gauges_.insert(name);
    env_.metrics.gauge(name, help, [value] { return static_cast<double>(value); }, labels);
  };
  const auto seconds = [](uint64_t us) { return static_cast<double>(us) / 1e6; };
  for (const auto& [id, r] : reports_) {
    const OsdEntry* osd = state_.map().osd(id);
    if (osd == nullptr) continue;
    const std::string ofOsd =
        metricLabel("osd", std::to_string(id.value)) + "," + metricLabel("host", osd->host);
    labels = ofOsd;
    set("mds_disk_failing", "1 if SMART suggests that a disk of the OSD is about to fail",
        !r.muted && std::ranges::any_of(r.devices, isFailingDevice));
    set("mds_disk_worn", "1 if a disk of the OSD is near the end of its rated writes",
        !r.muted && std::ranges::any_of(r.devices, isWornDevice));
    set("mds_disk_slow", "1 if the OSD's disk is far slower than the others of its class",
        !r.muted && slow_.find(id) != nullptr);
    if (!osd->up) continue;
    set("mds_disk_io_errors", "I/O errors since the OSD started", r.ioErrors);
    set("mds_disk_read_seconds", "Mean latency of reads in the last minute", seconds(r.readUs));
    set("mds_disk_write_seconds", "Mean latency of writes in the last minute", seconds(r.writeUs));
    for (const auto& [label, s] : r.devices) {
      if (!s) continue;
      labels = ofOsd + "," + metricLabel("device", label.name);
      set("mds_disk_smart_age_seconds", "Age of the SMART data", s->ageSec);
      if (s->celsius) set("mds_disk_temperature_celsius", "Temperature", *s->celsius);
      if (s->wearPercent)
        set("mds_disk_wear_ratio", "Used part of the rated writes",
            static_cast<double>(*s->wearPercent) / 100);
      if (s->reallocated) set("mds_disk_reallocated_sectors", "Replaced sectors", *s->reallocated);
      if (s->pending) set("mds_disk_pending_sectors", "Unreadable sectors", *s->pending);
      if (s->mediaErrors) set("mds_disk_media_errors", "Uncorrected errors", *s->mediaErrors);
    }
  }
}

}  // namespace cairn::mds
