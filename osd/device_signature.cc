#include "osd/device_signature.h"

#include <blkid/blkid.h>

#include <cerrno>
#include <memory>

namespace cairn::osd {

Result<std::string> deviceSignature(const std::string& device) {
  errno = 0;
  const std::unique_ptr<blkid_struct_probe, decltype(&blkid_free_probe)> probe(
      blkid_new_probe_from_filename(device.c_str()), &blkid_free_probe);
  if (!probe) return fail(errnoError(errno != 0 ? errno : EIO, "cannot examine " + device));
  blkid_probe_enable_superblocks(probe.get(), 1);
  blkid_probe_set_superblocks_flags(probe.get(), BLKID_SUBLKS_TYPE | BLKID_SUBLKS_LABEL);
  blkid_probe_enable_partitions(probe.get(), 1);
  constexpr int kNothing = 1, kSeveral = -2;
  const int found = blkid_do_safeprobe(probe.get());
  if (found == kNothing) return std::string();
  if (found == kSeveral) return std::string("signatures of several kinds");
  if (found != 0) return fail(Errc::kIo, "cannot read " + device + " to check for existing data");
  auto value = [&](const char* name) -> std::string {
    const char* text = nullptr;
    return blkid_probe_lookup_value(probe.get(), name, &text, nullptr) == 0 ? text : "";
  };
  if (std::string type = value("TYPE"); !type.empty()) {
    const std::string label = value("LABEL");
    return label.empty() ? type : type + ", labelled " + label;
  }
  const std::string table = value("PTTYPE");
  return table.empty() ? "a signature without a name" : "a partition table (" + table + ")";
}

}  // namespace cairn::osd
