#include "common/cluster/disk_report.h"

namespace cairn {
namespace {

// These counts never go down, and disks work for years with a few of them.
constexpr int64_t kManyReallocated = 100, kManyMediaErrors = 10;
constexpr int64_t kWornPercent = 90;
constexpr size_t kDeviceTextBytes = 64;

}  // namespace

std::string SmartData::whyFailing() const {
  if (failed) return "its SMART health check has failed";
  if (pending > 0) return "unreadable sectors: " + std::to_string(*pending);
  if (reallocated >= kManyReallocated)
    return "reallocated sectors: " + std::to_string(*reallocated);
  if (mediaErrors >= kManyMediaErrors) return "media errors: " + std::to_string(*mediaErrors);
  return {};
}

bool SmartData::worn() const {
  return wearPercent >= kWornPercent;
}

std::string DeviceLabel::text() const {
  return name + (model.empty() ? "" : ", " + model) + (serial.empty() ? "" : ", serial " + serial);
}

DiskDevice DiskDevice::read(schema::DiskDevice::Reader in) {
  const auto text = [](capnp::Text::Reader t) {
    return std::string(std::string_view(t.cStr()).substr(0, kDeviceTextBytes));
  };
  DiskDevice device{{text(in.getName()), text(in.getModel()), text(in.getSerial())}};
  if (!in.hasSmart()) return device;
  const auto figure = [](int64_t n) { return n < 0 ? SmartData::Figure() : n; };
  const auto s = in.getSmart();
  device.smart = SmartData{.failed = s.getFailed(),
                           .ageSec = s.getAgeSec(),
                           .celsius = figure(s.getCelsius()),
                           .wearPercent = figure(s.getWearPercent()),
                           .reallocated = figure(s.getReallocated()),
                           .pending = figure(s.getPending()),
                           .mediaErrors = figure(s.getMediaErrors())};
  return device;
}

void DiskDevice::write(schema::DiskDevice::Builder out) const {
  out.setName(label.name);
  out.setModel(label.model);
  out.setSerial(label.serial);
  if (!smart) return;
  auto s = out.initSmart();
  s.setFailed(smart->failed);
  s.setAgeSec(smart->ageSec);
  s.setCelsius(smart->celsius.value_or(-1));
  s.setWearPercent(smart->wearPercent.value_or(-1));
  s.setReallocated(smart->reallocated.value_or(-1));
  s.setPending(smart->pending.value_or(-1));
  s.setMediaErrors(smart->mediaErrors.value_or(-1));
}

DiskReport DiskReport::read(schema::DiskReport::Reader in) {
  DiskReport report{.readUs = in.getReadUs(),
                    .writeUs = in.getWriteUs(),
                    .serviceUs = in.getServiceUs(),
                    .ioErrors = in.getIoErrors(),
                    .muted = in.getMuted()};
  for (auto device : in.getDevices())
    if (report.devices.size() < kMaxDevices) report.devices.push_back(DiskDevice::read(device));
  return report;
}

void DiskReport::write(schema::DiskReport::Builder out) const {
  auto list = out.initDevices(static_cast<uint32_t>(devices.size()));
  for (uint32_t i = 0; i < list.size(); ++i) devices[i].write(list[i]);
  out.setReadUs(readUs);
  out.setWriteUs(writeUs);
  out.setServiceUs(serviceUs);
  out.setIoErrors(ioErrors);
  out.setMuted(muted);
}

}  // namespace cairn
