// What an OSD reports about the disks behind its store (cairn-disks(7)). Plain values.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/schema/mds.capnp.h"

namespace cairn {

struct SmartData {
  using Figure = std::optional<int64_t>;  // unset if the device does not report it

  bool failed = false;  // the device's own verdict
  uint32_t ageSec = 0;  // of this data
  Figure celsius = {};
  Figure wearPercent = {};                // of the rated endurance; may exceed 100
  Figure reallocated = {}, pending = {};  // sectors
  Figure mediaErrors = {};                // uncorrected errors in the device's life

  // Why the device is about to fail; empty if nothing suggests that.
  [[nodiscard]] std::string whyFailing() const;
  [[nodiscard]] bool worn() const;
};

// Identifies a physical device. Unknown parts are empty.
struct DeviceLabel {
  std::string name = {};  // the kernel's: "sda"
  std::string model = {}, serial = {};
  bool operator==(const DeviceLabel&) const = default;

  [[nodiscard]] std::string text() const;  // "sda, MODEL, serial SERIAL"
};

struct DiskDevice {
  DeviceLabel label = {};
  std::optional<SmartData> smart = {};

  static DiskDevice read(schema::DiskDevice::Reader in);  // shortens long texts
  void write(schema::DiskDevice::Builder out) const;
};

struct DiskReport {
  static constexpr size_t kMaxDevices = 64;

  std::vector<DiskDevice> devices = {};
  // The mean latencies of about the last minute; 0: no such operation.
  uint64_t readUs = 0, writeUs = 0;
  // The *service time* of that minute: the disk's busy time / (operations + MiB transferred).
  // Unlike latency, it does not grow with the queue. 0: too few operations to tell.
  uint64_t serviceUs = 0;
  uint64_t ioErrors = 0;  // since the OSD started
  bool muted = false;     // osd.disk_warnings is false

  static DiskReport read(schema::DiskReport::Reader in);
  void write(schema::DiskReport::Builder out) const;
};

}  // namespace cairn
