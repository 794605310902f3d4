#include "mds/disks/labels.h"

#include "mds/state/record_version.h"
#include "mds/state/txn.h"

namespace cairn::mds {

Result<DeviceLabels> loadDeviceLabels(Txn& txn, OsdId osd) {
  const std::string key = keys::mapDevices(osd);
  const auto value = txn.get(key);
  TRY(value);
  return *value ? decodeDeviceLabels(key, **value) : DeviceLabels();
}

void storeDeviceLabels(Txn& txn, OsdId osd, const DeviceLabels& labels) {
  Encoder out;
  out.u8(kRecordVersion).varint(labels.size());
  for (const DeviceLabel& label : labels)
    out.bytes(label.name).bytes(label.model).bytes(label.serial);
  txn.put(keys::mapDevices(osd), out.take());
}

Result<DeviceLabels> decodeDeviceLabels(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  DeviceLabels labels;
  for (uint64_t n = in.varint(); n > 0 && !in.failed(); --n) {
    DeviceLabel& label = labels.emplace_back();
    label.name = in.bytes();
    label.model = in.bytes();
    label.serial = in.bytes();
  }
  if (version != kRecordVersion || !in.done()) return fail(damaged(key, version));
  return labels;
}

}  // namespace cairn::mds
